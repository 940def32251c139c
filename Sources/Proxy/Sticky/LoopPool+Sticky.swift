import Backends
import Balancing

/// Picks of backends for sticky sessions.
extension LoopPool {
    /// Counts a request as in flight at its session's backend; none where that cannot have it, and full where the pool is.
    func acquire(session backend: LoopBackend, tried: TriedBackends, now: UInt64) -> BackendPick {
        guard let place = backend.place else { return .none }
        guard self.acquireSlot() else { return .full }
        let isTaken = self.present.table.acquire(session: place, tried: tried.indices)
        return self.lease(isTaken ? .backend(place) : .none, now: now)
    }

    /// Picks a substitute for a backend that a session cannot have, the same on every node.
    func acquire(substituteKey key: UInt64, tried: TriedBackends, now: UInt64) -> BackendPick {
        guard self.acquireSlot() else { return .full }
        let nameHashes = self.roster.sticky?.nameHashes ?? []
        return self.lease(self.present.table.acquire(key: key, nameHashes: nameHashes, tried: tried.indices), now: now)
    }

    func whyNotSession(_ backend: LoopBackend, tried: TriedBackends) -> StickySession.Result {
        let snapshot = self.present
        if tried.contains(backend) { return .failed }
        guard let place = backend.place else { return .removed }
        if snapshot.isUsable[place] || snapshot.keepsConnections[place] { return .full }
        return snapshot.isDrained[place] ? .drained : .down
    }
}
