import Backends
import Balancing

/// Backend selection for sticky sessions.
extension PerLoopPoolState {
    /// Counts a request as in flight at its sticky session's backend.
    ///
    /// Returns `none` if that backend is unavailable, or `full` if the pool is at its limit.
    func acquireStickyBackend(_ backend: PerLoopBackendState, tried: TriedBackends, now: UInt64) -> BackendPickResult {
        guard let index = backend.indexInPool else { return .none }
        guard self.inFlightCounter.requestSlots?.tryAcquire() ?? true else { return self.poolLimitResult() }
        let isTaken = self.snapshot.selectionTable.acquire(stickyBackend: index, tried: tried.indices)
        let mayWait: Bool =
            !isTaken && !tried.contains(backend) && self.snapshot.keepsIdleConnectionsByBackend[index]
            && self.snapshot.selectionTable.mayGetShare(ofBackend: index)
        return self.makeLease(isTaken ? .backend(index) : mayWait ? .awaitingShare : .none, now: now)
    }

    /// Picks a substitute for an unavailable sticky backend.
    ///
    /// Every cluster node picks the same one.
    func acquireFallbackBackend(hashKey: UInt64, tried: TriedBackends, now: UInt64) -> BackendPickResult {
        guard self.inFlightCounter.requestSlots?.tryAcquire() ?? true else { return self.poolLimitResult() }
        let nameHashes = self.backendList.stickyTable?.backendNameHashes ?? []
        return self.makeLease(
            self.snapshot.selectionTable.acquire(
                hashKey: hashKey,
                backendNameHashes: nameHashes,
                tried: tried.indices
            ),
            now: now
        )
    }

    func stickyMissReason(_ backend: PerLoopBackendState, tried: TriedBackends) -> StickySession.Result {
        let snapshot = self.snapshot
        if tried.contains(backend) { return .failed }
        guard let index = backend.indexInPool else { return .removed }
        if snapshot.isUsableByBackend[index] || snapshot.keepsIdleConnectionsByBackend[index] { return .full }
        return snapshot.isDrainingByBackend[index] ? .drained : .down
    }
}
