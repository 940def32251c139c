/// Backend selection for sticky sessions.
extension BackendSelectionTable {
    /// Whether a backend accepts new requests, as opposed to only those of its existing sticky sessions.
    package func acceptsNewRequests(_ backendIndex: Int) -> Bool {
        backendLoadsAndWeights[backendIndex].maxInFlight > 0
    }

    /// Acquires a sticky session's backend, unless it was already tried or is unavailable.
    ///
    /// A backend that accepts no new work may still serve its sessions, up to `max_connections`. On success the caller
    /// must call ``release(backendAt:)`` once.
    package func acquire(stickyBackend index: Int, tried: TriedBackendIndices = TriedBackendIndices()) -> Bool {
        guard backendLoadsAndWeights.indices.contains(index), !tried.contains(index) else { return false }
        if backendLoadsAndWeights[index].maxInFlight > 0 { return tryAcquire(backendAt: index, tried: tried) }
        let limit: Int32 = sessionLimit(ofBackend: index)
        return limit > 0 && backendLoadsAndWeights[index].tryAcquire(maxInFlight: limit)
    }

    /// Whether a backend serves its sticky sessions, even if it is full now.
    package func servesSessions(_ index: Int) -> Bool {
        acceptsNewRequests(index)
            || stickyOnlyInFlightLimits.indices.contains(index) && stickyOnlyInFlightLimits[index] > 0
    }

    /// Whether ``acquire(stickyBackend:tried:)`` would succeed now.
    package func hasRoomForSession(_ index: Int) -> Bool {
        inFlightCount(ofBackend: index) < Int(sessionLimit(ofBackend: index))
    }

    private func sessionLimit(ofBackend index: Int) -> Int32 {
        if acceptsNewRequests(index) { return inFlightLimit(ofBackend: index) }
        guard servesSessions(index) else { return 0 }
        return min(stickyOnlyInFlightLimits[index], targetSharesView?.inFlightLimit(ofBackend: index) ?? .max)
    }

    /// Returns the active backend that ``acquire(hashKey:backendNameHashes:tried:)`` would pick if none were full.
    package func backend(forHashKey key: UInt64, nameHashes: [UInt64], where isEligible: (Int) -> Bool = { _ in true })
        -> Int?
    {
        rendezvousWinner(
            key: RendezvousTable.HashedRequestKey(key),
            nameHashes: nameHashes,
            backendIndexAtPosition: { $0 },
            where: { acceptsNewRequests($0) && isEligible($0) }
        )
    }

    /// Picks a backend by weighted rendezvous hashing in O(count), regardless of the pool's algorithm.
    ///
    /// Nodes that agree on the usable backends pick the same one (Thaler and Ravishankar, 1998). `nameHashes` has the
    /// hash of each backend's name.
    package func acquire(
        hashKey key: UInt64,
        backendNameHashes nameHashes: [UInt64],
        tried: TriedBackendIndices = TriedBackendIndices()
    )
        -> BalancingAlgorithmResult
    {
        let pick = acquireByRendezvous(key: RendezvousTable.HashedRequestKey(key), nameHashes: nameHashes, tried: tried)
        {
            $0
        }
        guard pick == .none, let standbyTable else { return pick }
        return standbyTable.acquire(hashKey: key, backendNameHashes: nameHashes, tried: tried)
    }
}
