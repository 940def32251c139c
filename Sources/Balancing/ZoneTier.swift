/// The usable backends of the near or far tier (``ZoneTrafficSplit``), with precomputed tables for non-hash algorithms.
///
/// Without zones there is one tier.
struct ZoneTier: Sendable {
    /// The maximum schedule period while some weights are scaled down.
    private static let maxScheduleLength = 1 << 16
    /// The number of steps per weight unit while some weights are scaled down.
    private static let weightResolution = 64

    let isRemoteZone: Bool
    let usable: UsableBackends
    /// The round-robin schedule over the usable backends.
    let schedule: RoundRobinSchedule?
    /// The weighted sampler over the usable backends, for random and for least connections with unequal weights.
    let aliasTable: AliasTable?
    private let weights: [Int]

    /// Packs a tier's usable backends, and builds what `algorithm` needs or takes it from `previous` where weights are
    /// the same.
    init(
        isRemoteZone: Bool,
        _ algorithm: BalancingAlgorithm,
        _ backends: [PickTable.Backend],
        slots: [BackendSlot],
        isIncluded: [Bool],
        previous: ZoneTier?
    ) {
        self.isRemoteZone = isRemoteZone
        let chosen = backends.indices.filter { isIncluded[$0] && backends[$0].acceptsWork }
        usable = UsableBackends(slots, chosen: chosen)
        weights = Self.integerWeights(backends, chosen)
        let kept = previous?.weights == weights ? previous : nil
        schedule = algorithm == .roundRobin ? kept?.schedule ?? RoundRobinSchedule(weights: weights) : nil
        let isDrawn = algorithm == .random || algorithm == .leastConnections && weights.min() != weights.max()
        aliasTable = isDrawn ? kept?.aliasTable ?? AliasTable(weights: weights) : nil
    }

    /// The effective weights as integers of at least 1.
    ///
    /// If any weight is scaled down, the unit is 1/64, or coarser where needed to bound the schedule's length.
    private static func integerWeights(_ backends: [PickTable.Backend], _ chosen: [Int]) -> [Int] {
        let weights = chosen.map { backends[$0].weight }
        guard chosen.contains(where: { backends[$0].share < 1 }) else { return weights }
        let sum = weights.reduce(0, +)
        var weightResolution = Self.weightResolution
        while weightResolution > 1, sum * weightResolution > maxScheduleLength { weightResolution /= 2 }
        return chosen.map { max(1, Int((backends[$0].effectiveWeight * Float(weightResolution)).rounded())) }
    }
}
