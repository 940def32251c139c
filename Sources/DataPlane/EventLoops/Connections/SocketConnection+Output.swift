import Files
import Glibc
import NIOCore

/// Socket writes, which are sent at once or queued until the socket is writable.
///
/// While the loop handles events, a small write waits in its ``WriteBatcher``. It counts as sent, so anything that changes or
/// measures the output calls ``sendBatchedWriteIfAny()`` first.
extension SocketConnection {
    struct OutputState {
        var queue = OutputQueue()
        /// The range of this connection's pending write in the loop's ``WriteBatcher``.
        ///
        /// The output queue is empty while there is one.
        var batchedWriteRange: WriteBatcher.BatchRange = 0..<0
        /// Whether the socket is registered for EPOLLOUT.
        var watchesWritability = false
        /// Whether the kernel's buffer was full at the last attempt to send.
        var isSendBufferFull = false
        var pendingClose = PendingClose.none
        /// Whether the socket's write side is closed.
        var isClosed = false
        var bufferCap: SocketBufferCap = SocketBufferCap()
        /// The bytes that were free in the kernel's buffer when it was last asked, less those reserved since.
        var room: Int32 = 0

        /// Reserves up to `count` bytes of the kernel's buffer, and asks the kernel only if too few are known to be free.
        mutating func reserveRoom(upTo count: Int, in socket: CInt) -> Int {
            guard !self.isSendBufferFull else { return 0 }
            if self.room < count { self.room = Int32(clamping: StreamSocket.sendRoom(of: socket) ?? count) }
            let reserved: Int = min(count, Int(self.room))
            self.room -= Int32(reserved)
            return reserved
        }
    }

    /// The kind of close to perform once all bytes are sent.
    enum PendingClose {
        case none
        /// Half-close, leaving the input open.
        case output
        /// Close the connection.
        case all
    }

    /// Whether the socket is open for writing and no close is pending.
    var acceptsWrites: Bool { self.socket >= 0 && !self.output.isClosed && self.output.pendingClose == .none }

    /// Sends bytes without queueing them, if the kernel accepts all.
    func sendNow(_ bytes: ByteBuffer) {
        assert(self.loop.isOnLoopThread)
        self.sendBatchedWriteIfAny()
        guard self.acceptsWrites, self.output.queue.isEmpty, !self.output.isSendBufferFull, !self.isConnecting else {
            self.enqueue(bytes)
            self.flush()
            return
        }
        guard bytes.readableBytes > 0 else { return }
        bytes.withUnsafeReadableBytes { raw in
            if let range = self.loop.writeBatcher.addWrite(
                byteCount: raw.count,
                for: self,
                fill: { $0.copyMemory(from: raw) }
            ) {
                self.output.batchedWriteRange = range
            } else if let sent = self.sendReturningPartialCount(raw) {
                var rest = bytes
                rest.moveReaderIndex(forwardBy: sent)
                self.queueUnsentBytes(rest)
            }
        }
    }

    /// Sends this connection's batched write, if any.
    @inline(__always)
    func sendBatchedWriteIfAny() {
        if !self.output.batchedWriteRange.isEmpty { self.sendBatchedWrite() }
    }

    private func sendBatchedWrite() {
        let raw = self.loop.writeBatcher.bytes(at: self.output.batchedWriteRange)
        self.output.batchedWriteRange = 0..<0
        if let sent = self.sendReturningPartialCount(raw) { self.queueUnsentBytes(ByteBuffer(bytes: raw[sent...])) }
    }

