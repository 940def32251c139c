import HTTPWire

/// Converts the outbound HTTP/1.1 message to frames.
extension MessageStream {
    /// The result of writing part of a message.
    package enum WriteResult: Equatable {
        /// This many bytes were consumed.
        case used(Int)
        /// This many bytes are body data, which the delegate buffers until the library asks for it.
        case payload(Int)
        /// No bytes can be used, now or later.
        case nothing
        /// The bytes are not in the proxy's output format.
        case broken
    }

    /// Consumes the next part of the outbound HTTP/1.1 message.
    ///
    /// Call again with the remaining bytes, even if empty, until it returns ``WriteResult/nothing``.
    package func write(_ bytes: UnsafeRawBufferPointer) -> WriteResult {
        guard !self.isOver else { return .nothing }
        switch self.message.next(bytes) {
        case .head: return self.owner.isServer ? self.writeResponse(bytes) : self.writeRequest(bytes)
        case .payload(let count): return .payload(count)
        case .framing(let count): return .used(count)
        case .trailer(let count):
            self.trailers = (self.trailers ?? []) + bytes[..<count]
            return .used(count)
        case .end(let count):
            self.endMessage()
            return count == 0 ? .nothing : .used(count)
        case .nothing: return .nothing
        case .broken: return .broken
        }
    }

    private func writeResponse(_ bytes: UnsafeRawBufferPointer) -> WriteResult {
        let table = self.owner.workspace.table
        guard let head = OutboundHead(response: bytes, to: table, isGRPC: self.isCall) else { return .broken }
        let isTunnel = head.status == 101
        guard head.status >= 200 || isTunnel else {
            self.submitInterim(table)
            return .used(head.length)
        }
        let hasBody = isTunnel || !(self.isToHead || head.status == 204 || head.status == 304)
        guard hasBody, isTunnel || head.framing != .none else {
            // This would be a close-delimited body.
            guard !hasBody else { return .broken }
            self.finishResponse(table)
            return .used(head.length)
        }
        if head.framing == .length(0), !isTunnel {
            self.finishResponse(table)
        } else {
            self.output = .begun
            self.isTunnel = isTunnel
            self.message.headWasUsed(head.framing, isTunnel: isTunnel)
            self.submitResponse(table, hasBody: true)
        }
        return .used(head.length)
    }

    /// Sends a response without a body.
    private func finishResponse(_ table: OutboundHeaderList) {
        self.message.headWasUsed(.none, isTunnel: false)
        self.output = .complete
        self.noteCallStatus(table)
        self.submitResponse(table, hasBody: false)
        self.owner.wasSent(self)
    }

    func noteCallStatus(_ table: OutboundHeaderList) {
        guard self.isCall, let status = table.value(of: "grpc-status") else { return }
        self.callStatus = Int(String(decoding: status, as: UTF8.self))
    }

    /// Marks the outbound message as complete.
    private func endMessage() {
        self.output = .complete
        // Record the status now, because it is read before the trailers are sent.
        if self.isCall { self.trailers?.withUnsafeBytes { self.noteCallStatus(self.table(of: $0)) } }
        self.messageWasWritten()
    }

    /// Converts trailers to the library's format.
    ///
    /// The bytes must outlive the returned list's use.
    func table(of trailers: UnsafeRawBufferPointer) -> OutboundHeaderList {
        let table = self.owner.workspace.table
        table.clear()
        var lines = CRLFLineReader(trailers)
        while let line = lines.next() { _ = table.add(line: line) }
        return table
    }

    /// Ends a gRPC call that failed mid-response, with serialized `trailers` that give the reason.
    package func endCall(_ trailers: String) {
        guard !self.isOver, self.output == .begun else { return }
        self.message.end()
        self.trailers = Array(trailers.utf8)
        self.resetCode = .noError
        self.endMessage()
        self.flush()
    }

    /// Half-closes a tunnel.
    ///
    /// The peer may keep sending.
    package func endTunnelOutput() {
        guard !self.isOver, self.output != .complete else { return }
        self.output = .complete
        // Tunnels cannot carry trailers, so with a closed window only a reset can end one.
        if self.user?.waitingBytes == 0, !self.hasWindow { self.reset(.cancel) }
        self.flush()
    }

    /// Closes a client's tunnel after flushing its output, even if the client is still sending.
    ///
    /// `isBroken` signals to the client that the backend aborted (RFC 8441 section 5).
    package func endTunnel(isBroken: Bool) {
        self.isLeft = true
        if self.isSent {
            self.owner.wasSent(self)
        } else {
            self.isBroken = isBroken
            self.endTunnelOutput()
        }
    }

    /// Tells the library that body data or the end of the body is available.
    package func flush() {
        guard self.isBodyAwaited, !self.isOver else { return }
        guard self.output == .complete || self.user?.waitingBytes ?? 0 > 0 else { return }
        self.isBodyAwaited = false
        self.resumeBody()
    }

    /// Abandons the stream, resetting it unless it has finished.
    package func leave() {
        if !self.owner.isServer {
            self.reset(.cancel)
        } else if self.input == .refused {
            self.reset(.protocolError)
        } else {
            // If the client merely stopped reading a complete response, cancel instead of reporting an error.
            self.reset(self.output == .complete ? .cancel : .internalError)
        }
    }

    /// Resets the stream unless it has finished.
    ///
    /// Output already written is still sent as flow control allows, so a client sees the partial response and knows it
    /// is truncated.
    package func reset(_ code: HTTP2ErrorCode) {
        guard !self.isOver else { return }
        self.isOver = true
        if self.owner.isServer {
            self.resetCode = self.resetCode ?? code
            self.owner.resetWhenFlushed(self)
        } else {
            self.resetNow(code)
        }
    }
}
