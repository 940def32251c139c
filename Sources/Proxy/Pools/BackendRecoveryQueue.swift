import Backends
import EventLoops

/// One event loop's requests that wait for a backend to recover, such as while the only backend restarts.
///
/// The oldest request tries to connect every 100 ms. If the connection survives until the next tick, all requests
/// proceed. An unreachable backend therefore gets few connection attempts, however many requests wait. Confined to its
/// event loop.
final class BackendRecoveryQueue: TimedObject {
    /// Nanoseconds between two attempts to connect.
    private static let retryInterval: UInt64 = 100_000_000

    private unowned(unsafe) let pool: LoopPool
    private let waiters = PoolWaitQueue()
    private var count = 0
    /// Whether the pool's last connection attempt succeeded.
    var isReachable = false

    init(of pool: LoopPool) { self.pool = pool }

    /// The request that has waited the longest.
    var first: (any PoolWaiter)? { self.waiters.first }

    func insert(_ client: any PoolWaiter) {
        self.waiters.insert(client)
        self.count += 1
        if self.count == 1 { self.setTimer() }
    }

    func remove(_ client: any PoolWaiter) {
        guard self.waiters.remove(client) else { return }
        self.count -= 1
        self.pool.shared.outage.removeWaiter()
        // The timer wheel does not retain its entries, so remove this one before it can be deallocated.
        if self.count == 0 { self.pool.worker.timers.remove(self) }
    }

    override func deadlineReached(now: UInt64) {
        // Bound the loop: a request that finds no backend returns to the head of the queue.
        for _ in 0..<(self.isReachable ? self.count : 1) { self.retryOldestRequest() }
        if self.count > 0 { self.setTimer() }
    }

    /// Retries backend selection for the oldest waiting request.
    func retryOldestRequest() { _ = self.first?.retryPick() }

    private func setTimer() {
        let worker = self.pool.worker
        worker.timers.setDeadline(self, now: worker.now, after: Self.retryInterval)
    }
}

extension LoopPool {
    /// Queues a request until a backend recovers.
    ///
    /// Returns false if the queue is full or the outage is too long for a restart.
    func awaitRecovery(_ client: any PoolWaiter, hasWaited: Bool, now: UInt64) -> Bool {
        let outage = self.shared.outage
        outage.begin(now: now)
        guard hasWaited || outage.isRecent(now: now),
            outage.addWaiter(limit: self.settings.queueLimit - self.shared.queuedRequestCount)
        else { return false }
        let queue = self.recoveryQueue ?? BackendRecoveryQueue(of: self)
        self.recoveryQueue = queue
        queue.insert(client)
        return true
    }

    /// Ends the outage after a successful connection.
    func markReachable() {
        self.shared.outage.end()
        self.recoveryQueue?.isReachable = true
    }
}
