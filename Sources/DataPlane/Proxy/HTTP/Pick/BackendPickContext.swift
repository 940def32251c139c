import Backends
import Balancing

/// The state that selects the backend for a request's next attempt.
struct BackendPickContext {
    var hashKey: UInt64 = 0
    /// The request's sticky session; nil in pools without sticky cookies.
    var stickySession: SessionAffinity?
    var triedBackends = TriedBackends()

    /// Selects a backend, preferring that of the request's sticky session.
    ///
    /// Without one, it prefers an available backend to which NTLM or similar authentication has pinned the client.
    func acquireBackend(from pool: PerLoopPoolState, for client: ClientConnection, now: UInt64) -> BackendPickResult {
        if pool.mayHavePerClientOrHostConnections, self.stickySession?.stickyBackend == nil,
            let home = client.pinnedConnections?.pinnedBackend(in: pool)
        {
            switch pool.acquireStickyBackend(home, tried: self.triedBackends, now: now) {
            case .backend(let lease): return .backend(lease)
            case .awaitingGrant: return .awaitingGrant
            default: break
            }
        }
        guard let session = self.stickySession else {
            return pool.acquireBackend(hashKey: self.hashKey, tried: self.triedBackends, now: now)
        }
        return session.acquireBackend(from: pool, hashKey: self.hashKey, tried: self.triedBackends, now: now)
    }

    /// Selects the sticky session's backend if that backend is closed to new sessions.
    ///
    /// Other queued requests cannot use such a backend, so this request may bypass the pool's queue.
    func acquireStickyOnlyBackend(from pool: PerLoopPoolState, now: UInt64) -> BackendLease? {
        self.stickySession?.acquireStickyOnlyBackend(from: pool, tried: self.triedBackends, now: now)
    }

    /// Resets backend selection when a reload has replaced the request's pool with `replacementPool`.
    mutating func move(to replacementPool: PerLoopPoolState) {
        if replacementPool.backendList.stickyTable == nil {
            self.stickySession = nil
        } else {
            self.stickySession?.move(to: replacementPool)
        }
        self.triedBackends = TriedBackends()
    }
}
