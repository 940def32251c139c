import Base

/// Picks by the hash of a key.
///
/// The choice depends only on the key, the backends, and which backends are usable, tried or full. So nodes that agree on health
/// send a key to the same backend, and when a backend is missing, only its own keys move.
extension PickTable {
    /// Consistent hashing: the key's owner, or the next best backend if that cannot take the request.
    func acquireByRendezvous(key: UInt64, tried: TriedIndices) -> PickResult {
        guard case .rendezvous(let table) = hashTables.mapping else { return failureResult(tried: tried) }
        let hash = HashMixer.mix(key)
        guard let owner = table.owner(of: RendezvousTable.Key(hash)) else { return failureResult(tried: tried) }
        let index = Int(hashTables.configuredIndices[owner])
        return tryAcquire(index, tried: tried) ? .backend(index) : acquireByRendezvous(hash: hash, tried: tried)
    }

    /// Picks the backend at the hash key's table entry, for `ip_hash` and Maglev, rehashing while that backend is
    /// unavailable.
    func acquireByTableLookup(key: UInt64, tried: TriedIndices) -> PickResult {
        guard !hashTables.configuredIndices.isEmpty else { return failureResult(tried: tried) }
        var hash = HashMixer.mix(key)
        for _ in 0..<Self.maxRehashAttempts {
            let index = Int(hashTables.configuredIndices[backendPosition(of: hash)])
            if tryAcquire(index, tried: tried) { return .backend(index) }
            hash = HashMixer.mix(hash)
        }
        return acquireByRendezvous(hash: hash, tried: tried)
    }

    /// The maximum number of rehashes before falling back to a scan of all backends, which is rare unless most are
    /// unavailable.
    private static var maxRehashAttempts: Int { 32 }

    private func backendPosition(of hash: UInt64) -> Int {
        switch hashTables.mapping {
        case .alias(let table): table.draw(hash)
        case .maglev(let table): table.backendPosition(of: hash)
        case .rendezvous, .empty: 0
        }
    }

    /// Rendezvous hashing over all backends with a weight that can take the request.
    private func acquireByRendezvous(hash: UInt64, tried: TriedIndices) -> PickResult {
        acquireByRendezvous(key: RendezvousTable.Key(hash), names: hashTables.nameHashes, tried: tried) {
            Int(hashTables.configuredIndices[$0])
        }
    }

    /// Rendezvous hashing over all backends that can take the request; `index` returns the backend for a position in `names`.
    func acquireByRendezvous(key: RendezvousTable.Key, names: [UInt64], tried: TriedIndices, index: (Int) -> Int)
        -> PickResult
    {
        while true {
            var best: Int?
            var bestScore = Float.infinity
            for (place, name) in names.enumerated() {
                let index = index(place)
                guard slots.indices.contains(index), !tried.contains(index) else { continue }
                let slot = slots[index]
                guard slot.inFlight < Int(inFlightLimit(index)) else { continue }
                let score = RendezvousTable.score(key.combinedHash(name), reciprocalWeight: reciprocalWeights[index])
                if score < bestScore { (best, bestScore) = (index, score) }
            }
            guard let best else { return failureResult(tried: tried) }
            if slots[best].tryAcquire(limit: inFlightLimit(best)) { return .backend(best) }
        }
    }
}
