import HTTPWire

/// Converts the outbound HTTP/1.1 message to frames.
extension MessageStream {
    /// The result of writing part of a message.
    package enum WriteResult: Equatable {
        /// This many bytes were consumed.
        case consumed(Int)
        /// This many bytes are body data, which the delegate buffers until the library asks for it.
        case payload(Int)
        /// None of the given bytes can be written to the stream, now or later.
        case nothing
        /// The bytes are not HTTP/1.1 as the proxy serializes it.
        case malformed
    }

    /// Consumes the next part of the outbound HTTP/1.1 message.
    ///
    /// Call again with the remaining bytes, even if empty, until it returns ``WriteResult/nothing``.
    package func write(_ bytes: UnsafeRawBufferPointer) -> WriteResult {
        guard !self.isFinished else { return .nothing }
        switch self.outboundParser.next(bytes) {
        case .head: return self.owner.isServer ? self.writeResponse(bytes) : self.writeRequest(bytes)
        case .payload(let count): return .payload(count)
        case .framing(let count): return .consumed(count)
        case .trailer(let count):
            self.trailers = (self.trailers ?? []) + bytes[..<count]
            return .consumed(count)
        case .end(let count):
            self.endMessage()
            return count == 0 ? .nothing : .consumed(count)
        case .nothing: return .nothing
        case .malformed: return .malformed
        }
    }

    private func writeResponse(_ bytes: UnsafeRawBufferPointer) -> WriteResult {
        let headerList = self.owner.bufferPool.headerList
        guard let head = OutboundHead(response: bytes, to: headerList, isGRPC: self.isGRPC) else { return .malformed }
        let isTunnel = head.status == 101
        guard head.status >= 200 || isTunnel else {
            self.submitInterim(headerList)
            return .consumed(head.length)
        }
        let hasBody = isTunnel || !(self.isHeadRequest || head.status == 204 || head.status == 304)
        guard hasBody, isTunnel || head.framing != .none else {
            // A body with neither Content-Length nor chunked encoding would be close-delimited, which is invalid here.
            guard !hasBody else { return .malformed }
            self.finishResponse(headerList)
            return .consumed(head.length)
        }
        if head.framing == .length(0), !isTunnel {
            self.finishResponse(headerList)
        } else {
            self.outboundState = .started
            self.isTunnel = isTunnel
            self.outboundParser.beginBody(head.framing, isTunnel: isTunnel)
            self.submitResponse(headerList, hasBody: true)
        }
        return .consumed(head.length)
    }

    /// Sends a response without a body.
    private func finishResponse(_ headerList: OutboundHeaderList) {
        self.outboundParser.beginBody(.none, isTunnel: false)
        self.outboundState = .complete
        self.recordGRPCStatus(headerList)
        self.submitResponse(headerList, hasBody: false)
        self.owner.markSent(self)
    }

    func recordGRPCStatus(_ headerList: OutboundHeaderList) {
        guard self.isGRPC, let status = headerList.value(of: "grpc-status") else { return }
        self.grpcStatus = Int(String(decoding: status, as: UTF8.self))
    }

    /// Marks the outbound message as complete.
    private func endMessage() {
        self.outboundState = .complete
        // Record `grpc-status` now, because `grpcStatus` is read before the trailers are sent.
        if self.isGRPC { self.trailers?.withUnsafeBytes { self.recordGRPCStatus(self.headerList(of: $0)) } }
        self.messageWasWritten()
    }

    /// Converts trailers to the library's format.
    ///
    /// The bytes must outlive the returned list's use.
    func headerList(of trailers: UnsafeRawBufferPointer) -> OutboundHeaderList {
        let headerList = self.owner.bufferPool.headerList
        headerList.clear()
        var lines = CRLFLineReader(trailers)
        while let line = lines.next() { _ = headerList.add(line: line) }
        return headerList
    }

    /// Ends a gRPC call that failed mid-response, with serialized `trailers` that give the reason.
    package func abortGRPCCall(_ trailers: String) {
        guard !self.isFinished, self.outboundState == .started else { return }
        self.outboundParser.end()
        self.trailers = Array(trailers.utf8)
        self.resetCode = .noError
        self.endMessage()
        self.flush()
    }

    /// Half-closes a tunnel.
    ///
    /// The peer may keep sending.
    package func endTunnelOutput() {
        guard !self.isFinished, self.outboundState != .complete else { return }
        self.outboundState = .complete
        // Tunnels cannot carry trailers, so with a closed window only a reset can end one.
        if self.delegate?.pendingOutboundBytes == 0, !self.hasSendWindow { self.reset(.cancel) }
        self.flush()
    }

    /// Closes a client's tunnel after flushing its output, even if the client is still sending.
    ///
    /// `isBroken` signals to the client that the backend aborted (RFC 8441 section 5).
    package func endTunnel(isBroken: Bool) {
        self.isTunnelEnded = true
        if self.isOutboundMessageSent {
            self.owner.markSent(self)
        } else {
            self.isTunnelAborted = isBroken
            self.endTunnelOutput()
        }
    }

    /// Tells the library that body data or the end of the body is available.
    package func flush() {
        guard self.isBodyDeferred, !self.isFinished else { return }
        guard self.outboundState == .complete || self.delegate?.pendingOutboundBytes ?? 0 > 0 else { return }
        self.isBodyDeferred = false
        self.resumeBody()
    }

    /// Abandons the stream, resetting it unless it has finished.
    package func abandon() {
        if !self.owner.isServer {
            self.reset(.cancel)
        } else if self.inboundState == .malformed {
            self.reset(.protocolError)
        } else {
            // If the client merely stopped reading a complete response, cancel instead of reporting an error.
            self.reset(self.outboundState == .complete ? .cancel : .internalError)
        }
    }

    /// Resets the stream unless it has finished.
    ///
    /// Output already written is still sent as flow control allows, so a client sees the partial response and knows it
    /// is truncated.
    package func reset(_ code: HTTP2ErrorCode) {
        guard !self.isFinished else { return }
        self.isFinished = true
        if self.owner.isServer {
            self.resetCode = self.resetCode ?? code
            self.owner.resetWhenFlushed(self)
        } else {
            self.resetNow(code)
        }
    }
}
