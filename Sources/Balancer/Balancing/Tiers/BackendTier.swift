/// The usable backends with one ``TierID``, with precomputed tables for non-hash algorithms.
///
/// In a healthy pool without zones, all backends form one tier.
struct BackendTier: Sendable {
    /// The maximum length of the round-robin schedule while weights are fractional, as during slow start.
    private static let maxScheduleLength = 1 << 16
    /// The factor that converts fractional effective weights, as during slow start, to integers for the round-robin
    /// schedule.
    private static let integerWeightScale = 64

    let id: TierID
    let algorithm: BalancingAlgorithm
    /// The fraction that this tier gets of the requests that earlier tiers leave, in units of 2^-32.
    var share: UInt64 = 1 << 32
    /// The positions of the tiers that may take this tier's excess.
    var spills: [(position: Int, isTrial: Bool)] = []
    let usableBackends: UsableBackends
    /// The round-robin schedule over the usable backends.
    let roundRobinSchedule: RoundRobinSchedule?
    /// The table for weighted random selection, used by the random algorithm and, with unequal weights, by least
    /// connections.
    let aliasTable: WeightedSamplingAliasTable?
    private let weights: [Int]

    /// Packs a tier's usable backends and builds the lookup tables for `algorithm`, reusing those of `previous` if
    /// the weights are unchanged.
    init(
        _ id: TierID,
        _ algorithm: BalancingAlgorithm,
        _ backends: [BackendSelectionTable.Backend],
        slots: [WeightedLoad],
        previous: BackendTier?
    ) {
        (self.id, self.algorithm) = (id, algorithm)
        let chosen = backends.indices.filter {
            backends[$0].acceptsWork && (algorithm.isHashBased || backends[$0].tier == id)
        }
        usableBackends = UsableBackends(slots, chosen: chosen)
        weights = Self.integerWeights(of: backends, at: chosen)
        let kept = previous?.weights == weights ? previous : nil
        roundRobinSchedule =
            algorithm.takesTurns && id.grade == .healthy
            ? kept?.roundRobinSchedule ?? RoundRobinSchedule(weights: weights) : nil
        let isDrawn: Bool = id.grade != .healthy || algorithm.draws(among: weights)
        aliasTable = isDrawn ? kept?.aliasTable ?? WeightedSamplingAliasTable(weights: weights) : nil
    }

    /// Converts the backends' effective weights to integers of at least 1.
    ///
    /// If any weight is fractional, as during slow start, all are multiplied by 64, or by less to bound the round-robin
    /// schedule's length.
    private static func integerWeights(of backends: [BackendSelectionTable.Backend], at backendIndices: [Int]) -> [Int]
    {
        let weights = backendIndices.map { backends[$0].weight }
        guard backendIndices.contains(where: { backends[$0].effectiveWeight < Float(backends[$0].weight) }) else {
            return weights
        }
        let sum = weights.reduce(0, +)
        var weightResolution = Self.integerWeightScale
        while weightResolution > 1, sum * weightResolution > maxScheduleLength { weightResolution /= 2 }
        return backendIndices.map { max(1, Int((backends[$0].effectiveWeight * Float(weightResolution)).rounded())) }
    }
}
