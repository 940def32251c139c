package import ApusConfiguration

/// Chooses one of several pools for each request, in exact proportion to their weights on the mean.
package struct WeightedSplit: Sendable {
    /// Those with a weight above 0.
    private let shares: [Route.Share]
    /// For each of them, the sum of the weights up to and including its own.
    private let bounds: [UInt64]
    /// The part of requests by which they are assigned to pools; ``HashSource/none`` for a random choice.
    package let key: HashSource

    init(_ shares: [Route.Share], key: Pool.HashKey?) {
        self.shares = shares.filter { $0.weight > 0 }
        var bounds: [UInt64] = []
        for share in self.shares { bounds.append((bounds.last ?? 0) + UInt64(share.weight)) }
        self.bounds = bounds
        self.key = key.map(HashSource.init) ?? .none
    }

    /// The share for a number that is spread evenly over all of `UInt64`; nil where none has a weight.
    ///
    /// Numbers keep their pool when weights change, as far as the new weights allow: pools lie next to one another.
    package func share(for number: UInt64) -> Route.Share? {
        guard let total = self.bounds.last else { return nil }
        let point = number.multipliedFullWidth(by: total).high
        return self.shares[self.bounds.firstIndex { point < $0 } ?? 0]
    }

    /// Spreads a hash key, so that the choice of the pool says nothing about the choice of a backend by the same key.
    package static func spread(_ key: UInt64) -> UInt64 {
        var mixed = key ^ 0x5851_F42D_4C95_7F2D
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }
}
