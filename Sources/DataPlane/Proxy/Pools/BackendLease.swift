import Backends

/// A slot at a backend, which counts one request as in flight for as long as the value exists.
///
/// HTTP requests, TCP streams, UDP sessions and mirrored requests all hold one. It is noncopyable, so it is released
/// exactly once. A queued request may then take the slot immediately, on the same event loop.
struct BackendLease: ~Copyable {
    private(set) var pool: PerLoopPoolState
    private(set) var backend: PerLoopBackendState
    /// When the backend was selected and the request began to count as in flight, in monotonic nanoseconds.
    let acquiredAt: UInt64

    /// Creates a lease for a request that the pool has already counted as in flight.
    init(_ backend: PerLoopBackendState, of pool: PerLoopPoolState, now: UInt64) {
        self.pool = pool
        self.backend = backend
        self.acquiredAt = now
    }

    deinit { self.pool.admission.leaseEnded(at: self.backend, acquiredAt: self.acquiredAt) }

    /// Transfers this in-flight request to the pool and backend objects that replace the current ones after a reload.
    mutating func move(to replacementPool: PerLoopPoolState, backend: PerLoopBackendState) {
        self.pool.admission.leaseMoved(from: self.backend, to: backend, of: replacementPool)
        self.pool = replacementPool
        self.backend = backend
    }
}
