/// Distributes new load over backends so that the least loaded reach an equal load per weight (water-filling
/// algorithm).
///
/// A backend of weight `w` with load `h` is a vessel of width `w` filled to `h / w`. The new load fills the lowest
/// vessels to one level, and those above it get nothing.
enum WaterFillingLoadDistributor {
    /// Finds the load per weight (`level`) at which the backends' `max(0, weight * level - held)` sum to `addedLoad`.
    ///
    /// Uses Michelot's projection (1986): compute the level for a set of backends, remove those already loaded above
    /// it, and repeat until none is removed. This takes few rounds, each over whole SIMD vectors.
    ///
    /// - Parameters:
    ///   - addedLoad: The positive amount of work to distribute.
    ///   - existingLoad: The non-negative existing load of each backend.
    ///   - weights: The non-negative weights. A weight of 0 gets nothing.
    ///   - vectorRange: The range of vectors to consider.
    /// - Returns: The level, or 0 if all weights are 0.
    static func fillLevel(
        addedLoad: Float,
        existingLoad: [SIMD8<Float>],
        weights: [SIMD8<Float>],
        vectorRange: Range<Int>
    ) -> Float {
        var level = Float.infinity
        while true {
            var heldSum = SIMD8<Float>.zero
            var weightSum = SIMD8<Float>.zero
            for number in vectorRange {
                let weight = weights[number]
                // An infinite level times a weight of 0 is NaN, so the comparison is false and excludes that backend.
                let isBelow = weight * level .> existingLoad[number]
                weightSum += weight.replacing(with: 0, where: .!isBelow)
                heldSum += existingLoad[number].replacing(with: 0, where: .!isBelow)
            }
            let total = weightSum.sum()
            guard total > 0 else { return level == .infinity ? 0 : level }
            let next = (addedLoad + heldSum.sum()) / total
            guard next < level else { return level }
            level = next
        }
    }
}
