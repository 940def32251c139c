import HTTPWire

/// Translates a request head serialized by the proxy into a list of HTTP/2 headers.
///
/// The proxy's HTTP/1.1 parser has already validated the head, so only the proxy's exact output format is accepted.
struct OutboundRequestHead {
    /// The head's length in bytes, including the empty line.
    private(set) var headByteCount = 0
    private(set) var framing = OutboundBodyFraming.none
    /// Whether this is a HEAD request, whose response has no body.
    private(set) var isHeadRequest = false
    /// The requested protocol upgrade, if any.
    private(set) var upgradeRequest: UpgradeRequest?
    /// The index of the first header to send: 1 for a request without `:protocol`, which leaves one reserved entry unused, else 0.
    private(set) var firstHeaderIndex = 0

    // The following properties hold header values from the HTTP/1.1 head that are needed to build the pseudo-headers.
    private var host = UnsafeRawBufferPointer(start: nil, count: 0)
    private var clientScheme = UnsafeRawBufferPointer(start: nil, count: 0)
    private var upgradeHeaderValue: UnsafeRawBufferPointer?
    private var webSocketKey: WebSocketKey?
    private var isGRPC = false

    /// Translates a request head; nil if it is malformed.
    ///
    /// `scheme` is used if X-Forwarded-Proto is absent.
    init?(request text: UnsafeRawBufferPointer, to headerList: OutboundHeaderList, scheme: StaticString) {
        // Reserve five entries for pseudo-headers: the four required ones and the optional `:protocol`.
        headerList.clear(reserving: 5)
        var lines = CRLFLineReader(text)
        guard let line = lines.next(), let methodEnd = line.firstIndex(of: 0x20),
            let targetEnd = line.lastIndex(of: 0x20), methodEnd < targetEnd
        else { return nil }
        let method = UnsafeRawBufferPointer(rebasing: line[..<methodEnd])
        let target = UnsafeRawBufferPointer(rebasing: line[(methodEnd + 1)..<targetEnd])
        self.isHeadRequest = method.equals("HEAD")
        while let line = lines.next() {
            guard !line.isEmpty else {
                self.headByteCount = lines.position
                break
            }
            guard let header = SerializedHeader(line) else { return nil }
            self.add(header, to: headerList)
        }
        guard self.headByteCount > 0 else { return nil }
        // Some gRPC servers reject calls without `te: trailers`.
        if self.isGRPC { headerList.add(UnsafeRawBufferPointer("te"), UnsafeRawBufferPointer("trailers")) }
        if let upgrade = self.upgradeHeaderValue {
            self.upgradeRequest = UpgradeRequest(
                protocolName: String(decoding: upgrade, as: UTF8.self),
                webSocketKey: self.webSocketKey
            )
            headerList.remove("content-length")
            headerList.set(0, UnsafeRawBufferPointer(":method"), UnsafeRawBufferPointer("CONNECT"))
            headerList.set(1, UnsafeRawBufferPointer(":protocol"), upgrade)
        } else {
            self.firstHeaderIndex = 1
            headerList.set(1, UnsafeRawBufferPointer(":method"), method)
        }
        let hasForwardedScheme = self.clientScheme.equals("https") || self.clientScheme.equals("http")
        headerList.set(
            2,
            UnsafeRawBufferPointer(":scheme"),
            hasForwardedScheme ? self.clientScheme : UnsafeRawBufferPointer(scheme)
        )
        headerList.set(3, UnsafeRawBufferPointer(":authority"), self.host)
        headerList.set(4, UnsafeRawBufferPointer(":path"), target)
    }

    /// Adds a header to the list unless it is hop-by-hop, and records its effect on the message, such as body framing.
    private mutating func add(_ header: SerializedHeader, to headerList: OutboundHeaderList) {
        let known: KnownHeader = KnownHeader(header.name)
        switch known {
        case .upgrade: self.upgradeHeaderValue = header.value
        case .host:
            self.host = header.value
            return
        case .xForwardedProto: self.clientScheme = header.value
        case .other: self.saveGRPCAndWebSocketInfo(from: header)
        default: break
        }
        headerList.addUnlessHopByHop(known, header.name, header.value, framing: &self.framing)
    }

    /// Saves header values that are needed later, such as Sec-WebSocket-Key.
    private mutating func saveGRPCAndWebSocketInfo(from header: SerializedHeader) {
        switch header.name.count {
        case 12 where ASCII.equals(header.name, lowercase: UnsafeRawBufferPointer("content-type")):
            self.isGRPC = header.value.isGRPCContentType
        case 17 where ASCII.equals(header.name, lowercase: UnsafeRawBufferPointer("sec-websocket-key")):
            self.webSocketKey = WebSocketKey(String(decoding: header.value, as: UTF8.self))
        default: break
        }
    }
}
