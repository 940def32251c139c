import Backends

/// A slot at a backend: as long as this value exists, one piece of work counts as in flight there.
///
/// Requests, streams, sessions of UDP and mirrored requests all hold one. It cannot be copied, so it ends exactly once: when its
/// last holder lets go of it. Then a request that waits may have the slot, at once and on the same event loop.
struct Lease: ~Copyable {
    /// The pool that the work counts in.
    private(set) var pool: LoopPool
    private(set) var backend: LoopBackend
    /// When it began, in nanoseconds of the monotonic clock.
    let began: UInt64

    /// Takes over what the pool's table has counted already.
    init(_ backend: LoopBackend, of pool: LoopPool, now: UInt64) {
        self.pool = pool
        self.backend = backend
        self.began = now
        pool.shared.activity.wake()
    }

    deinit { self.pool.leaseEnded(at: self.backend, began: self.began) }

    /// Moves to the pool that a reload has put in the place of this one, where the same backend has another object.
    mutating func move(to successor: LoopPool, _ backend: LoopBackend) {
        successor.takeOver(from: self.pool)
        self.pool = successor
        self.backend = backend
    }
}

/// Requests of a pool that has a `max_connections` of its own: each takes a slot in that limit besides its backend's.
extension LoopPool {
    /// Moves one request from the limit of the pool before a reload to this one's; either pool may have none.
    fileprivate func takeOver(from old: LoopPool) {
        guard self.shared.slots !== old.shared.slots else { return }
        old.shared.slots?.release()
        self.shared.slots?.acquireAnyway()
    }
}
