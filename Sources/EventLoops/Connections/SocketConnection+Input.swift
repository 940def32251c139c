import Glibc
import NIOCore

/// The input of a socket: read when the user has requested bytes, and in small portions, so that other connections need not wait
/// long.
extension SocketConnection {
    /// The most reads in one turn of the event loop, so that one fast connection does not delay the others.
    private static let readsPerTurn = 4

    struct InputState {
        /// Whether there may be more to read, be it only the end of the input.
        var isReadable = false
        /// Whether the kernel has reported that the end follows the bytes that have arrived.
        var isEndNear = false
        /// Whether a read may return fewer bytes than have arrived: it stops at urgent bytes, before an error, and on a Unix
        /// socket at a passed descriptor.
        var mayReadLess = false
        /// Whether the user has requested bytes.
        var isAwaited = false
        /// Whether bytes are being delivered to the user.
        var isDelivering = false
        /// Whether the other end has finished sending.
        var isOver = false
        /// Whether the kernel may be late to acknowledge the first bytes, as it is after ``StreamSocket/connect(to:)``.
        var delaysAcknowledgement = false

        /// Takes in events from the kernel.
        mutating func note(_ events: SocketEvents) {
            if !events.isDisjoint(with: [.readable, .finished, .over, .failed]) { self.isReadable = true }
            if !events.isDisjoint(with: [.urgent, .failed]) { self.mayReadLess = true }
            if events.contains(.finished) { self.isEndNear = true }
        }
    }

    /// Reads and delivers bytes as long as there are some and the user requests them.
    func readOn() {
        var reads = 0
        while self.input.isReadable, self.input.isAwaited, !self.input.isOver, self.socket >= 0 {
            guard reads < Self.readsPerTurn else {
                self.loop.continueNextTurn(self)
                return
            }
            reads += 1
            self.input.isDelivering = true
            self.readOnce()
            self.input.isDelivering = false
        }
    }

    private func readOnce() {
        switch self.loop.input.receive(from: self.socket) {
        case .bytes(let bytes):
            self.input.isAwaited = false
            // A read that does not fill the buffer has returned all bytes that had arrived (epoll(7)).
            let isAll = bytes.readableBytes < InputBuffers.size && !self.input.mayReadLess
            if isAll { self.input.isReadable = false }
            if self.input.delaysAcknowledgement, !self.input.isEndNear {
                // A backend that writes head and body apart, with Nagle's algorithm on, would wait 40 ms in between.
                self.input.delaysAcknowledgement = false
                StreamSocket.delayAcknowledgements(of: self.socket, false)
            }
            self.user?.received(bytes)
            if isAll, self.input.isEndNear { self.inputEnded() }
        case .end:
            self.input.isAwaited = false
            self.inputEnded()
        case .failure(EAGAIN):
            self.input.isReadable = false
            return
        case .failure(EINTR):
            return
        case .failure(let code):
            self.fail(code, "recv")
        }
        if self.socket >= 0 { self.user?.readEnded() }
    }

    private func inputEnded() {
        guard !self.input.isOver, self.socket >= 0 else { return }
        self.input.isOver = true
        self.input.isReadable = false
        // After an error the input is incomplete, so its end is not reported as such.
        if self.failure == nil { self.user?.inputEnded() }
        if self.output.isOver { self.close() }
    }
}
