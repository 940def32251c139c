import HTTPWire

/// Translates a backend's header section into an HTTP/1.1 response head.
final class ResponseHeaderSection: HeaderSection {
    private var text = ReusableByteBuffer()
    /// The status code, or 0 until it arrives.
    private var status = 0
    private var length: UInt64?
    private var isGRPC = false
    /// The upgrade requested on this stream, which a 2xx status accepts.
    private var upgradeRequest: UpgradeRequest?

    /// Resets the state for the next section.
    func begin(limit: Int, upgradeRequest: UpgradeRequest?) {
        self.begin(limit: limit)
        self.text.clear()
        self.status = 0
        self.length = nil
        self.isGRPC = false
        self.upgradeRequest = upgradeRequest
    }

    override func add(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) throws(HeaderSectionError) {
        if name.first == UInt8(ascii: ":") {
            guard name.equals(":status") else { throw .unknownPseudoHeader }
            // A section that starts with a regular header has already failed, so this must be a duplicate.
            guard self.status == 0 else { throw .repeatedPseudoHeader }
            try self.writeStatusLine(value)
            return
        }
        guard self.status > 0 else { throw .missingPseudoHeader }
        switch try KnownHeader(checking: name, value) {
        case .te: throw .connectionSpecificHeader
        case .contentLength:
            guard self.length == nil, let length = value.contentLength else { throw .malformedLength }
            self.length = length
        case _ where self.text.count >= self.limit: break
        default:
            // Dropped, because the proxy computes the accept value for the client's key.
            if self.upgradeRequest != nil, name.equals("sec-websocket-accept") { return }
            if name.equals("content-type") { self.isGRPC = value.isGRPC }
            self.text.appendLine(name, value)
        }
    }

    private func writeStatusLine(_ value: UnsafeRawBufferPointer) throws(HeaderSectionError) {
        let isNumber = value.count == 3 && value.allSatisfy { UInt8(ascii: "0")...UInt8(ascii: "9") ~= $0 }
        let status = isNumber ? value.reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) } : 0
        // HTTP/2 does not switch protocols (RFC 9113 section 8.6).
        guard status >= 100, status != 101 else { throw .malformedStatus }
        self.status = status
        if self.upgradeRequest != nil, 200..<300 ~= status {
            self.status = 101
            self.text.append("HTTP/1.1 101 Switching Protocols\r\n")
            return
        }
        self.text.append("HTTP/1.1 ")
        self.text.append(value)
        self.text.append(" ")
        self.text.append(ReasonPhrase.of(status))
        self.text.append("\r\n")
    }

    override func complete(_ stream: MessageStream, endsStream: Bool) throws(HeaderSectionError) {
        guard self.status > 0 else { throw .missingPseudoHeader }
        let body = try self.endHead(stream, endsStream: endsStream)
        let isFinal = self.status >= 200 || body == .tunnel
        stream.responseArrived(head: self.text.bytes, body: body, isFinal: isFinal, endsStream: endsStream)
    }

    /// Completes the head, and returns the framing of the body.
    private func endHead(_ stream: MessageStream, endsStream: Bool) throws(HeaderSectionError) -> InboundBodyFraming {
        if self.status == 101, let upgradeRequest = self.upgradeRequest {
            self.text.append(string: "Connection: Upgrade\r\nUpgrade: \(upgradeRequest.name)\r\n")
            if let key = upgradeRequest.key { self.text.append(string: "Sec-WebSocket-Accept: \(key.acceptValue)\r\n") }
            self.text.append("\r\n")
            return .tunnel
        }
        guard self.status >= 200 else {
            guard !endsStream, self.length == nil else { throw .malformedLength }
            self.text.append("\r\n")
            return .none
        }
        var body = InboundBodyFraming.none
        if stream.isHeadRequest || self.status == 204 || self.status == 304 {
            if let length = self.length { self.text.appendContentLength(length) }
        } else if endsStream {
            guard self.length ?? 0 == 0 else { throw .malformedLength }
            self.text.append("Content-Length: 0\r\n")
        } else if let length = self.length, !self.isGRPC {
            body = .length(length)
            self.text.appendContentLength(length)
        } else {
            // gRPC needs trailers, which HTTP/1.1 allows only after a chunked body.
            body = .chunked
            self.text.append("Transfer-Encoding: chunked\r\n")
        }
        // A stream serves one exchange.
        self.text.append("Connection: close\r\n\r\n")
        return body
    }
}
