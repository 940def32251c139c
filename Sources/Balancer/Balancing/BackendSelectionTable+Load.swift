import Base

/// Load-based and round-robin backend selection within one tier.
extension BackendSelectionTable {
    /// Picks a backend from a healthy tier and increments its in-flight count.
    ///
    /// Returns nil, changing no counter, if none is available.
    @inline(__always)
    func acquire(from tier: borrowing BackendTier, random: inout FastRandomGenerator, tried: TriedBackendIndices)
        -> Int?
    {
        switch tier.algorithm {
        case .roundRobin: return acquireRoundRobin(from: tier, random: &random, tried: tried)
        case .random: return acquireBestOfTwo(from: tier, random: &random, tried: tried)
        case .ipHash, .consistentHash, .maglev: preconditionFailure("hash algorithms do not pick by tier")
        case .leastConnections:
            if let index = acquireIdleBackend(from: tier, random: &random, tried: tried) { return index }
            return acquireLeastLoaded(from: tier, random: &random, tried: tried)
        }
    }

    /// Draws a backend at random by weight and acquires it if it is idle.
    ///
    /// Weighted least connections tries this first. Under light load, the highest-weight backend always has the lowest
    /// `(in flight + 1) / weight` and would starve the others. When balancing by cluster-wide traffic shares,
    /// ``LeastLoadTieBreaker`` prevents that instead.
    @inline(__always)
    private func acquireIdleBackend(
        from tier: borrowing BackendTier,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    ) -> Int? {
        guard let table = tier.aliasTable, !table.isEmpty else { return nil }
        let hasLiveCounts: Bool = targetSharesView?.hasRealTimePeerInFlightCounts == true
        guard hasLiveCounts || targetSharesView?.usesClusterWideLoad != true else { return nil }
        let position = table.drawIndex(randomBits: random.next())
        guard tier.usableBackends.backendLoadsAndWeights[position].inFlight == 0 else { return nil }
        let index = tier.usableBackends.configuredIndex(atPosition: position)
        if hasLiveCounts, targetSharesView?.peerInFlightCount(ofBackend: index) != 0 { return nil }
        return tryAcquire(backendAt: index, tried: tried) ? index : nil
    }

    /// Smooth weighted round robin.
    ///
    /// The turns of a backend that cannot take the request are skipped; the others keep theirs.
    @inline(__always)
    private func acquireRoundRobin(
        from tier: borrowing BackendTier,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    )
        -> Int?
    {
        guard let turns = tier.roundRobinSchedule?.backendSequence, !turns.isEmpty else { return nil }
        for _ in 0..<Self.maxAttemptsBeforeScan {
            let turn = roundRobinCursor.fetchAndIncrement(tier.id.zoneRank) % UInt64(turns.count)
            let index = tier.usableBackends.configuredIndex(atPosition: Int(turns[Int(truncatingIfNeeded: turn)]))
            if tryAcquire(backendAt: index, tried: tried) { return index }
        }
        return acquireLeastLoaded(from: tier, random: &random, tried: tried)
    }

    /// Weighted power of two choices: draws two different backends by weight and picks the one with the lower load per
    /// weight.
    ///
    /// The second wins only if it is less loaded both before and after taking the request. Under light load the first
    /// draw therefore decides, and traffic follows the weights exactly. With ``TargetTrafficShares`` the loads include
    /// the estimates for other nodes. Draws differ from node to node, so stale counts do not send all nodes to the same
    /// backend.
    @inline(__always)
    private func acquireBestOfTwo(
        from tier: borrowing BackendTier,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    )
        -> Int?
    {
        guard let table = tier.aliasTable, !table.isEmpty else { return nil }
        for _ in 0..<Self.maxAttemptsBeforeScan {
            let first = table.drawIndex(randomBits: random.next())
            let second = drawSecondCandidate(
                excluding: first,
                backendCount: tier.usableBackends.count,
                from: table,
                random: &random
            )
            let isFirst = !isLessLoaded(second, than: first, in: tier.usableBackends)
            let better = tier.usableBackends.configuredIndex(atPosition: isFirst ? first : second)
            if tryAcquire(backendAt: better, tried: tried) { return better }
            let other = tier.usableBackends.configuredIndex(atPosition: isFirst ? second : first)
            if tryAcquire(backendAt: other, tried: tried) { return other }
        }
        return acquireLeastLoaded(from: tier, random: &random, tried: tried)
    }

    /// Picks by least connections, using the cluster-derived target shares if available and only local in-flight counts
    /// otherwise.
    private func acquireByTargetShares(
        _ targetTrafficShares: TargetTrafficSharesView,
        from tier: borrowing BackendTier,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    ) -> Int? {
        if targetTrafficShares.hasRealTimePeerInFlightCounts {
            return acquireLeastLoadedByScan(
                from: tier,
                addingPeerLoad: targetTrafficShares,
                random: &random,
                tried: tried
            )
        }
        if targetTrafficShares.usesClusterWideLoad, algorithm.followsTargetShares {
            while let index = leastLoadedScanner.leastLoadedBackend(
                zoneRank: tier.id.zoneRank,
                targetTrafficShares: targetTrafficShares,
                random: &random,
                tried: tried
            ) {
                if backendLoadsAndWeights[index].tryAcquire(maxInFlight: inFlightLimit(ofBackend: index)) {
                    return index
                }
            }
        }
        if tier.usableBackends.hasConnectionLimits {
            return acquireLeastLoadedByScan(from: tier, addingPeerLoad: nil, random: &random, tried: tried)
        }
        return acquireByLocalInFlight(from: tier, random: &random, tried: tried)
    }

