import ClientLimits
import NIOCore

/// The short wait of a connection or request that exceeds its `client_limit`.
///
/// A client that closes a connection and opens the next can be faster than the event loop that serves the first. Freeing
/// the slot at the client's FIN would not help, and would let half-closed connections exceed the limit.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class ClientSlotWait: @unchecked Sendable {
    /// The timeout for an HTTP request, whose predecessor needs only its event loop to end.
    static let requestTimeout: TimeAmount = .milliseconds(100)
    /// The timeout for a TCP connection, whose predecessor also needs its backend to close.
    static let connectionTimeout: TimeAmount = .milliseconds(250)

    /// Receives the slot, or nil at the timeout; it must be set before the event loop runs other work.
    var completion: ((ClientConnectionSlot?) -> Void)?
    private let queue: ClientSlotQueue
    private var waiter: ClientSlotQueue.Waiter?
    private var timer: Scheduled<Void>?

    /// Starts waiting; nil if the queue is full.
    init?(in queue: ClientSlotQueue, for timeout: TimeAmount, on eventLoop: any EventLoop) {
        self.queue = queue
        self.waiter = queue.join { slot in eventLoop.execute { self.finish(with: slot) } }
        guard self.waiter != nil else { return nil }
        self.timer = eventLoop.scheduleTask(in: timeout) {
            if self.leaveQueue() { self.finish(with: nil) }
        }
    }

    /// Ends the wait without calling ``completion``.
    func cancel() {
        self.completion = nil
        if self.leaveQueue() { self.finish(with: nil) }
    }

    /// Returns false if the wait has ended, or if a slot is on its way from another thread.
    private func leaveQueue() -> Bool { self.waiter.take().map(self.queue.leave) ?? false }

    private func finish(with slot: ClientConnectionSlot?) {
        self.waiter = nil
        self.timer.take()?.cancel()
        if let completion = self.completion.take() { completion(slot) } else { slot?.release() }
    }
}
