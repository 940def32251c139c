/// A request or a stream that asks a pool for a backend, and may have to wait for one with room.
protocol PoolClient: AnyObject {
    var tried: TriedBackends { get }
    /// When it came, in nanoseconds of the monotonic clock: who waits the longest is served first.
    var cameAt: UInt64 { get }

    // Links of the pool's queue.
    var isWaiting: Bool { get set }
    var waitingAfter: (any PoolClient)? { get set }
    var waitingBefore: (any PoolClient)? { get set }

    /// Looks for a backend while it waits; false when there is none yet.
    func retryPick() -> Bool

    /// A reload has put another pool in the place of the one it waits for, or none.
    func move(to successor: LoopPool?)
}

/// The links of a client in a pool's queue.
struct QueueLinks {
    var isWaiting = false
    var after: (any PoolClient)?
    unowned(unsafe) var before: (any PoolClient)?
}
