import Glibc
import NIOCore

/// Forwarding of bulk transfers between two TCP sockets without copying the bytes to user space.
///
/// Bytes that the receiving socket does not accept at once go to its output queue, so backpressure and closing work as
/// they do for copied bytes.
extension SocketConnection {
    /// Forwards one read of at most `limit` bytes; returns false if the caller has to copy.
    @inline(never)
    func splice(upTo limit: Int, to forward: ForwardTarget) -> Bool {
        let pipe: SplicePipe = self.loop.splicePipe
        let minBytes: Int = self.input.followsLongSplice ? 1 : Self.minBulkReadBytes
        guard forward.opaqueBytes >= minBytes, let target = forward.connection as? SocketConnection,
            self.supportsSplice, target.supportsSplice,
            target.queuedBytes == 0, target.acceptsWrites, !target.isConnecting, pipe.prepare(on: self.loop)
        else { return false }
        let count: Int = pipe.fill(min(limit, forward.opaqueBytes), from: self.socket)
        // At urgent data, splice(2) can return 0 before the end of the input. Only recv(2) can tell the two apart.
        guard count > 0 else { return count < 0 && self.handleSpliceReadError(errno) }
        // A short read may mean that the pipe is full, so the socket still counts as readable.
        self.input.isReadPending = false
        self.input.splicedBytes = Int32(clamping: Int(self.input.splicedBytes) + count)
        self.input.recordRead(byteCount: count)
        self.limitReceiveBuffer(after: count)
        target.limitSendBuffer(before: count)
        target.send(count, from: pipe)
        self.delegate?.spliced(byteCount: count)
        if self.socket >= 0 { self.delegate?.readCompleted() }
        return true
    }

    /// Whether this is a TCP socket without an error and without urgent data, which splice(2) cannot skip.
    private var supportsSplice: Bool { !self.input.shortReadMayLeaveData }

    /// Returns false if the read has to be repeated with recv(2).
    private func handleSpliceReadError(_ code: CInt) -> Bool {
        if SplicePipe.isUnavailable(code) {
            self.loop.splicePipe.close()
            return false
        }
        if code == EAGAIN { self.input.isReadable = false } else if code != EINTR { self.fail(code, "recv") }
        return true
    }

    /// Sends or queues the `count` bytes in the pipe, and leaves it empty in every case.
    private func send(_ count: Int, from pipe: SplicePipe) {
        let sent: Int = self.checkPermit() ? pipe.send(count, to: self.socket) : 0
        guard sent < count else { return }
        let code: CInt = errno
        guard let rest = pipe.take(count - max(0, sent)) else {
            self.failure = self.failure ?? IOError(errnoCode: EIO, reason: "read")
            return self.reset()
        }
        if sent < 0, code != EAGAIN, code != EINTR, !SplicePipe.isUnavailable(code) {
            self.handleWriteError(code, "send")
        } else if sent > 0, StreamSocket.isDisconnected(self.socket) {
            // Unlike send(2), a partial splice(2) may clear the socket's error, after which a reset would read as EOF.
            let presumed: CInt = self.input.isEOFPending ? EPIPE : ECONNRESET
            self.handleWriteError(StreamSocket.takeError(self.socket) ?? presumed, "send")
        } else {
            self.sendNow(rest)
        }
    }
}
