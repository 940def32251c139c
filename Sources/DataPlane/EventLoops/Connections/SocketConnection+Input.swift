import Glibc
import NIOCore

/// Socket reads, which happen on demand and in bounded batches so that other connections are not starved.
extension SocketConnection {
    /// The maximum number of reads per event loop iteration, so that one fast connection does not delay others.
    private static let maxReadsPerIteration = 4

    /// The size in bytes from which a read indicates a bulk transfer, and below which no read is limited.
    static let minBulkReadBytes: Int = 16_384

    struct InputState {
        /// Whether data or EOF may be available to read.
        var isReadable = false
        /// Whether the kernel has reported that EOF follows the received bytes.
        var isEOFPending = false
        /// Whether the socket may still hold data after a read that did not fill the buffer.
        ///
        /// The kernel stops a read early at TCP urgent data, before an error, or at a descriptor passed over a Unix
        /// socket.
        var shortReadMayLeaveData = false
        /// Whether the delegate has requested a read.
        var isReadPending = false
        /// Whether bytes are being delivered to the delegate.
        var isDeliveringToDelegate = false
        /// Whether the peer has finished sending.
        var isClosed = false
        /// Whether the kernel may delay the ACK of the first bytes received, as it does when a request is sent right
        /// after the TCP handshake.
        var delaysAcknowledgement = false
        var bufferCap: SocketBufferCap = SocketBufferCap()
        /// The bytes that were spliced since the last copied read.
        var splicedBytes: Int32 = 0
        /// One bit for each of the last two reads, which is set if the read was large.
        private var recentBulkReads: UInt8 = 0

        /// Whether a bulk transfer is in progress; one small read, such as the end of a burst, does not end it.
        var isBulk: Bool { self.recentBulkReads != 0 }

        /// Whether a large message or frame was just spliced, which makes it likely that the next one is large too.
        var followsLongSplice: Bool { self.splicedBytes >= 65_536 }

        mutating func recordRead(byteCount: Int) {
            let isLarge: Bool = byteCount >= SocketConnection.minBulkReadBytes
            self.recentBulkReads = (self.recentBulkReads & 1) << 1 | (isLarge ? 1 : 0)
        }

        /// Updates the state from epoll events.
        mutating func apply(_ events: SocketEvents) {
            if !events.isDisjoint(with: [.readable, .readClosed, .hangup, .socketError]) { self.isReadable = true }
            if !events.isDisjoint(with: [.urgent, .socketError]) { self.shortReadMayLeaveData = true }
            if events.contains(.readClosed) { self.isEOFPending = true }
        }
    }

    /// Reads and delivers bytes while they are available and requested.
    func readAvailable() {
        var reads = 0
        while self.input.isReadable, self.input.isReadPending, !self.input.isClosed, self.socket >= 0 {
            guard reads < Self.maxReadsPerIteration else {
                self.loop.resumeNextIteration(self)
                return
            }
            reads += 1
            self.input.isDeliveringToDelegate = true
            self.readOnce()
            self.input.isDeliveringToDelegate = false
        }
    }

    private func readOnce() {
        var limit: Int = SocketReceiveBuffers.maxReadBytes
        if self.input.isBulk, let target = self.delegate?.forwardTarget {
            // Even a full socket is offered more, because the kernel enlarges only a send buffer that has overflowed.
            limit = max(Self.minBulkReadBytes, target.connection.reserveRoom(upTo: limit))
            if self.splice(upTo: limit, to: target) { return }
            // Copy little more than the next frame's header.
            if self.input.followsLongSplice { limit = Self.minBulkReadBytes }
        }
        switch self.loop.inputBuffers.receive(upTo: limit, from: self.socket) {
        case .bytes(let bytes):
            self.input.isReadPending = false
            self.input.splicedBytes = 0
            self.input.recordRead(byteCount: bytes.readableBytes)
            self.limitReceiveBuffer(after: bytes.readableBytes)
            // A read that does not fill the buffer has returned all bytes that had arrived (epoll(7)).
            let isSocketDrained = bytes.readableBytes < limit && !self.input.shortReadMayLeaveData
            if isSocketDrained { self.input.isReadable = false }
            if self.input.delaysAcknowledgement, !self.input.isEOFPending {
                // Stop delaying ACKs, or a backend that writes head and body separately with Nagle's algorithm would
                // stall for 40 ms.
                self.input.delaysAcknowledgement = false
                StreamSocket.setDelayedACKs(on: self.socket, false)
            }
            self.delegate?.received(bytes)
            if isSocketDrained, self.input.isEOFPending { self.inputEnded() }
        case .end:
            self.input.isReadPending = false
            self.inputEnded()
        case .failure(EAGAIN):
            self.input.isReadable = false
            return
        case .failure(EINTR):
            return
        case .failure(let code):
            self.fail(code, "recv")
        }
        if self.socket >= 0 { self.delegate?.readCompleted() }
    }

    private func inputEnded() {
        guard !self.input.isClosed, self.socket >= 0 else { return }
        self.input.isClosed = true
        self.input.isReadable = false
        // After a socket error the input is truncated, so do not report a clean EOF.
        if self.failure == nil { self.delegate?.inputEnded() }
        if self.output.isClosed { self.close() }
    }
}
