import Files
import Glibc
import NIOCore

/// Socket writes, which are sent at once or queued until the socket is writable.
///
/// While the loop handles events, a small write waits in its ``Outbox``. It counts as sent, so anything that changes or
/// measures the output calls ``sendBatched()`` first.
extension SocketConnection {
    struct OutputState {
        var queue = OutputQueue()
        /// The write in the loop's batch.
        ///
        /// The queue is empty while there is one.
        var held: WriteBatcher.BatchRange = 0..<0
        /// Whether the socket is registered for EPOLLOUT.
        var isRoomWatched = false
        /// Whether the kernel's buffer was full at the last attempt to send.
        var isFull = false
        var ending = PendingClose.none
        /// Whether nothing can be sent any more.
        var isOver = false
        /// Whether the TCP handshake's final ACK is still waiting for data, as after ``StreamSocket/connect(to:)``.
        var owesAcknowledgement = false
        /// Whether the delegate is holding that ACK; see ``Connection/holdHandshake(_:)``.
        var holdsHandshake = false
    }

    /// The kind of close to perform once all bytes are sent.
    enum PendingClose {
        case none
        /// Half-close, leaving the input open.
        case output
        /// Close the connection.
        case all
    }

    /// Whether more may be written.
    var takesOutput: Bool { self.socket >= 0 && !self.output.isOver && self.output.ending == .none }

    /// Sends bytes without queueing them, if the kernel accepts all.
    func sendNow(_ bytes: ByteBuffer) {
        assert(self.loop.isOnThread)
        self.sendHeld()
        guard self.takesOutput, self.output.queue.isEmpty, !self.output.isFull, !self.isConnecting else {
            self.enqueue(bytes)
            self.flush()
            return
        }
        guard bytes.readableBytes > 0 else { return }
        self.output.owesAcknowledgement = false
        bytes.withUnsafeReadableBytes { raw in
            if let place = self.loop.outbox.hold(raw.count, of: self, fill: { $0.copyMemory(from: raw) }) {
                self.output.held = place
            } else if let sent = self.sendOnce(raw) {
                var rest = bytes
                rest.moveReaderIndex(forwardBy: sent)
                self.queueRest(rest)
            }
        }
    }

    /// Sends this connection's batched write, if any.
    @inline(__always)
    func sendHeld() {
        if !self.output.held.isEmpty { self.sendFromOutbox() }
    }

    private func sendFromOutbox() {
        let raw = self.loop.outbox.bytes(at: self.output.held)
        self.output.held = 0..<0
        if let sent = self.sendOnce(raw) { self.queueRest(ByteBuffer(bytes: raw[sent...])) }
    }