    /// Picks by weighted least connections, using the cluster-derived target shares or only local in-flight counts.
    ///
    /// The other algorithms in this file fall back to it when they run out of candidates, since it considers every
    /// backend.
    @inline(__always)
    private func acquireLeastLoaded(
        from tier: borrowing BackendTier,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    )
        -> Int?
    {
        guard let targetSharesView else { return acquireByLocalInFlight(from: tier, random: &random, tried: tried) }
        return acquireByTargetShares(targetSharesView, from: tier, random: &random, tried: tried)
    }

    /// Picks the backend with the lowest local `(in flight + 1) / weight`, breaking ties at random.
    @inline(__always)
    private func acquireByLocalInFlight(
        from tier: borrowing BackendTier,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    )
        -> Int?
    {
        // Another event loop may take a backend's last free slot between the scan and the acquire. The next scan then
        // sees the new count.
        while let position = tier.usableBackends.leastLoadedBackendPosition(random: &random, tried: tried) {
            let slot = tier.usableBackends.backendLoadsAndWeights[position]
            if slot.tryAcquire(maxInFlight: slot.maxInFlight) {
                return tier.usableBackends.configuredIndex(atPosition: position)
            }
        }
        return nil
    }

    /// Picks by least connections within this node's share of `max_connections`, optionally counting the peers' requests too.
    ///
    /// It does not use SIMD, since the SIMD vectors hold only the configured limits. Nodes break ties differently, so
    /// that simultaneous requests do not go to the same backend.
    func acquireLeastLoadedByScan(
        from tier: borrowing BackendTier,
        addingPeerLoad peers: TargetTrafficSharesView?,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    )
        -> Int?
    {
        while true {
            var (least, chosen, ties) = ((Float.infinity, Float(0)), -1, 1)
            for position in tier.usableBackends.backendLoadsAndWeights.indices {
                let (slot, index) = (
                    tier.usableBackends.backendLoadsAndWeights[position],
                    tier.usableBackends.configuredIndex(atPosition: position)
                )
                let inFlight = slot.inFlight
                guard inFlight < Int(inFlightLimit(ofBackend: index)), !tried.contains(index) else { continue }
                let load: Float = Float(inFlight &+ 1) + (peers?.peerInFlightCount(ofBackend: index) ?? 0)
                let score: (Float, Float) = (load * slot.reciprocalWeight, peers?.tieBreaker(ofBackend: index) ?? 0)
                if score < least {
                    (least, chosen, ties) = (score, index, 1)
                } else if score == least {
                    ties += 1
                    if random.nextIntBelow(ties) == 0 { chosen = index }
                }
            }
            if chosen < 0 { return nil }
            if backendLoadsAndWeights[chosen].tryAcquire(maxInFlight: inFlightLimit(ofBackend: chosen)) {
                return chosen
            }
        }
    }

    /// The number of candidates that an algorithm tries before it falls back to a scan of all backends.
    private static var maxAttemptsBeforeScan: Int { 8 }

    /// Draws a backend other than `firstCandidate`, unless it is the only one.
    private func drawSecondCandidate(
        excluding firstCandidate: Int,
        backendCount count: Int,
        from table: WeightedSamplingAliasTable,
        random: inout FastRandomGenerator
    ) -> Int {
        for _ in 0..<Self.maxAttemptsBeforeScan {
            let second = table.drawIndex(randomBits: random.next())
            if second != firstCandidate { return second }
        }
        // Weighted draws keep returning the same backend because it has nearly all the weight, so pick any other.
        guard count > 1 else { return firstCandidate }
        let other = random.nextIntBelow(count - 1)
        return other < firstCandidate ? other : other + 1
    }

    private func isLessLoaded(_ candidate: Int, than other: Int, in usable: UsableBackends) -> Bool {
        let (one, two) = (usable.backendLoadsAndWeights[other], usable.backendLoadsAndWeights[candidate])
        var (inOne, inTwo) = (Float(one.inFlight), Float(two.inFlight))
        if let targetSharesView, targetSharesView.usesClusterWideLoad {
            inOne += targetSharesView.peerInFlightCount(ofBackend: usable.configuredIndex(atPosition: other))
            inTwo += targetSharesView.peerInFlightCount(ofBackend: usable.configuredIndex(atPosition: candidate))
        }
        return inTwo * two.reciprocalWeight < inOne * one.reciprocalWeight
            && (inTwo + 1) * two.reciprocalWeight < (inOne + 1) * one.reciprocalWeight
    }
}
