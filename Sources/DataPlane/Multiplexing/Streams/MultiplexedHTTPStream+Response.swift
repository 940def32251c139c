package import HTTPWire

/// Sends a response as headers, payload and trailers.
extension MultiplexedHTTPStream {
    /// Sends the interim and final heads at the start of `bytes`, and returns their length; nil if one is malformed.
    ///
    /// `parsedHeaders` locates the first headers of the final head, and may be empty.
    package func sendResponseHeads(_ bytes: UnsafeRawBufferPointer, parsedHeaders: UnsafeBufferPointer<HeaderField>)
        -> Int?
    {
        guard !self.isClosedOrReset else { return bytes.count }
        let list: OutboundHeaderList = self.owningSession.bufferPool.headerList
        var length: Int = 0
        while self.outboundState == .pending, length < bytes.count {
            let rest: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: bytes[length...])
            guard let head = OutboundResponseHead(rest, parsedHeaders: parsedHeaders, to: list) else { return nil }
            length += head.length
            // A failed gRPC call gets a trailers-only response, which should have no Content-Length.
            if self.isGRPC, head.framing == .length(0) { list.remove("content-length") }
            switch head.status {
            case 101: self.acceptUpgrade(list)
            case ..<200: self.submitInterimResponse(list)
            case 204, 304: self.sendResponseWithoutBody(list)
            case _ where self.isHeadRequest || head.framing == .length(0): self.sendResponseWithoutBody(list)
            // A stream has no close-delimited bodies.
            case _ where head.framing == .none: return nil
            default: self.sendResponse(list, body: head.framing)
            }
        }
        return length
    }

    /// Accepts an upgrade with status 200 and no Sec-WebSocket-Accept (RFC 8441 section 5).
    private func acceptUpgrade(_ list: OutboundHeaderList) {
        list.set(0, UnsafeRawBufferPointer(":status"), UnsafeRawBufferPointer("200"))
        list.remove("sec-websocket-accept")
        self.isTunnel = true
        self.sendResponse(list, body: .chunked)
    }

    private func sendResponse(_ list: OutboundHeaderList, body: OutboundBodyFraming) {
        self.outboundState = .started
        self.remainingResponseBody = body
        self.submitResponse(list, hasBody: true)
    }

    private func sendResponseWithoutBody(_ list: OutboundHeaderList) {
        self.outboundState = .complete
        self.recordGRPCStatus(list)
        self.submitResponse(list, hasBody: false)
        self.owningSession.markOutboundMessageSent(self)
    }

    /// The number of payload bytes that the response can still take; the delegate must discard any others.
    package var maxResponsePayload: Int {
        switch self.remainingResponseBody {
        case _ where self.isClosedOrReset: 0
        case .none: 0
        case .length(let length): Int(clamping: length)
        case .chunked: .max
        }
    }

    /// Records that the delegate has buffered payload, which ends the response once it reaches Content-Length.
    package func responsePayloadBuffered(_ count: Int) {
        guard case .length(let length) = self.remainingResponseBody else { return }
        self.remainingResponseBody = .length(length - UInt64(count))
        if length == UInt64(count) { self.endOutboundMessage() }
    }

    /// Ends a response body of unknown length; returns false if there is none.
    package func endResponseBody() -> Bool {
        guard case .chunked = self.remainingResponseBody, !self.isTunnel, !self.isClosedOrReset else { return false }
        self.endOutboundMessage()
        return true
    }
}
