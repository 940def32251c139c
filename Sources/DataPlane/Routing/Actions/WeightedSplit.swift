package import ApusConfiguration

/// Splits requests between pools in proportion to their weights.
package struct WeightedSplit: Sendable {
    /// The targets with a positive weight.
    private let targets: [Route.WeightedTarget]
    /// The cumulative weight at each target.
    private let cumulativeWeights: [UInt64]
    /// The request attribute hashed to choose a pool; ``HashKeySource/none`` chooses at random.
    package let hashKeySource: HashKeySource

    package init(_ targets: [Route.WeightedTarget], hashKeySource: Pool.HashKey? = nil) {
        self.targets = targets.filter { $0.weight > 0 }
        var cumulativeWeights: [UInt64] = []
        for share in self.targets { cumulativeWeights.append((cumulativeWeights.last ?? 0) + UInt64(share.weight)) }
        self.cumulativeWeights = cumulativeWeights
        self.hashKeySource = hashKeySource.map(HashKeySource.init) ?? .none
    }

    /// Maps a hash or random number to a pool in proportion to the weights; nil if all weights are 0.
    ///
    /// Each pool owns a contiguous range of numbers, so a small change of weights moves few hash keys to another pool.
    package func target(for hashOrRandomValue: UInt64) -> Route.WeightedTarget? {
        self.targetIndex(for: hashOrRandomValue).map { self.targets[$0] }
    }

    /// Maps a uniformly distributed number to the index of a target, counting only targets with a positive weight.
    func targetIndex(for hashOrRandomValue: UInt64) -> Int? {
        guard let total = self.cumulativeWeights.last else { return nil }
        let point = hashOrRandomValue.multipliedFullWidth(by: total).high
        return self.cumulativeWeights.firstIndex { point < $0 }
    }

    /// Remixes a hash key so that the pool choice is independent of a backend choice that uses the same key.
    package static func remixHashKey(_ key: UInt64) -> UInt64 {
        var mixed = key ^ 0x5851_F42D_4C95_7F2D
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }
}
