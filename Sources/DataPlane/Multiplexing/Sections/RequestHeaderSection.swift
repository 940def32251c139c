import HTTPWire

/// A request's header section, which becomes the head of an HTTP/1.1 request.
final class RequestHeaderSection: HeaderSection {
    /// Request metadata that the stream needs in addition to the head.
    struct Metadata {
        var body = InboundBodyFraming.none
        /// Whether the method is HEAD, so the response has no body regardless of its headers.
        var isHeadRequest = false
        var isGRPC = false
        /// Whether this is an extended CONNECT (RFC 8441), the equivalent of an HTTP/1.1 Upgrade.
        var isExtendedConnect = false
        /// The Sec-WebSocket-Key that the proxy generated for the backend handshake, if any.
        var webSocketKey: WebSocketKey?
    }

    /// The ranges of the pseudo-header values in ``pseudoHeaderValues``.
    private struct PseudoHeaders {
        var method: ByteRange?
        var scheme: ByteRange?
        var authority: ByteRange?
        var path: ByteRange?
        var upgradeProtocol: ByteRange?

        @inline(__always)
        mutating func record(_ name: UnsafeRawBufferPointer, _ value: ByteRange) throws(HeaderSectionError) {
            if name.equals(":method") {
                try Self.setOnce(&self.method, value)
            } else if name.equals(":path") {
                try Self.setOnce(&self.path, value)
            } else if name.equals(":scheme") {
                try Self.setOnce(&self.scheme, value)
            } else if name.equals(":authority") {
                try Self.setOnce(&self.authority, value)
            } else if name.equals(":protocol") {
                try Self.setOnce(&self.upgradeProtocol, value)
            } else {
                throw .unknownPseudoHeader
            }
        }

        private static func setOnce(_ header: inout ByteRange?, _ value: ByteRange) throws(HeaderSectionError) {
            guard header == nil else { throw .repeatedPseudoHeader }
            header = value
        }
    }

    private var headBuffer = ReusableByteBuffer()
    private var pseudoHeaderValues = ReusableByteBuffer(capacity: 256)
    private var pseudoHeaders = PseudoHeaders()
    /// The joined cookies.
    ///
    /// HTTP/2 may split them over several headers, but HTTP/1.1 may not (RFC 9113 section 8.2.3).
    private var cookies = ReusableByteBuffer(capacity: 256)
    private var hasRequestLine = false
    private var contentLength: UInt64?
    private var hasExpectHeader = false
    /// Whether the method is POST, PUT or PATCH, for which servers expect Content-Length even if it is 0 (RFC 9110 section 8.6).
    private var methodImpliesBody = false
    private var metadata = Metadata()
    private let nextRandomUInt64: () -> UInt64

    /// Creates a request header section.
    ///
    /// `nextRandomUInt64` generates WebSocket keys, so it must be unpredictable.
    init(nextRandomUInt64: @escaping () -> UInt64) { self.nextRandomUInt64 = nextRandomUInt64 }

    /// Whether the request is valid so far, does not announce a body, and has a method that normally has none.
    var isBodyUnlikely: Bool {
        guard self.contentLength == nil, !self.hasExpectHeader, self.violation == nil,
            let method = self.pseudoHeaders.method?.slice(of: self.pseudoHeaderValues.bytes)
        else { return false }
        return method.equals("GET") || method.equals("HEAD") || method.equals("DELETE") || method.equals("OPTIONS")
            || method.equals("TRACE")
    }

    override func begin(sizeLimit: Int) {
        super.begin(sizeLimit: sizeLimit)
        self.headBuffer.clear()
        self.pseudoHeaderValues.clear()
        self.cookies.clear()
        self.pseudoHeaders = PseudoHeaders()
        self.metadata = Metadata()
        self.hasRequestLine = false
        self.contentLength = nil
        self.hasExpectHeader = false
        self.methodImpliesBody = false
    }

    override func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(HeaderSectionError) {
        if name.first == UInt8(ascii: ":") {
            guard !self.hasRequestLine else { throw .misplacedPseudoHeader }
            try self.addPseudoHeader(name, value)
            return
        }
        if !self.hasRequestLine { try self.writeRequestLine() }
        let isTooLong = self.headBuffer.count + self.cookies.count >= self.sizeLimit
        switch try KnownHeader(checking: name, value) {
        case .te:
            // TE is hop-by-hop and is not forwarded. Every HTTP/2 hop supports trailers.
            guard ASCII.equals(value, lowercase: UnsafeRawBufferPointer("trailers")) else {
                throw .connectionSpecificHeader
            }
        case .host where self.pseudoHeaders.authority != nil:
            guard self.matchesAuthority(value) else { throw .differingHosts }
        case .contentLength:
            guard self.contentLength == nil, let contentLength = value.contentLength else { throw .malformedLength }
            self.contentLength = contentLength
        case _ where isTooLong: break
        case .cookie:
            if self.cookies.count > 0 { self.cookies.append("; ") }
            self.cookies.append(value)
        default:
            if name.equals("content-type") { self.metadata.isGRPC = value.isGRPCContentType }
            if name.equals("expect") { self.hasExpectHeader = true }
            // Drop the client's Sec-WebSocket-Key, which would conflict with the one that the proxy generates.
            if self.metadata.isExtendedConnect, name.equals("sec-websocket-key") { return }
            self.headBuffer.appendHeaderLine(name, value)
        }
    }

