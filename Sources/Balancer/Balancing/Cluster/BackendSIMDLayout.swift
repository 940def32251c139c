/// The positions of a pool's backends in SIMD vectors of eight, grouped into one tier per zone rank.
///
/// Each tier starts a new vector, so operations on a tier cover whole vectors. Without zones there is one tier and a
/// backend's position is its configured index.
struct BackendSIMDLayout: Sendable, Equatable {
    /// Each backend's lane number across the SIMD vectors, in configuration order.
    let positionsByBackend: [Int]
    /// The backend index for each SIMD lane across all vectors, or -1 for padding.
    let backendIndicesByLane: [Int]
    /// The range of SIMD vectors for each zone rank.
    let tierVectorRanges: [Range<Int>]

    /// Creates a layout from the zone rank of each backend, in configured order.
    init(zoneRanks: [Int]) {
        var positions = [Int](repeating: 0, count: zoneRanks.count)
        var indices: [Int] = []
        var tierVectorRanges: [Range<Int>] = []
        for rank in 0...(zoneRanks.max() ?? 0) {
            let start = indices.count / 8
            for index in zoneRanks.indices where zoneRanks[index] == rank {
                positions[index] = indices.count
                indices.append(index)
            }
            while indices.count % 8 != 0 { indices.append(-1) }
            tierVectorRanges.append(start..<indices.count / 8)
        }
        self.positionsByBackend = positions
        self.backendIndicesByLane = indices
        self.tierVectorRanges = tierVectorRanges
    }

    var vectorCount: Int { backendIndicesByLane.count / 8 }

    /// Packs values given in configured order into vectors, padding with 0.
    func packIntoVectors(_ values: [Float]) -> [SIMD8<Float>] {
        var vectors = [SIMD8<Float>](repeating: .zero, count: vectorCount)
        for (index, position) in positionsByBackend.enumerated() where index < values.count {
            vectors[position / 8][position % 8] = values[index]
        }
        return vectors
    }

    /// Reorders per-backend values from another layout into this one.
    ///
    /// `previousIndices` gives each backend's index in the other layout, or nil for a new backend, whose value is 0.
    func remapVectors(_ values: [SIMD8<Float>], from oldLayout: BackendSIMDLayout, previousIndices: [Int?]) -> [SIMD8<
        Float
    >] {
        packIntoVectors(
            previousIndices.map { slot in
                guard let slot else { return 0 }
                let position = oldLayout.positionsByBackend[slot]
                return values[position / 8][position % 8]
            }
        )
    }
}
