import Backends
import Balancing

/// Backend selection for sticky sessions.
extension LoopPool {
    /// Leases the session's backend.
    ///
    /// Returns `none` if it is unavailable, or `full` if the pool is at its limit.
    func acquire(session backend: LoopBackend, tried: TriedBackends, now: UInt64) -> BackendPick {
        guard let index = backend.index else { return .none }
        guard self.acquireConnectionSlot() else { return .full }
        let isTaken = self.currentSnapshot.table.acquire(session: index, tried: tried.indices)
        return self.lease(isTaken ? .backend(index) : .none, now: now)
    }

    /// Picks a substitute for an unavailable sticky backend, with the same result on every node.
    func acquire(substituteKey key: UInt64, tried: TriedBackends, now: UInt64) -> BackendPick {
        guard self.acquireConnectionSlot() else { return .full }
        let nameHashes = self.backendList.stickyTable?.backendNameHashes ?? []
        return self.lease(
            self.currentSnapshot.table.acquire(key: key, nameHashes: nameHashes, tried: tried.indices),
            now: now
        )
    }

    func stickyMissReason(_ backend: LoopBackend, tried: TriedBackends) -> StickySession.Result {
        let snapshot = self.currentSnapshot
        if tried.contains(backend) { return .failed }
        guard let index = backend.index else { return .removed }
        if snapshot.isUsable[index] || snapshot.keepsIdleConnections[index] { return .full }
        return snapshot.isDrained[index] ? .drained : .down
    }
}
