import HTTPWire

/// Writes requests, and ends the outbound message of either side.
extension MultiplexedHTTPStream {
    /// The result of writing part of a request.
    package enum WriteResult: Equatable {
        /// This many bytes were consumed.
        case consumed(Int)
        /// This many bytes are body data, which the delegate buffers until the HTTP/2 or HTTP/3 library requests them.
        case payload(Int)
        /// None of the given bytes can be written to the stream, now or later.
        case nothing
        /// The bytes are not in the HTTP/1.1 format that the proxy writes.
        case malformed
    }

    /// Consumes the next part of an HTTP/1.1 request for a backend.
    ///
    /// Call again with the remaining bytes, even if empty, until it returns ``WriteResult/nothing``.
    package func write(_ bytes: UnsafeRawBufferPointer) -> WriteResult {
        guard !self.isClosedOrReset else { return .nothing }
        switch self.requestParser.nextPart(in: bytes) {
        case .head: return self.writeRequest(bytes)
        case .payload(let count): return .payload(count)
        case .framing(let count): return .consumed(count)
        case .trailer(let count):
            self.addTrailers(UnsafeRawBufferPointer(rebasing: bytes[..<count]))
            return .consumed(count)
        case .end(let count):
            self.endOutboundMessage()
            return count == 0 ? .nothing : .consumed(count)
        case .nothing: return .nothing
        case .malformed: return .malformed
        }
    }

    /// Adds trailer lines, each with its CRLF, which are sent after the body.
    package func addTrailers(_ lines: UnsafeRawBufferPointer) {
        guard !lines.isEmpty, self.outboundState != .complete else { return }
        self.trailers = (self.trailers ?? []) + lines
    }

    func recordGRPCStatus(_ headerList: OutboundHeaderList) {
        guard self.isGRPC, let status = headerList.value(of: "grpc-status") else { return }
        self.grpcStatus = Int(String(decoding: status, as: UTF8.self))
    }

    /// Marks the outbound message as complete.
    func endOutboundMessage() {
        self.remainingResponseBody = .none
        self.outboundState = .complete
        // Record `grpc-status` now, because `grpcStatus` is read before the trailers are sent.
        if self.isGRPC { self.trailers?.withUnsafeBytes { self.recordGRPCStatus(self.headerList(of: $0)) } }
        self.outboundMessageEnded()
    }

    /// Converts serialized trailers to a header list for the HTTP/2 or HTTP/3 library.
    ///
    /// `trailers` must stay valid while the list is in use.
    func headerList(of trailers: UnsafeRawBufferPointer) -> OutboundHeaderList {
        let headerList = self.owningSession.bufferPool.headerList
        headerList.clear()
        var lines = CRLFLineReader(trailers)
        while let line = lines.next() { _ = headerList.addIfWellFormed(headerLine: line) }
        return headerList
    }

    /// Ends a gRPC call that failed mid-response, with serialized `trailers` that give the reason.
    package func abortGRPCCall(_ trailers: String) {
        guard !self.isClosedOrReset, self.outboundState == .started else { return }
        self.trailers = Array(trailers.utf8)
        self.pendingResetCode = .noError
        self.endOutboundMessage()
        self.flush()
    }

    /// Half-closes a tunnel.
    ///
    /// The peer may keep sending.
    package func endTunnelOutput() {
        guard !self.isClosedOrReset, self.outboundState != .complete else { return }
        self.outboundState = .complete
        // With the send window exhausted, only a reset can end the stream, because tunnels cannot carry trailers.
        if self.delegate?.pendingOutboundBytes == 0, !self.hasSendWindow { self.reset(.cancel) }
        self.flush()
    }

    /// Closes a client's tunnel after flushing its output, even if the client is still sending.
    ///
    /// With `backendAborted`, the client is told that the tunnel failed (RFC 8441 section 5).
    package func endTunnel(backendAborted: Bool) {
        self.isTunnelEnded = true
        if self.isOutboundMessageSent {
            self.owningSession.markOutboundMessageSent(self)
        } else {
            self.isTunnelAborted = backendAborted
            self.endTunnelOutput()
        }
    }

    /// Notifies the HTTP/2 or HTTP/3 library that body data or the end of the body is available.
    package func flush() {
        guard self.isAwaitingOutboundBody, !self.isClosedOrReset else { return }
        guard self.outboundState == .complete || self.delegate?.pendingOutboundBytes ?? 0 > 0 else { return }
        self.isAwaitingOutboundBody = false
        self.resumeOutboundBody()
    }

    /// Stops using the stream, and resets it unless it is already closed or reset.
    package func resetIfStillOpen() {
        if !self.owningSession.isServer {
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
        guard !self.isClosedOrReset else { return }
        self.isClosedOrReset = true
        if self.owningSession.isServer {
            self.pendingResetCode = self.pendingResetCode ?? code
            self.owningSession.resetWhenFlushed(self)
        } else {
            self.resetNow(code)
        }
    }
}