    @inline(__always)
    private func addPseudoHeader(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer)
        throws(HeaderSectionError)
    {
        guard HeaderSyntax.isValidValue(value) else { throw .malformedValue }
        let start = self.pseudoHeaderValues.count
        try self.pseudoHeaders.record(name, ByteRange(from: start, to: start + value.count))
        self.pseudoHeaderValues.append(value)
    }

    private func matchesAuthority(_ host: UnsafeRawBufferPointer) -> Bool {
        let text = self.pseudoHeaderValues.bytes
        guard let authority = self.pseudoHeaders.authority?.slice(of: text),
            let scheme = self.pseudoHeaders.scheme?.slice(of: text)
        else {
            return false
        }
        return ASCII.equalsIgnoringCase(authority.withoutDefaultPort(of: scheme), host.withoutDefaultPort(of: scheme))
    }

    /// Writes the request line and Host.
    private func writeRequestLine() throws(HeaderSectionError) {
        self.hasRequestLine = true
        let text = self.pseudoHeaderValues.bytes
        guard let method = self.pseudoHeaders.method?.slice(of: text) else { throw .missingPseudoHeader }
        let upgradeProtocol = self.pseudoHeaders.upgradeProtocol?.slice(of: text)
        guard !method.equals("CONNECT") || upgradeProtocol != nil else { throw .connectUnsupported }
        guard let scheme = self.pseudoHeaders.scheme?.slice(of: text),
            let path = self.pseudoHeaders.path?.slice(of: text)
        else {
            throw .missingPseudoHeader
        }
        guard HeaderSyntax.isToken(method) else { throw .malformedMethod }
        guard scheme.equals("https") || scheme.equals("http") else { throw .unknownScheme }
        // Reject an absolute URI in `:path`, because it could name a different host from the one used for routing.
        let isRooted = path.first == UInt8(ascii: "/") || (path.equals("*") && method.equals("OPTIONS"))
        guard isRooted, HeaderSyntax.isValidTarget(path) else { throw .malformedPath }
        self.metadata.isHeadRequest = method.equals("HEAD")
        self.methodImpliesBody = method.equals("POST") || method.equals("PUT") || method.equals("PATCH")
        if upgradeProtocol == nil { self.headBuffer.append(method) } else { self.headBuffer.append("GET") }
        self.headBuffer.append(" ")
        self.headBuffer.append(path)
        self.headBuffer.append(" HTTP/1.1\r\n")
        if let authority = self.pseudoHeaders.authority?.slice(of: text) {
            guard !authority.isEmpty else { throw .missingPseudoHeader }
            self.headBuffer.appendHeaderLine(UnsafeRawBufferPointer("Host"), authority)
        }
        if let upgradeProtocol { try self.writeUpgradeHeaders(for: upgradeProtocol, method: method) }
    }

    private func writeUpgradeHeaders(for protocolName: UnsafeRawBufferPointer, method: UnsafeRawBufferPointer)
        throws(HeaderSectionError)
    {
        guard method.equals("CONNECT") else { throw .unknownPseudoHeader }
        // `:protocol` must be one name with an optional version. Copied into an Upgrade header, a list would request
        // several protocols (RFC 9110 section 7.8).
        let parts = protocolName.split(separator: UInt8(ascii: "/"), maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.allSatisfy({ HeaderSyntax.isToken(UnsafeRawBufferPointer(rebasing: $0)) }) else {
            throw .malformedValue
        }
        self.metadata.isExtendedConnect = true
        // Send `close` so that a backend that declines the upgrade does not parse the client's tunnel data as another
        // request.
        self.headBuffer.append("Connection: close, Upgrade\r\n")
        self.headBuffer.appendHeaderLine(UnsafeRawBufferPointer("Upgrade"), protocolName)
        guard ASCII.equals(protocolName, lowercase: UnsafeRawBufferPointer("websocket")) else { return }
        let webSocketKey = WebSocketKey((self.nextRandomUInt64(), self.nextRandomUInt64()))
        self.headBuffer.append("Sec-WebSocket-Key: ")
        self.headBuffer.append(string: webSocketKey.value)
        self.headBuffer.append("\r\n")
        self.metadata.webSocketKey = webSocketKey
    }

    override func deliver(to stream: MultiplexedHTTPStream, endsStream: Bool) throws(HeaderSectionError) {
        if !self.hasRequestLine { try self.writeRequestLine() }
        if self.cookies.count > 0 {
            self.headBuffer.appendHeaderLine(UnsafeRawBufferPointer("Cookie"), self.cookies.bytes)
        }
        if self.metadata.isExtendedConnect {
            guard self.contentLength == nil else { throw .malformedLength }
            self.metadata.body = .tunnel
        } else if let contentLength = self.contentLength {
            if endsStream {
                guard contentLength == 0 else { throw .malformedLength }
            } else {
                self.metadata.body = .length(contentLength)
            }
            self.headBuffer.appendContentLength(contentLength)
        } else if !endsStream {
            self.metadata.body = .chunked(remaining: nil)
            self.headBuffer.append("Transfer-Encoding: chunked\r\n")
        } else if self.methodImpliesBody {
            self.headBuffer.append("Content-Length: 0\r\n")
        }
        self.headBuffer.append("\r\n")
        stream.requestArrived(self.metadata, head: self.headBuffer.bytes, endsStream: endsStream)
    }
}
