import Balancing

/// Waits in a pool's queue until this node is granted a larger share of a cluster-wide connection limit.
///
/// UDP sessions, mirrored requests and attempts after `per_try_timeout` use it. They may wait for that share, but give
/// up if the limit itself is reached.
final class QuotaWaiter: PoolWaiter {
    let triedBackends: TriedBackends
    let arrivalTime: UInt64
    let priority: QueuePriority
    private(set) var preferredBackend: PerLoopBackendState?
    var stickySession: SessionAffinity? { nil }
    var isQueued: Bool = false
    var nextWaiter: (any PoolWaiter)?
    unowned(unsafe) var previousWaiter: (any PoolWaiter)?
    private var pool: PerLoopPoolState
    private let tryAcquireBackend: () -> Bool
    private let onFailure: () -> Void

    /// Queues a wait in the current pool; nil if the pool was removed or its queue is full.
    ///
    /// `tryAcquireBackend` is called until it returns true. `onFailure` is called if the limit is reached or the pool is
    /// removed. Neither runs before this returns.
    init?(
        in pool: PerLoopPoolState,
        tried: TriedBackends,
        preferred: PerLoopBackendState? = nil,
        priority: QueuePriority = .normal,
        now: UInt64,
        tryAcquireBackend: @escaping () -> Bool,
        onFailure: @escaping () -> Void = {}
    ) {
        (self.pool, self.triedBackends, self.priority, self.arrivalTime) = (pool.current, tried, priority, now)
        (self.tryAcquireBackend, self.onFailure) = (tryAcquireBackend, onFailure)
        self.preferredBackend = preferred
        guard self.pool.admission.enqueueForQuota(self) else { return nil }
    }

    func retryBackendPick() -> Bool {
        guard self.tryAcquireBackend() else { return false }
        self.cancel()
        return true
    }

    func cancel() { self.pool.admission.dequeue(self) }

    func rejectAsQueueFull() {
        self.cancel()
        self.onFailure()
    }

    func move(to replacementPool: PerLoopPoolState) {
        self.cancel()
        self.pool = replacementPool
        self.preferredBackend = self.preferredBackend.flatMap(replacementPool.index(of:)).map {
            replacementPool.backends[$0]
        }
        if !replacementPool.admission.enqueueForQuota(self) { self.onFailure() }
    }
}
