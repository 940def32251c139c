/// Distributes new load over backends so that the least loaded reach an equal load per weight (water-filling
/// algorithm).
///
/// A backend of weight `w` with load `h` is a vessel of width `w` filled to `h / w`. The new load fills the lowest
/// vessels to one level, and those above it get nothing.
enum WaterFillingSolver {
    /// Finds the level at which `max(0, weight * level - held)` sums to `mass`.
    ///
    /// Uses Michelot's projection (1986): compute the level for a set of vessels, remove those above it, and repeat
    /// until none is removed. This takes few rounds, each over whole vectors.
    ///
    /// - Parameters:
    ///   - mass: The positive amount of work to distribute.
    ///   - held: The non-negative existing load of each backend.
    ///   - weights: The non-negative weights. A weight of 0 gets nothing.
    ///   - vectors: The range of vectors to consider.
    /// - Returns: The level, or 0 if all weights are 0.
    static func fillLevel(
        mass: Float,
        held: [SIMD8<Float>],
        weights: [SIMD8<Float>],
        vectors: Range<Int>
    ) -> Float {
        var level = Float.infinity
        while true {
            var heldSum = SIMD8<Float>.zero
            var weightSum = SIMD8<Float>.zero
            for number in vectors {
                let weight = weights[number]
                // At an infinite level a weight of 0 gives a NaN, for which the comparison is false.
                let isBelow = weight * level .> held[number]
                weightSum += weight.replacing(with: 0, where: .!isBelow)
                heldSum += held[number].replacing(with: 0, where: .!isBelow)
            }
            let total = weightSum.sum()
            guard total > 0 else { return level == .infinity ? 0 : level }
            let next = (mass + heldSum.sum()) / total
            guard next < level else { return level }
            level = next
        }
    }
}
