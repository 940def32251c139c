import HTTPWire

/// Turns the own message, which is written as HTTP/1.1, into frames.
extension MessageStream {
    /// How the first of the written bytes were used.
    package enum Written: Equatable {
        /// This many were used.
        case used(Int)
        /// This many belong to the body: the user keeps them until the library asks for them.
        case payload(Int)
        /// No bytes can be used, now or later.
        case nothing
        /// They are not what this node writes.
        case broken
    }

    /// Uses some bytes of the own message, as it is in HTTP/1.1.
    ///
    /// To be called again with the bytes that follow, even if there are none, until it returns ``Written/nothing``.
    package func write(_ bytes: UnsafeRawBufferPointer) -> Written {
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

    private func writeResponse(_ bytes: UnsafeRawBufferPointer) -> Written {
        let table = self.owner.workspace.table
        guard let head = WrittenHead(response: bytes, to: table, isGRPC: self.isCall) else { return .broken }
        let isTunnel = head.status == 101
        guard head.status >= 200 || isTunnel else {
            self.submitInterim(table)
            return .used(head.length)
        }
        let hasBody = isTunnel || !(self.isToHead || head.status == 204 || head.status == 304)
        guard hasBody, isTunnel || head.framing != .none else {
            // Such a body could only end with the connection.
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
    private func finishResponse(_ table: FieldTable) {
        self.message.headWasUsed(.none, isTunnel: false)
        self.output = .complete
        self.noteCallStatus(table)
        self.submitResponse(table, hasBody: false)
        self.owner.wasSent(self)
    }

    func noteCallStatus(_ table: FieldTable) {
        guard self.isCall, let status = table.value(of: "grpc-status") else { return }
        self.callStatus = Int(String(decoding: status, as: UTF8.self))
    }

    /// The own message is complete.
    private func endMessage() {
        self.output = .complete
        // Noted now, since the status is read before the trailers are sent.
        if self.isCall { self.trailers?.withUnsafeBytes { self.noteCallStatus(self.table(of: $0)) } }
        self.messageWasWritten()
    }

    /// Trailers as the library takes them; they must outlive the table's use.
    func table(of trailers: UnsafeRawBufferPointer) -> FieldTable {
        let table = self.owner.workspace.table
        table.clear()
        var lines = WrittenLines(trailers)
        while let line = lines.next() { _ = table.add(line: line) }
        return table
    }

    /// Ends a call of gRPC whose answer had begun and cannot go on; `trailers` are lines that tell why.
    package func endCall(_ trailers: String) {
        guard !self.isOver, self.output == .begun else { return }
        self.message.end()
        self.trailers = Array(trailers.utf8)
        self.resetCode = .noError
        self.endMessage()
        self.flush()
    }

    /// Ends the sending direction of a tunnel; the other side may go on.
    package func endTunnelOutput() {
        guard !self.isOver, self.output != .complete else { return }
        self.output = .complete
        // A tunnel may have no trailers, so without a window only a reset can end it.
        if self.user?.waitingBytes == 0, !self.hasWindow { self.reset(.cancel) }
        self.flush()
    }

    /// Ends a client's tunnel when the client has all that came through it, whether it has finished itself or not.
    ///
    /// `isBroken`: Whether the backend has broken off, which the client is to know (RFC 8441 section 5).
    package func endTunnel(isBroken: Bool) {
        self.isLeft = true
        if self.isSent {
            self.owner.wasSent(self)
        } else {
            self.isBroken = isBroken
            self.endTunnelOutput()
        }
    }

    /// Lets the library ask for what was written of the body, or for its end.
    package func flush() {
        guard self.isBodyAwaited, !self.isOver else { return }
        guard self.output == .complete || self.user?.waitingBytes ?? 0 > 0 else { return }
        self.isBodyAwaited = false
        self.resumeBody()
    }

    /// Leaves the stream, which is reset unless it is over.
    package func leave() {
        if !self.owner.isServer {
            self.reset(.cancel)
        } else if self.input == .refused {
            self.reset(.protocolError)
        } else {
            // A client that does not read its response is told no error.
            self.reset(self.output == .complete ? .cancel : .internalError)
        }
    }

    /// Ends the stream with a code, unless it is over.
    ///
    /// A client still gets what was written before, as far as its windows allow: so it sees a part of an answer, and that it is
    /// only a part.
    package func reset(_ code: HTTP2Code) {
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
