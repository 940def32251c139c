/// Splits a node's requests among the tiers of a pool.
///
/// Zones follow Envoy's priorities with an overprovisioning factor of 1.4. The nearest zones take all requests while at
/// least 1 / 1.4 = 71 % of their weight is usable. Below that they take 1.4 times their usable share, and pass the rest
/// on to the next. Backends that are down, draining, failing or in slow start lower the usable share.
///
/// Within a zone, degraded backends get a fixed share. A lower weight would not restrain them under least connections,
/// where a backend that fails fast always looks idle. Unproven backends get none of the share that others lose.
package struct TierShares: Sendable {
    private static let overprovisioningFactor: Float = 1.4
    /// The share that leaves a zone for a ``TierSpill/Kind/probe``.
    private static let probeShare: Float = 0.02

    /// The tiers that have usable backends, in order of preference, with shares that sum to 1.
    package let tiers: [(id: TierID, share: Float)]

    package init(_ backends: [BackendSelectionTable.Backend], spills: [TierSpill] = []) {
        var totals: [Float] = Array(repeating: 0, count: TierID.maxZoneRanks)
        var usable: [Float] = totals
        var nominal: [Float] = totals
        var weights: [TierID: Float] = [:]
        let backupTier: Int = backends.first(where: \.acceptsWork)?.backupTier ?? 0
        for backend in backends where backend.acceptsWork || backend.backupTier <= backupTier {
            totals[backend.zoneRank] += Float(backend.weight)
            guard backend.acceptsWork else { continue }
            let weight: Float = Float(backend.weight) * min(1, max(0.01, backend.weightFactor))
            nominal[backend.zoneRank] += weight
            usable[backend.zoneRank] += weight * backend.rating.failureFactor
            weights[backend.tier, default: 0] += weight * backend.rating.failureFactor
        }
        var rest: Float = 1
        // The farthest zone with a healthy backend takes whatever remains.
        let last: Int? =
            weights.keys.filter { $0.grade == .healthy }.map(\.zoneRank).max() ?? usable.lastIndex { $0 > 0 }
        let zoneShares: [Float] = totals.indices.map { rank in
            let isProbing: Bool = spills.contains { $0.kind == .probe && $0.from.zoneRank == rank }
            let capacity: Float = Self.overprovisioningFactor * usable[rank] / max(1, totals[rank])
            let share: Float = rank == last ? rest : min(capacity, rest * (isProbing ? 1 - Self.probeShare : 1))
            rest -= share
            return share
        }
        tiers = weights.sorted { $0.key < $1.key }.map { id, weight in
            let rank: Int = id.zoneRank
            let unproven: Float = weights[TierID(zoneRank: rank, grade: .unproven)] ?? 0
            let gain: Float =
                id.grade == .unproven ? 1 : (nominal[rank] - unproven) / max(weight, usable[rank] - unproven)
            return (id, zoneShares[rank] * weight * gain / nominal[rank])
        }
    }
}
