import Backends
import NIOCore

/// Waits in a pool's queue until this node is granted a larger share of a cluster-wide connection limit.
///
/// UDP sessions, mirrored requests and attempts after `per_try_timeout` use it. They may wait for that share, but give
/// up if the limit itself is reached.
final class QuotaWaiter: PoolWaiter {
    let triedBackends: TriedBackends
    let arrivalTime: UInt64
    var preferredBackend: PerLoopBackendState? { nil }
    var isQueued: Bool = false
    var nextWaiter: (any PoolWaiter)?
    unowned(unsafe) var previousWaiter: (any PoolWaiter)?
    private let pool: PerLoopPoolState
    private let tryAcquireBackend: () -> Bool
    private let onFailure: () -> Void
    /// Called with the new pool if a reload replaces the one in whose queue this object waits.
    ///
    /// If nil, such a reload makes the wait fail.
    var onReload: ((PerLoopPoolState) -> Void)?

    /// Queues a wait for a share of a cluster-wide connection limit; nil if a reload replaced the pool or its queue is full.
    ///
    /// `tryAcquireBackend` is called until it returns true. `onFailure` is called if the limit is reached or a reload
    /// ends the wait. Neither runs before this returns.
    init?(
        in pool: PerLoopPoolState,
        tried: TriedBackends,
        now: UInt64,
        tryAcquireBackend: @escaping () -> Bool,
        onFailure: @escaping () -> Void = {}
    ) {
        (self.pool, self.triedBackends, self.arrivalTime) = (pool, tried, now)
        (self.tryAcquireBackend, self.onFailure) = (tryAcquireBackend, onFailure)
        guard !pool.isReplacedByReload, pool.enqueue(self) else { return nil }
        // Dispatch the queue once more: this node's share of the cluster-wide connection limit may have grown just
        // before this waiter was queued.
        pool.worker.eventLoop.execute { pool.dispatchQueuedRequests() }
    }

    func retryBackendPick() -> Bool {
        guard self.tryAcquireBackend() else { return false }
        self.cancel()
        return true
    }

    func cancel() { self.pool.dequeue(self) }

    func rejectAsQueueFull() {
        self.cancel()
        self.onFailure()
    }

    func move(to replacementPool: PerLoopPoolState) {
        self.cancel()
        if let onReload { onReload(replacementPool) } else { self.onFailure() }
    }
}
