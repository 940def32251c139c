import Base

/// The choice between the tiers of a pool that has zones or degraded backends.
extension BackendSelectionTable {
    /// The number of backends from which the load of a tier is estimated.
    private static var maxLoadSamples: Int { 16 }
    /// The number of requests that a node keeps in flight at a tier to measure it.
    private static var maxTrialRequests: Int { 4 }

    static func makeTiers(
        _ algorithm: BalancingAlgorithm,
        _ backends: [Backend],
        slots: [WeightedLoad],
        spills: [TierSpill],
        previous: [BackendTier]
    ) -> [BackendTier] {
        let first: TierID = TierID(zoneRank: 0, grade: .healthy)
        guard !algorithm.isHashBased, backends.contains(where: { $0.acceptsWork && $0.tier != first }) else {
            return [BackendTier(first, algorithm, backends, slots: slots, previous: previous.first)]
        }
        let shares: [(id: TierID, share: Float)] = TierShares(backends, spills: spills).tiers
        return shares.enumerated().map { position, entry in
            var tier: BackendTier = BackendTier(
                entry.id,
                algorithm,
                backends,
                slots: slots,
                previous: previous.first { $0.id == entry.id }
            )
            let rest: Float = shares[position...].reduce(0) { $0 + $1.share }
            if rest > 0 { tier.share = UInt64(entry.share / rest * 0x1p32) }
            for spill in spills where spill.from == entry.id && spill.kind != .probe {
                if let target = shares.firstIndex(where: { $0.id == spill.to }) {
                    tier.spills.append((target, spill.kind == .trial))
                }
            }
            return tier
        }
    }

    /// Picks from the tier whose turn it is, or from the others if that one has no available backend.
    func acquireFromTiers(random: inout FastRandomGenerator, tried: TriedBackendIndices) -> Int? {
        let chosen: Int = lessLoadedTier(than: nextTier(), random: &random)
        if let index = acquire(tier: chosen, random: &random, tried: tried) { return index }
        var canWait: Bool = false
        for position in tiers.indices {
            if tiers[position].id.grade.takesOverflow {
                canWait = canWait || tiers[position].usableBackends.hasUntriedBackend(excluding: tried)
            } else if canWait {
                break
            }
            if position != chosen, let index = acquire(tier: position, random: &random, tried: tried) { return index }
            if mayGetShare(in: tiers[position], tried: tried) { break }
        }
        // A queued request picks many times, which must not multiply the turns of a failing tier.
        roundRobinCursor.rewind(RoundRobinCursor.tierChoice)
        return nil
    }

    private func acquire(tier position: Int, random: inout FastRandomGenerator, tried: TriedBackendIndices) -> Int? {
        guard tiers[position].id.grade != .healthy else {
            return acquire(from: tiers[position], random: &random, tried: tried)
        }
        if let drawn = tiers[position].aliasTable?.drawIndex(randomBits: random.next()) {
            let index: Int = tiers[position].usableBackends.configuredIndex(atPosition: drawn)
            if tryAcquire(backendAt: index, tried: tried) { return index }
        }
        return acquireLeastLoadedByScan(from: tiers[position], addingPeerLoad: nil, random: &random, tried: tried)
    }

    /// Whether a backend gets less traffic because it fails more than the others.
    package func isDemoted(_ index: Int) -> Bool {
        tiers.contains {
            ($0.id.grade == .degraded || $0.id.grade == .failing)
                && $0.usableBackends.configuredBackendIndices.contains(UInt32(index))
        }
    }

    /// The backends whose tiers get turns; the others take only spills, overflow and retries.
    package var backendsWithShare: Set<Int> {
        let last: Int = tiers.firstIndex { $0.share >= 1 << 32 } ?? tiers.count - 1
        let chosen: [BackendTier] = tiers[...last].filter { $0.share > 0 }
        return Set(chosen.flatMap(\.usableBackends.configuredBackendIndices).map { Int($0) })
    }

    /// Uses up the turn of a pick that was undone and then carried out after all.
    package func skipTierTurn() { _ = nextTier() }

    /// Returns the position of the tier for the next request.
    ///
    /// Turns are evenly spaced, as if each tier added its share to an accumulator and took the request on overflow.
    private func nextTier() -> Int {
        guard firstTier.share < 1 << 32 else { return 0 }
        var turn: UInt64 = roundRobinCursor.fetchAndIncrement(RoundRobinCursor.tierChoice) & 0x7FFF_FFFF
        for position in tiers.indices {
            let taken: UInt64 = (turn * tiers[position].share) >> 32
            if ((turn + 1) * tiers[position].share) >> 32 > taken { return position }
            turn -= taken
        }
        return 0
    }

    /// Returns the position of the tier that should take a request instead, or `position` itself.
    private func lessLoadedTier(than position: Int, random: inout FastRandomGenerator) -> Int {
        if tiers[position].id.grade != .healthy {
            // A fixed share must not override a load-based algorithm, or keep a working backend overloaded.
            guard algorithm.comparesLoad || tiers[position].id.grade != .failing,
                let healthy = tiers.firstIndex(where: { $0.id.grade == .healthy })
            else {
                return position
            }
            let own: Float = load(ofTier: position, adding: 0, random: &random)
            return own > load(ofTier: healthy, adding: 1, random: &random) ? healthy : position
        }
        var best: Int = position
        for (target, isTrial) in tiers[position].spills {
            if isTrial, tiers[target].usableBackends.hasInFlight(atLeast: Self.maxTrialRequests) { continue }
            // The excess moves past a tier only if that tier is overloaded too.
            guard best == position || tiers[best].spills.contains(where: { $0.position == target }) else { continue }
            let own: Float = load(ofTier: best, adding: 0, random: &random)
            if own > load(ofTier: target, adding: 0.5, random: &random) { best = target }
        }
        return best
    }

    /// Estimates a tier's in-flight requests per unit of weight, with `extra` more at each backend.
    private func load(ofTier position: Int, adding extra: Float, random: inout FastRandomGenerator) -> Float {
        let count: Int = tiers[position].usableBackends.count
        let start: Int = count > Self.maxLoadSamples ? random.nextIntBelow(count) : 0
        var (requests, weight): (Float, Float) = (0, 0)
        for sample in start..<start + min(count, Self.maxLoadSamples) {
            let index: Int = tiers[position].usableBackends.configuredIndex(atPosition: sample % count)
            requests += clusterWideInFlightCount(ofBackend: index) + extra
            weight += 1 / reciprocalWeights[index]
        }
        return requests / weight
    }
}