    /// Calls `send` once.
    ///
    /// Returns the accepted byte count if the rest must be queued, otherwise nil.
    private func sendReturningPartialCount(_ bytes: UnsafeRawBufferPointer) -> Int? {
        guard self.permit == nil || self.checkPermit() else { return self.socket >= 0 ? 0 : nil }
        self.limitSendBuffer(before: bytes.count)
        let sent = Glibc.send(self.socket, bytes.baseAddress, bytes.count, CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL))
        guard sent < bytes.count else { return nil }
        guard sent >= 0 || errno == EAGAIN || errno == EINTR else {
            self.handleWriteError(errno, "send")
            return nil
        }
        return max(0, sent)
    }

    /// Returns whether the permit is valid, and otherwise suspends the output or resets the connection.
    @inline(never)
    func checkPermit() -> Bool {
        guard let permit = self.permit, !permit.isValid() else { return true }
        if permit.isResumable() {
            self.awaitRenewal(of: permit)
        } else {
            self.failure = self.failure ?? WritePermit.Denied()
            self.reset()
        }
        return false
    }

    /// Treats the send buffer as full, and tries again shortly.
    private func awaitRenewal(of permit: WritePermit) {
        self.output.isSendBufferFull = true
        self.checkHighWatermark()
        guard !exchange(&permit.isAwaited, with: true) else { return }
        self.loop.scheduleTask(in: .milliseconds(100)) {
            self.permit?.isAwaited = false
            if self.socket >= 0 { self.socketBecameWritable() }
        }
    }

    private func queueUnsentBytes(_ unsentBytes: ByteBuffer) {
        self.output.queue.append(unsentBytes, isReceiverSlow: false)
        self.awaitWritability()
    }

    /// Moves the queued output to the event loop's batch of small writes; returns false if the batch cannot take it.
    func moveQueuedBytesToWriteBatch() -> Bool {
        guard self.output.pendingClose == .none,
            let range = self.loop.writeBatcher.addWrite(
                byteCount: self.output.queue.byteCount,
                for: self,
                fill: { self.output.queue.dequeueBytes(into: $0) }
            )
        else { return false }
        self.output.batchedWriteRange = range
        return true
    }

    /// Sends a part of a file as far as the kernel accepts it, without copying it.
    func sendNow(_ file: OpenFile, _ byteRange: Range<Int>) -> SendFileResult {
        assert(self.loop.isOnLoopThread)
        self.sendBatchedWriteIfAny()
        // A separate segment for the head pays only if the client can process it during a long transfer.
        if self.needsFlush { self.sendQueued(isMoreComing: byteRange.count <= 128 << 10) }
        guard self.acceptsWrites, !self.isConnecting else { return .full }
        guard self.output.queue.isEmpty, !self.output.isSendBufferFull else { return self.pauseSendFileUntilWritable() }
        // The kernel may enlarge the send buffer during a call, and a budget is checked only between calls.
        let count: Int = min(byteRange.count, self.loop.socketBufferBudget?.isLimited == true ? 256 << 10 : .max)
        self.limitSendBuffer(before: count)
        var offset = off_t(byteRange.lowerBound)
        let sent = sendfile(self.socket, file.descriptor, &offset, count)
        guard sent < 0 else { return sent > 0 ? .sent(sent) : .failed }
        switch errno {
        case EINTR: return .sent(0)
        case EAGAIN: return self.pauseSendFileUntilWritable()
        case EIO, EINVAL, ENOMEM: return .failed
        case let code:
            self.handleWriteError(code, "sendfile")
            return .full
        }
    }

    /// Marks the connection unwritable until the kernel reports free buffer space.
    private func pauseSendFileUntilWritable() -> SendFileResult {
        self.awaitWritability()
        self.isWritable = false
        return .full
    }

    /// Sends queued bytes as far as the kernel accepts them.
    func sendQueued(isMoreComing: Bool = false) {
        // MSG_MORE lets the last bytes share a segment with the file or the FIN that follows immediately.
        let flags = self.output.pendingClose == .none && !isMoreComing ? 0 : CInt(MSG_MORE)
        while !self.output.queue.isEmpty {
            guard self.permit == nil || self.checkPermit() else { return }
            self.limitSendBuffer(before: self.output.queue.byteCount)
            switch self.output.queue.send(to: self.socket, flags: flags) {
            case .all, .failure(EINTR): break
            case .partial, .failure(EAGAIN):
                self.awaitWritability()
                return
            case .failure(let code):
                self.handleWriteError(code, "send")
                return
            }
        }
    }

    /// Registers the socket for EPOLLOUT.
    ///
    /// This is done on demand, since most connections never fill their send buffer.
    private func awaitWritability() {
        (self.output.isSendBufferFull, self.output.room) = (true, 0)
        self.output.queue.compact()
        self.checkHighWatermark()
        guard !self.output.watchesWritability else { return }
        self.output.watchesWritability = true
        if !self.loop.watchEdgeTriggered(self.socket, for: self, writable: true, isRegistered: true) {
            self.fail(errno, "epoll_ctl")
        }
    }

    /// Marks the connection unwritable if too many bytes are queued.
    func checkHighWatermark() {
        if self.output.queue.byteCount > Int(self.highWatermark) { self.isWritable = false }
    }

    /// Handles EPOLLOUT, which signals free space in the socket's send buffer.
    func socketBecameWritable() {
        self.output.isSendBufferFull = false
        let before = self.output.queue.byteCount
        if before > 0 { self.sendQueued() }
        guard self.socket >= 0, !self.output.isClosed else { return }
        if self.output.queue.byteCount < before { self.delegate?.writeProgressed() }
        if !self.isWritable, self.output.queue.byteCount <= Int(self.highWatermark / 2), self.socket >= 0 {
            self.isWritable = true
            self.delegate?.becameWritable()
        }
        self.closeIfFlushed()
    }

    /// Ends the output or closes the connection, if that was requested and all written bytes were sent.
    func closeIfFlushed() {
        guard self.output.queue.isEmpty, !self.isConnecting, !self.output.isClosed, self.socket >= 0 else { return }
        switch self.output.pendingClose {
        case .none: break
        case .all: self.close()
        case .output:
            self.output.isClosed = true
            guard !self.input.isClosed else {
                self.close()
                return
            }
            shutdown(self.socket, CInt(SHUT_WR))
            self.notifyDelegateLater(.outputEnd)
        }
    }

    /// Handles a peer that accepts no more data.
    ///
    /// Bytes that it sent earlier are still delivered.
    ///
    /// `code` is EPIPE if the peer had finished sending. After any other error, the input counts as truncated.
    func handleWriteError(_ code: CInt, _ systemCall: String) {
        guard !self.input.isClosed, self.output.pendingClose != .all else {
            self.fail(code, systemCall)
            return
        }
        if code != EPIPE { self.failure = self.failure ?? IOError(errnoCode: code, reason: systemCall) }
        self.output.isClosed = true
        self.hasOutputFailed = true
        self.output.queue.removeAll()
        self.output.batchedWriteRange = 0..<0
        self.input.isReadable = true
        self.input.shortReadMayLeaveData = true
        // Also report the connection as writable, or a delegate paused by back-pressure would wait forever.
        self.notifyDelegateLater(self.isWritable ? .outputFailure : [.outputFailure, .writable])
        self.isWritable = true
    }
}
