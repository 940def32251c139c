import Balancing

/// A request or TCP stream that can wait in a pool's queue.
protocol PoolWaiter: AnyObject {
    var triedBackends: TriedBackends { get }
    /// The backend that has the waiter's sticky session or pinned connection, if any.
    var preferredBackend: PerLoopBackendState? { get }
    /// The session with which the waiter may wait for one backend alone.
    var stickySession: SessionAffinity? { get }
    /// The arrival time in monotonic nanoseconds.
    var arrivalTime: UInt64 { get }
    /// The waiter's priority, which must not change while it is queued.
    var priority: QueuePriority { get }

    // Whether the request or TCP stream is in the pool's wait queue.
    var isQueued: Bool { get set }
    var nextWaiter: (any PoolWaiter)? { get set }
    var previousWaiter: (any PoolWaiter)? { get set }

    /// Tries to pick a backend again, and returns false to keep waiting.
    func retryBackendPick() -> Bool

    /// Removes the waiter from the queue and rejects it, because the pool is full and the queue exceeds `queue.limit`.
    func rejectAsQueueFull()
    /// Moves the waiter to the pool's replacement after a reload.
    func move(to replacementPool: PerLoopPoolState)
}
