/// Picks for sticky sessions.
extension PickTable {
    /// Whether a backend accepts new work, as opposed to only its existing sessions.
    package func acceptsNewRequests(_ index: Int) -> Bool { slots[index].limit > 0 }

    /// Acquires a sticky session's backend, unless it was already tried or is unavailable.
    ///
    /// A backend that accepts no new work may still serve its sessions, up to `max_connections`. On success the caller
    /// must call ``release(_:)`` once.
    package func acquire(session index: Int, tried: TriedIndices = TriedIndices()) -> Bool {
        guard slots.indices.contains(index), !tried.contains(index) else { return false }
        if slots[index].limit > 0 { return tryAcquire(index, tried: tried) }
        guard sessionLimits.indices.contains(index), sessionLimits[index] > 0 else { return false }
        return slots[index].tryAcquire(limit: min(sessionLimits[index], targetsReader?.limit(index) ?? .max))
    }

    /// Picks a backend by weighted rendezvous hashing in O(count), regardless of the pool's algorithm.
    ///
    /// Nodes that agree on the usable backends pick the same one (Thaler and Ravishankar, 1998). `nameHashes` has the
    /// hash of each backend's name.
    package func acquire(key: UInt64, nameHashes: [UInt64], tried: TriedIndices = TriedIndices()) -> PickResult {
        let pick = acquireByRendezvous(key: RendezvousTable.Key(key), names: nameHashes, tried: tried) { $0 }
        guard pick == .none, let standbyTable else { return pick }
        return standbyTable.acquire(key: key, nameHashes: nameHashes, tried: tried)
    }
}
