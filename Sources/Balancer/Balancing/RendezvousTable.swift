import Base

/// Weighted rendezvous hashing (Thaler and Ravishankar, 1998): each key gives every backend a different score, and the best score
/// wins.
///
/// A backend's score depends only on the key, its name and its weight. So adding, removing or reweighting a backend moves only
/// the keys that it gains or loses. With a ring of points, the number of points has to be chosen, and keys of all backends move
/// when that changes.
struct RendezvousTable: Sendable {
    /// A group of backends with equal weight.
    ///
    /// Within a group the highest hash wins, so the logarithmic rendezvous score is computed only for each group's
    /// winner.
    private struct WeightGroup: Sendable {
        /// The range of this weight group's backends in `backendNameHashes`.
        var positions: Range<Int>
        var reciprocalWeight: Float
    }

    private let weightGroups: [WeightGroup]
    private let backendNameHashes: [UInt64]
    /// The ``ConsistentHashBackendList`` position of each entry in `backendNameHashes`.
    private let backendPositions: [UInt32]

    /// Builds the table from the backends and their name hashes.
    init(_ backendList: ConsistentHashBackendList, nameHashes: [UInt64]) {
        let weights = backendList.weights
        let order = weights.indices.sorted { (weights[$0], $0) < (weights[$1], $1) }
        self.backendPositions = order.map { UInt32($0) }
        self.backendNameHashes = order.map { nameHashes[$0] }
        var weightGroups: [WeightGroup] = []
        for (position, rank) in order.enumerated() {
            if position > 0, weights[order[position - 1]] == weights[rank] {
                weightGroups[weightGroups.count - 1].positions =
                    weightGroups[weightGroups.count - 1].positions.lowerBound..<position + 1
            } else {
                weightGroups.append(
                    WeightGroup(positions: position..<position + 1, reciprocalWeight: 1 / Float(weights[rank]))
                )
            }
        }
        self.weightGroups = weightGroups
    }

    /// The ``ConsistentHashBackendList`` position of the backend that owns a key, or nil if the table is empty.
    func backendPosition(of key: HashedRequestKey) -> Int? {
        var best: Int?
        var bestScore = Float.infinity
        self.backendNameHashes.withUnsafeBufferPointer { names in
            for group in self.weightGroups {
                var greatest: UInt64 = 0
                var winner = group.positions.lowerBound
                for position in group.positions {
                    let number = key.combinedHash(names[position])
                    if number > greatest { (greatest, winner) = (number, position) }
                }
                let score = Self.score(hashBits: greatest, reciprocalWeight: group.reciprocalWeight)
                if score < bestScore { (best, bestScore) = (winner, score) }
            }
        }
        return best.map { Int(self.backendPositions[$0]) }
    }

    /// A request's hash key, preprocessed for computing rendezvous hashing scores.
    struct HashedRequestKey {
        private let firstHash: UInt64
        private let secondHash: UInt64

        /// Creates a key from 64 well-mixed bits.
        init(_ hash: UInt64) {
            self.firstHash = hash
            self.secondHash = HashMixer.mix(hash)
        }

        /// Hashes this key together with a backend's name hash.
        @inline(__always)
        func combinedHash(_ name: UInt64) -> UInt64 {
            let product = (self.firstHash ^ name).multipliedFullWidth(by: self.secondHash ^ name)
            return product.high ^ product.low
        }
    }

    /// Returns a backend's rendezvous score, `-log2(u) / weight`, where `u` is `hashBits` mapped to (0, 1].
    ///
    /// The lowest score wins, so each backend wins with a probability in proportion to its weight. The logarithm is
    /// approximated to within 0.006, and is most accurate for scores near 0, which decide the winner.
    @inline(__always)
    static func score(hashBits: UInt64, reciprocalWeight: Float) -> Float {
        let uniform = unitInterval(hashBits)
        let rest = uniform.significand - 1
        let logarithm = Float(uniform.exponent) + rest * (1.442_695 + rest * (0.164_043 * rest - 0.606_738))
        return -logarithm * reciprocalWeight
    }
}

/// Maps the top 24 of 64 random bits to (0, 1].
private func unitInterval(_ bits: UInt64) -> Float {
    Float(UInt32(truncatingIfNeeded: bits &>> 40) &+ 1) * 0x1p-24
}
