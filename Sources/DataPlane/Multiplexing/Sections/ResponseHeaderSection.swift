import HTTPWire

/// Translates a backend's header section into an HTTP/1.1 response head.
final class ResponseHeaderSection: HeaderSection {
    private var headBuffer = ReusableByteBuffer()
    /// The status code, or 0 until it arrives.
    private var status = 0
    private var contentLength: UInt64?
    private var isGRPC = false
    /// The upgrade requested on this stream, which a 2xx status accepts.
    private var upgradeRequest: UpgradeRequest?

    /// Resets the state for the next response header section.
    func begin(sizeLimit: Int, upgradeRequest: UpgradeRequest?) {
        self.begin(sizeLimit: sizeLimit)
        self.headBuffer.clear()
        self.status = 0
        self.contentLength = nil
        self.isGRPC = false
        self.upgradeRequest = upgradeRequest
    }

    override func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(HeaderSectionError) {
        if name.first == UInt8(ascii: ":") {
            guard name.equals(":status") else { throw .unknownPseudoHeader }
            // A nonzero status means that `:status` was already received. A regular header before it is rejected below.
            guard self.status == 0 else { throw .repeatedPseudoHeader }
            try self.writeStatusLine(statusDigits: value)
            return
        }
        guard self.status > 0 else { throw .missingPseudoHeader }
        switch try KnownHeader(checking: name, value) {
        case .te: throw .connectionSpecificHeader
        case .contentLength:
            guard self.contentLength == nil, let contentLength = value.contentLength else { throw .malformedLength }
            self.contentLength = contentLength
        case _ where self.headBuffer.count >= self.sizeLimit: break
        default:
            // Drop the backend's Sec-WebSocket-Accept, because the proxy computes it from the client's
            // Sec-WebSocket-Key.
            if self.upgradeRequest != nil, name.equals("sec-websocket-accept") { return }
            if name.equals("content-type") { self.isGRPC = value.isGRPCContentType }
            self.headBuffer.appendHeaderLine(name, value)
        }
    }

    private func writeStatusLine(statusDigits: UnsafeRawBufferPointer) throws(HeaderSectionError) {
        let isNumber =
            statusDigits.count == 3 && statusDigits.allSatisfy { UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }
        let status = isNumber ? statusDigits.reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) } : 0
        // Reject 101 Switching Protocols, which HTTP/2 does not support (RFC 9113 section 8.6).
        guard status >= 100, status != 101 else { throw .malformedStatus }
        self.status = status
        if self.upgradeRequest != nil, 200..<300 ~= status {
            self.status = 101
            self.headBuffer.append("HTTP/1.1 101 Switching Protocols\r\n")
            return
        }
        self.headBuffer.append("HTTP/1.1 ")
        self.headBuffer.append(statusDigits)
        self.headBuffer.append(" ")
        self.headBuffer.append(ReasonPhrase.forStatus(status))
        self.headBuffer.append("\r\n")
    }

    override func deliver(to stream: MultiplexedHTTPStream, endsStream: Bool) throws(HeaderSectionError) {
        guard self.status > 0 else { throw .missingPseudoHeader }
        let body = try self.endHead(stream, endsStream: endsStream)
        let isFinal = self.status >= 200 || body == .tunnel
        stream.responseArrived(
            head: self.headBuffer.bytes,
            inboundBodyFraming: body,
            isFinal: isFinal,
            endsStream: endsStream
        )
    }

    /// Completes the head, and returns the framing of the body.
    private func endHead(_ stream: MultiplexedHTTPStream, endsStream: Bool) throws(HeaderSectionError)
        -> InboundBodyFraming
    {
        if self.status == 101, let upgradeRequest = self.upgradeRequest {
            self.headBuffer.append(string: "Connection: Upgrade\r\nUpgrade: \(upgradeRequest.protocolName)\r\n")
            if let key = upgradeRequest.webSocketKey {
                self.headBuffer.append(string: "Sec-WebSocket-Accept: \(key.acceptValue)\r\n")
            }
            self.headBuffer.append("\r\n")
            return .tunnel
        }
        guard self.status >= 200 else {
            guard !endsStream, self.contentLength == nil else { throw .malformedLength }
            self.headBuffer.append("\r\n")
            return .none
        }
        var body = InboundBodyFraming.none
        if stream.isHeadRequest || self.status == 204 || self.status == 304 {
            if let contentLength = self.contentLength { self.headBuffer.appendContentLength(contentLength) }
        } else if endsStream {
            guard self.contentLength ?? 0 == 0 else { throw .malformedLength }
            self.headBuffer.append("Content-Length: 0\r\n")
        } else if let contentLength = self.contentLength, !self.isGRPC {
            body = .length(contentLength)
            self.headBuffer.appendContentLength(contentLength)
        } else {
            // Use chunked encoding, the only HTTP/1.1 framing that can carry trailers such as gRPC's status.
            body = .chunked(remaining: self.contentLength)
            self.headBuffer.append("Transfer-Encoding: chunked\r\n")
        }
        // An HTTP/2 stream carries only one response, so its HTTP/1.1 form must not allow keep-alive.
        self.headBuffer.append("Connection: close\r\n\r\n")
        return body
    }
}
