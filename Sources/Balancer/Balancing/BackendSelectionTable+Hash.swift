import Base

/// Picks by the hash of a key.
///
/// Without a ``ConsistentHashLoadBound``, the choice depends only on the key, the backends, and which backends are usable, tried
/// or full. So nodes that agree on health send a key to the same backend, and when a backend is missing, only its own
/// keys move.
extension BackendSelectionTable {
    /// The key of a request that has nothing to hash, and that therefore goes to the least loaded backend.
    package static var noHashKey: UInt64 { .max }

    /// Picks the first available backend in the hash key's preference order, or a later one if it exceeds `hash_balance_factor`.
    func acquireByHash(key: UInt64, random: inout FastRandomGenerator, tried: TriedBackendIndices)
        -> BalancingAlgorithmResult
    {
        let hash = HashMixer.mix(key)
        // The loop repeats if another event loop takes the chosen backend's last slot.
        while true {
            let hasKey = key != Self.noHashKey
            guard
                let first = hasKey
                    ? firstAvailableBackend(hash: hash, tried: tried)
                    : leastLoadedBackend(random: &random, tried: tried)
            else { return failureResult(tried: tried) }
            let overflow =
                hasKey && hashLoadBound != nil ? boundedLoadFallback(for: first, hash: hash, tried: tried) : nil
            guard tryAcquire(backendAt: overflow ?? first, tried: tried) else {
                if mayGetShare(ofBackend: overflow ?? first) { return .awaitingShare }
                continue
            }
            if overflow != nil { hashLoadBound?.countDivertedRequest() }
            return .backend(overflow ?? first)
        }
    }

    /// Picks by rendezvous hashing among all backends that can take the request; `index` maps a position in `names` to
    /// a backend index.
    func acquireByRendezvous(
        key: RendezvousTable.HashedRequestKey,
        nameHashes names: [UInt64],
        tried: TriedBackendIndices,
        backendIndexAtPosition index: (Int) -> Int
    )
        -> BalancingAlgorithmResult
    {
        while let best = rendezvousWinner(
            key: key,
            nameHashes: names,
            backendIndexAtPosition: index,
            where: { isAvailable($0, excluding: tried) }
        ) {
            if tryAcquire(backendAt: best, tried: tried) { return .backend(best) }
            if mayGetShare(ofBackend: best) { return .awaitingShare }
        }
        return failureResult(tried: tried)
    }

    // MARK: The order of a key's backends

    /// The maximum number of rehashes before falling back to a scan of all backends, which is rare unless most are
    /// unavailable.
    private static var maxRehashAttempts: Int { 32 }

    /// Whether a backend is usable, untried and not full.
    private func isAvailable(_ backendIndex: Int, excluding tried: TriedBackendIndices) -> Bool {
        let limit = inFlightLimit(ofBackend: backendIndex)
        return !tried.contains(backendIndex)
            && (limit == .max || backendLoadsAndWeights[backendIndex].inFlight < Int(limit)
                || acceptsNewRequests(backendIndex) && mayGetShare(ofBackend: backendIndex))
    }

    /// Returns the backend that the hash maps to or, if that one is unavailable, the next in the algorithm's order.
    func firstAvailableBackend(hash: UInt64, tried: TriedBackendIndices) -> Int? {
        guard !hashTables.configuredBackendIndices.isEmpty else { return nil }
        var hash = hash
        for _ in 0..<Self.maxRehashAttempts {
            guard let position = backendPosition(forHash: hash) else { return nil }
            let index = Int(hashTables.configuredBackendIndices[position])
            if isAvailable(index, excluding: tried) { return index }
            // Rehashing helps only table-based algorithms; rendezvous hashing already ranks all backends.
            if case .rendezvous = hashTables.mapping { break }
            hash = HashMixer.mix(hash)
        }
        return rendezvousWinner(hash: hash) { isAvailable($0, excluding: tried) }
    }

    private func backendPosition(forHash hash: UInt64) -> Int? {
        switch hashTables.mapping {
        case .alias(let table): table.drawIndex(randomBits: hash)
        case .maglev(let table): table.backendPosition(of: hash)
        case .rendezvous(let table): table.backendPosition(of: RendezvousTable.HashedRequestKey(hash))
        case .empty: nil
        }
    }

    private func rendezvousWinner(hash: UInt64, where isEligible: (Int) -> Bool) -> Int? {
        rendezvousWinner(
            key: RendezvousTable.HashedRequestKey(hash),
            nameHashes: hashTables.backendNameHashes,
            backendIndexAtPosition: { Int(hashTables.configuredBackendIndices[$0]) },
            where: isEligible
        )
    }

