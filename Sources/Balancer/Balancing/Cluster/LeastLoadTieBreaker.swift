/// Computes the random fraction of a request that is added to a backend's in-flight count to break ties.
///
/// Backends are compared by `(in flight + tie-breaker) / target share`, and idle ones should win in proportion to their
/// shares. An exponential distribution would achieve that exactly but could exceed one request. A uniform one lets a
/// low-weight backend win only half as often as it should. For uniform `u`, `u / (3 - 2u)` is accurate to a few percent
/// and costs one division. It is monotonic, so among equal shares the lowest `u` wins.
enum LeastLoadTieBreaker {
    /// Maps a uniform random value from 0 to 1 to the tie-breaker that is added to a backend's in-flight count.
    static func tieBreakValue(uniformRandomValue: Float) -> Float { uniformRandomValue / (3 - 2 * uniformRandomValue) }

    /// Given the tie-breaker for a uniform random value `u`, computes the one for `u + added`.
    @inline(__always)
    static func tieBreakValue(from baseValue: SIMD8<Float>, addingToRandomValue increment: SIMD8<Float>) -> SIMD8<Float>
    {
        let rise = increment * (1 + 2 * baseValue)
        return (3 * baseValue + rise) / (3 - 2 * rise)
    }
}
