import Backends
import EventLoops

/// One event loop's requests that wait for a backend to recover, such as while the only backend restarts.
///
/// The first request tries to connect every 100 ms. If the connection survives until the next tick, all requests
/// proceed. An unreachable backend therefore gets few connection attempts, however many requests wait. Confined to its
/// event loop.
final class RecoveryQueue: TimerWheelEntry {
    /// The nanoseconds between two attempts to connect to a backend while requests wait for one to recover.
    private static let retryInterval: UInt64 = 100_000_000

    private unowned(unsafe) let pool: PerLoopPoolState
    private let waiters = PoolWaitQueue()
    private var waiterCount = 0
    /// Whether the pool's last connection attempt succeeded.
    var didLastConnectSucceed = false

    init(of pool: PerLoopPoolState) { self.pool = pool }

    /// The oldest request of the highest priority.
    var firstWaiter: (any PoolWaiter)? { self.waiters.first }

    func insert(_ waiter: any PoolWaiter) {
        self.waiters.insert(waiter)
        self.waiterCount += 1
        if self.waiterCount == 1 { self.scheduleRetry() }
    }

    func remove(_ waiter: any PoolWaiter) {
        guard self.waiters.remove(waiter) else { return }
        self.waiterCount -= 1
        self.pool.shared.outageTracker.waiters.remove(waiter.priority)
        // The timer wheel does not retain its entries, so remove this one before it can be deallocated.
        if self.waiterCount == 0 { self.pool.worker.timers.remove(self) }
    }

    override func deadlineReached(now: UInt64) {
        // Evict the requests whose room has gone to higher priorities, on any event loop.
        while let last = self.waiters.last,
            self.pool.shared.outageTracker.waiters.count(atOrAbove: last.priority)
                > self.pool.settings.maxQueuedRequests
        {
            last.rejectAsQueueFull()
        }
        // Retry all waiting requests if the last connection attempt succeeded, otherwise only the first. Loop a fixed
        // number of times, since a request that finds no backend rejoins the queue.
        for _ in 0..<(self.didLastConnectSucceed ? self.waiterCount : 1) { self.retryFirstRequest() }
        if self.waiterCount > 0 { self.scheduleRetry() }
    }

    /// Retries backend selection for the first request whose client is still there.
    func retryFirstRequest() {
        // A connection with an unread body is not being read, so its close raises no event.
        let now: UInt64 = self.pool.worker.now
        while let request = self.firstWaiter as? QueuedRequest, request.hasClientDisconnected(now: now) {
            request.clientHalfClosed(now: now)
        }
        _ = self.firstWaiter?.retryBackendPick()
    }

    private func scheduleRetry() {
        let worker = self.pool.worker
        worker.timers.setDeadline(self, now: worker.now, after: Self.retryInterval)
    }
}