    /// Returns the eligible backend with the best rendezvous score.
    func rendezvousWinner(
        key: RendezvousTable.HashedRequestKey,
        nameHashes names: [UInt64],
        backendIndexAtPosition index: (Int) -> Int,
        where isEligible: (Int) -> Bool
    ) -> Int? {
        var best: Int?
        var bestScore = Float.infinity
        for (position, name) in names.enumerated() {
            let index = index(position)
            guard backendLoadsAndWeights.indices.contains(index), isEligible(index) else { continue }
            let score = RendezvousTable.score(
                hashBits: key.combinedHash(name),
                reciprocalWeight: reciprocalWeights[index]
            )
            if score < bestScore { (best, bestScore) = (index, score) }
        }
        return best
    }

    // MARK: Load

    /// A backend's in-flight count on this node plus the estimate for all peers.
    func clusterWideInFlightCount(ofBackend index: Int) -> Float {
        let local = Float(backendLoadsAndWeights[index].inFlight)
        guard let targetSharesView, targetSharesView.usesClusterWideLoad else { return local }
        return local + targetSharesView.peerInFlightCount(ofBackend: index)
    }

    /// Returns the backend that replaces `preferredBackend` because of the load bound, or nil if `preferredBackend` keeps the request.
    ///
    /// The replacement is the next in rendezvous order, so all nodes send a key's overflow to the same backends. If no
    /// available backend is below the bound, `preferredBackend` keeps the request: the bound never makes a request wait.
    ///
    /// In a burst for one hot key, all nodes would fill the same backend before any load report arrives. So a hot key
    /// must also satisfy the bound on this node's own counts, which are never stale.
    private func boundedLoadFallback(for preferredBackend: Int, hash: UInt64, tried: TriedBackendIndices) -> Int? {
        guard let hashLoadBound else { return nil }
        let isHot =
            targetSharesView?.usesClusterWideLoad == true
            && hashLoadBound.recordKeyAndDetectRepeat(hash, backendIndex: preferredBackend)
        guard clusterWideInFlightCount(ofBackend: preferredBackend) > ConsistentHashLoadBound.minAllowedExcessRequests
        else {
            return nil
        }
        // The in-flight totals start at 1 to include the request being balanced.
        var (clusterTotal, localTotal, totalWeight) = (Float(1), Float(1), Float(0))
        for index in backendLoadsAndWeights.indices where acceptsNewRequests(index) {
            clusterTotal += clusterWideInFlightCount(ofBackend: index)
            localTotal += Float(backendLoadsAndWeights[index].inFlight)
            totalWeight += 1 / reciprocalWeights[index]
        }
        func share(of total: Float, _ index: Int) -> Float { total / (totalWeight * reciprocalWeights[index]) }
        func isWithinLocalLoadBound(_ index: Int) -> Bool {
            let load = Float(backendLoadsAndWeights[index].inFlight)
            return !isHot
                || hashLoadBound.admitsHotKey(localInFlight: load, localFairShare: share(of: localTotal, index))
        }
        func isWithinLoadBound(_ index: Int) -> Bool {
            isWithinLocalLoadBound(index)
                && hashLoadBound.admitsRequest(
                    inFlight: clusterWideInFlightCount(ofBackend: index),
                    fairShare: share(of: clusterTotal, index)
                )
        }
        func next(where isEligible: (Int) -> Bool) -> Int? {
            rendezvousWinner(hash: hash) {
                $0 != preferredBackend && isAvailable($0, excluding: tried) && isEligible($0)
            }
        }
        if isWithinLoadBound(preferredBackend) { return nil }
        return next(where: isWithinLoadBound)
            ?? (isWithinLocalLoadBound(preferredBackend) ? nil : next(where: isWithinLocalLoadBound))
    }

    /// Returns the available backend with the least load for its weight, drawing by weight among equals.
    private func leastLoadedBackend(random: inout FastRandomGenerator, tried: TriedBackendIndices) -> Int? {
        var best: Int?
        var bestScore = (load: Float.infinity, draw: Float.infinity)
        for index in backendLoadsAndWeights.indices where isAvailable(index, excluding: tried) {
            // Round the load so that equally loaded backends tie and one is drawn at random. Otherwise tiny fractions
            // left over from old load reports would send all nodes to the same backend.
            let load = clusterWideInFlightCount(ofBackend: index).rounded() * reciprocalWeights[index]
            guard load <= bestScore.load else { continue }
            let score = (
                load, RendezvousTable.score(hashBits: random.next(), reciprocalWeight: reciprocalWeights[index])
            )
            if score < bestScore { (best, bestScore) = (index, score) }
        }
        return best
    }
}
