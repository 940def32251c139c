/// The positions of a pool's backends in SIMD vectors of eight: same-zone (near) backends first, then the others (far).
///
/// Each tier starts a new vector, so operations on a tier cover whole vectors. Without zones there is one tier and a
/// backend's position is its configured index.
struct ZoneTierLayout: Sendable, Equatable {
    /// The position of each backend, by configured index.
    let positions: [Int]
    /// The configured index at each position, or -1 for padding.
    let indices: [Int]
    /// The range of SIMD vectors for the local-zone backends and, if there are any, for the remote-zone backends.
    let tierVectorRanges: [Range<Int>]

    /// Creates a layout from whether each backend, in configured order, is in the near tier.
    init(isNear: [Bool]) {
        let near = isNear.indices.filter { isNear[$0] }
        let far = isNear.indices.filter { !isNear[$0] }
        var positions = [Int](repeating: 0, count: isNear.count)
        var indices: [Int] = []
        var tierVectorRanges: [Range<Int>] = []
        for tier in [near, far] where !tier.isEmpty || (tierVectorRanges.isEmpty && isNear.isEmpty) {
            let start = indices.count / 8
            for index in tier {
                positions[index] = indices.count
                indices.append(index)
            }
            while indices.count % 8 != 0 { indices.append(-1) }
            tierVectorRanges.append(start..<indices.count / 8)
        }
        self.positions = positions
        self.indices = indices
        self.tierVectorRanges = tierVectorRanges
    }

    var vectorCount: Int { indices.count / 8 }

    /// Packs values given in configured order into vectors, padding with 0.
    func vectors(_ values: [Float]) -> [SIMD8<Float>] {
        var vectors = [SIMD8<Float>](repeating: .zero, count: vectorCount)
        for (index, position) in positions.enumerated() where index < values.count {
            vectors[position / 8][position % 8] = values[index]
        }
        return vectors
    }

    /// Converts vectors from another layout.
    ///
    /// `indices` gives each backend's index there, or nil for a new one, which gets 0.
    func vectors(_ values: [SIMD8<Float>], of other: ZoneTierLayout, indices: [Int?]) -> [SIMD8<Float>] {
        vectors(
            indices.map { place in
                guard let place else { return 0 }
                let position = other.positions[place]
                return values[position / 8][position % 8]
            }
        )
    }
}
