import Base

/// Detects overloaded zones, and finds faster ones that can take their excess.
extension PoolWeigher {
    /// The response times of a tier that is not overloaded, on the scale of ``ResponseTimes/mean``.
    struct Baseline: Sendable {
        var mean: Double
        var variance: Double
    }

    private struct Tier {
        let id: TierID
        let members: [Int]
        var times: ResponseTimes = ResponseTimes()
        /// The round-trip time in microseconds.
        var distance: Double = 0
    }

    /// The smallest gain for which requests are moved, in microseconds.
    private static let minGain: Double = 5_000
    /// The numbers of samples that a tier needs to count as measured, and that it keeps.
    private static let (minSamples, maxSamples): (Double, Double) = (2, 16)
    /// The time constant with which slowness that no other tier can avoid becomes the baseline, in seconds.
    private static let baselineMemory: Double = 30

    mutating func planSpills(after seconds: Double) -> [TierSpill] {
        var tiers: [Tier] = []
        for (rank, zone) in zones.enumerated() {
            for grade in [BackendRating.Grade.healthy, .degraded] {
                let members: [Int] = zone.filter { histories[$0].rating.grade == grade }
                guard !members.isEmpty else { continue }
                tiers.append(measure(Tier(id: TierID(zoneRank: rank, grade: grade), members: members), after: seconds))
            }
        }
        var spills: [TierSpill] = []
        for tier in tiers where tier.id.grade == .healthy {
            if settings.spillsToZones {
                spills += relieve(tier, with: tiers.filter { $0.id != tier.id }, after: seconds)
            }
            let rates: [FailureRate] = [
                tier.members.reduce(FailureRate()) { $0 + histories[$1].errors.rate },
                tier.members.reduce(FailureRate()) { $0 + histories[$1].losses.rate },
            ]
            if hasFailures, rates.contains(where: { $0.failures > 5 && $0.value > 0.5 }),
                let next = tiers.first(where: { $0.id.zoneRank > tier.id.zoneRank })
            {
                spills.append(TierSpill(from: tier.id, to: next.id, kind: .probe))
            }
        }
        return spills
    }

    private mutating func measure(_ tier: Tier, after seconds: Double) -> Tier {
        var tier: Tier = tier
        let count: Double = tier.members.reduce(0) { $0 + histories[$1].tierTimes.count }
        // Old samples fade sooner while requests are running, since a tier that slows down delivers few new ones.
        let isBusy: Bool = count > 2 * Self.minSamples && tier.members.contains { backends[$0].load.inFlight > 1 }
        let kept: Double = Self.retention(
            of: count,
            limit: Self.maxSamples,
            after: seconds,
            memory: 0.2...(isBusy ? 1 : 20)
        )
        for index in tier.members {
            histories[index].tierTimes.decay(by: kept)
            histories[index].tierTimes.add(histories[index].pending.times)
            tier.times.add(histories[index].tierTimes)
            tier.distance += Double(backends[index].distance) / Double(tier.members.count)
        }
        return tier
    }

    /// Updates a tier's baseline, and returns where its excess may go if it is overloaded.
    private mutating func relieve(_ tier: Tier, with others: [Tier], after seconds: Double) -> [TierSpill] {
        let times: ResponseTimes = tier.times
        let known: Baseline? = tier.members.lazy.compactMap { [histories] in histories[$0].baseline }.first
        guard times.count >= (known == nil ? 2 : 1) * Self.minSamples else { return [] }
        var baseline: Baseline = known ?? Baseline(mean: .infinity, variance: times.variance)
        defer { for index in tier.members { histories[index].baseline = baseline } }
        let adaptation: Double = 1 - Math.exp(-seconds / Self.baselineMemory)
        baseline.variance += (times.variance - baseline.variance) * adaptation
        let error: Double = (max(0.1, baseline.variance) / times.count).squareRoot()
        baseline.mean = min(baseline.mean, times.mean + 1.5 * error)
        let (usual, current): (Double, Double) = (Math.exp(baseline.mean), Math.exp(times.mean - error) - Self.minGain)
        guard current > usual * PoolOverload.ratio else { return [] }
        // A tier that only ever gets the excess of another cannot measure its baseline.
        for other in others {
            let inherited: Baseline = Baseline(
                mean: Math.log(usual + max(0, other.distance - tier.distance)),
                variance: baseline.variance
            )
            for index in other.members where histories[index].baseline == nil { histories[index].baseline = inherited }
        }
        let spills: [TierSpill] = others.compactMap { other in
            let isMeasured: Bool = other.times.count >= Self.minSamples
            // The margin for a measured tier keeps chance from making it look faster. A spill evens out the response
            // times, so it continues until the other tier is clearly slower.
            let margin: Double = 0.1 + (baseline.variance / max(1, other.times.count)).squareRoot()
            let isSpilling: Bool = self.spills.contains(TierSpill(from: tier.id, to: other.id, kind: .excess))
            let expected: Double =
                isMeasured
                ? Math.exp(other.times.mean + (isSpilling ? -margin : margin))
                : usual * PoolOverload.ratio + other.distance - tier.distance
            return expected < current
                ? TierSpill(from: tier.id, to: other.id, kind: isMeasured ? .excess : .trial) : nil
        }
        if spills.isEmpty, others.allSatisfy({ $0.times.count >= Self.minSamples }) {
            baseline.mean += (times.mean - baseline.mean) * adaptation
        }
        return spills
    }
}
