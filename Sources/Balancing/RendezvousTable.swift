import Base

/// Weighted rendezvous hashing (Thaler and Ravishankar, 1998): each key gives every backend a different score, and the best score
/// wins.
///
/// A backend's score depends only on the key, its name and its weight. So adding, removing or reweighting a backend moves only
/// the keys that it gains or loses. With a ring of points, the number of points has to be chosen, and keys of all backends move
/// when that changes.
struct RendezvousTable: Sendable {
    /// Backends of equal weight.
    ///
    /// The highest hash wins within a group, so logarithms are needed only between groups.
    private struct WeightGroup: Sendable {
        /// The range of this weight group's backends in `names`.
        var positions: Range<Int>
        var reciprocalWeight: Float
    }

    private let groups: [WeightGroup]
    private let names: [UInt64]
    /// The ``HashBackendList`` position of each entry in `names`.
    private let backendPositions: [UInt32]

    /// Builds the table from the backends and their name hashes.
    init(_ backendList: HashBackendList, names: [UInt64]) {
        let weights = backendList.weights
        let order = weights.indices.sorted { (weights[$0], $0) < (weights[$1], $1) }
        self.backendPositions = order.map { UInt32($0) }
        self.names = order.map { names[$0] }
        var groups: [WeightGroup] = []
        for (position, rank) in order.enumerated() {
            if position > 0, weights[order[position - 1]] == weights[rank] {
                groups[groups.count - 1].positions = groups[groups.count - 1].positions.lowerBound..<position + 1
            } else {
                groups.append(
                    WeightGroup(positions: position..<position + 1, reciprocalWeight: 1 / Float(weights[rank]))
                )
            }
        }
        self.groups = groups
    }

    /// The ``HashBackendList`` position of the backend that owns a key, or nil if the table is empty.
    func owner(of key: Key) -> Int? {
        var best: Int?
        var bestScore = Float.infinity
        self.names.withUnsafeBufferPointer { names in
            for group in self.groups {
                var greatest: UInt64 = 0
                var winner = group.positions.lowerBound
                for position in group.positions {
                    let number = key.combinedHash(names[position])
                    if number > greatest { (greatest, winner) = (number, position) }
                }
                let score = Self.score(greatest, reciprocalWeight: group.reciprocalWeight)
                if score < bestScore { (best, bestScore) = (winner, score) }
            }
        }
        return best.map { Int(self.backendPositions[$0]) }
    }

    /// A request key prepared for scoring.
    struct Key {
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

    /// The score of a backend: -log2 of the uniform number that `bits` stand for, divided by the weight.
    ///
    /// The least score wins, so each backend wins with a probability in proportion to its weight.
    ///
    /// The logarithm is within 0.006, and exact where it matters most: near 0, with its slope.
    @inline(__always)
    static func score(_ bits: UInt64, reciprocalWeight: Float) -> Float {
        let uniform = unitInterval(bits)
        let rest = uniform.significand - 1
        let logarithm = Float(uniform.exponent) + rest * (1.442_695 + rest * (0.164_043 * rest - 0.606_738))
        return -logarithm * reciprocalWeight
    }
}

/// Maps the top 24 of 64 random bits to (0, 1].
private func unitInterval(_ bits: UInt64) -> Float {
    Float(UInt32(truncatingIfNeeded: bits &>> 40) &+ 1) * 0x1p-24
}