    /// Calls `send` once.
    ///
    /// Returns the accepted byte count if the rest must be queued, otherwise nil.
    private func sendOnce(_ raw: UnsafeRawBufferPointer) -> Int? {
        let sent = Glibc.send(self.socket, raw.baseAddress, raw.count, CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL))
        guard sent < raw.count else { return nil }
        guard sent >= 0 || errno == EAGAIN || errno == EINTR else {
            self.outputBroke(errno, "send")
            return nil
        }
        return max(0, sent)
    }

    private func queueRest(_ rest: ByteBuffer) {
        self.output.queue.append(rest, isSlow: false)
        self.waitForRoom()
    }

    /// Moves the queued bytes to the write batch and returns whether it accepted them.
    func holdQueued() -> Bool {
        guard self.output.ending == .none,
            let place = self.loop.outbox.hold(
                self.output.queue.byteCount,
                of: self,
                fill: { self.output.queue.take(into: $0) }
            )
        else { return false }
        self.output.held = place
        self.output.owesAcknowledgement = false
        return true
    }

    /// Sends a part of a file as far as the kernel accepts it, without copying it.
    func sendNow(_ file: OpenFile, _ part: Range<Int>) -> SendFileResult {
        assert(self.loop.isOnThread)
        self.flush()
        self.sendHeld()
        guard self.takesOutput, !self.isConnecting else { return .full }
        guard self.output.queue.isEmpty, !self.output.isFull else { return self.takeNoMore() }
        var offset = off_t(part.lowerBound)
        let sent = sendfile(self.socket, file.descriptor, &offset, part.count)
        guard sent < 0 else { return sent > 0 ? .sent(sent) : .failed }
        switch errno {
        case EINTR: return .sent(0)
        case EAGAIN: return self.takeNoMore()
        case EIO, EINVAL, ENOMEM: return .failed
        case let code:
            self.outputBroke(code, "sendfile")
            return .full
        }
    }

    /// Marks the connection unwritable until the kernel reports free buffer space.
    private func takeNoMore() -> SendFileResult {
        self.waitForRoom()
        self.isWritable = false
        return .full
    }

    /// Sends queued bytes as far as the kernel accepts them.
    func sendQueued() {
        // MSG_MORE lets the last bytes share a segment with the FIN, which follows immediately.
        let flags = self.output.ending == .none ? 0 : CInt(MSG_MORE)
        while !self.output.queue.isEmpty {
            self.output.owesAcknowledgement = false
            switch self.output.queue.send(to: self.socket, flags: flags) {
            case .all, .failure(EINTR): break
            case .part, .failure(EAGAIN):
                self.waitForRoom()
                return
            case .failure(let code):
                self.outputBroke(code, "send")
                return
            }
        }
    }

    /// Asks the kernel to report free buffer space; most connections never need that.
    private func waitForRoom() {
        self.output.isFull = true
        self.lookAtQueue()
        guard !self.output.isRoomWatched else { return }
        self.output.isRoomWatched = true
        if !self.loop.watchChanges(of: self.socket, for: self, withRoom: true, isKnown: true) {
            self.fail(errno, "epoll_ctl")
        }
    }

    /// Marks the connection unwritable if too many bytes are queued.
    func lookAtQueue() {
        if self.output.queue.byteCount > Int(self.queueMax) { self.isWritable = false }
    }

    /// The kernel's buffer has free space again.
    func roomCame() {
        self.output.isFull = false
        let before = self.output.queue.byteCount
        if before > 0 { self.sendQueued() }
        guard self.socket >= 0, !self.output.isOver else { return }
        if self.output.queue.byteCount < before { self.user?.outputAdvanced() }
        if !self.isWritable, self.output.queue.byteCount <= Int(self.queueMax / 2), self.socket >= 0 {
            self.isWritable = true
            self.user?.becameWritable()
        }
        self.endIfSent()
    }

    /// Ends the output or closes the connection, if that was requested and all written bytes were sent.
    func endIfSent() {
        guard self.output.queue.isEmpty, !self.isConnecting, !self.output.isOver, self.socket >= 0 else { return }
        switch self.output.ending {
        case .none: break
        case .all: self.close()
        case .output:
            self.output.isOver = true
            guard !self.input.isOver else {
                self.close()
                return
            }
            shutdown(self.socket, CInt(SHUT_WR))
            self.tellLater(.outputEnd)
        }
    }

    /// Handles a peer that accepts no more data.
    ///
    /// Bytes that it sent earlier are still delivered.
    ///
    /// `code` is EPIPE if the peer had finished sending. After any other error, the input counts as truncated.
    func outputBroke(_ code: CInt, _ call: String) {
        guard !self.input.isOver, self.output.ending != .all else {
            self.fail(code, call)
            return
        }
        if code != EPIPE { self.failure = self.failure ?? IOError(errnoCode: code, reason: call) }
        self.output.isOver = true
        self.isOutputBroken = true
        self.output.queue.removeAll()
        self.output.held = 0..<0
        self.input.isReadable = true
        self.input.mayReadLess = true
        // The delegate must not wait for writability, which will never come.
        self.tellLater(self.isWritable ? .outputBreak : [.outputBreak, .room])
        self.isWritable = true
    }
}
