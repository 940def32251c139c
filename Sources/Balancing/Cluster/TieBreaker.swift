/// The tie value in [0, 1) used when backends are compared by `(in flight + tie) / target`.
///
/// Under light load nearly all picks are among idle backends, which should win in proportion to their targets.
/// Exponentially distributed ties would be exact but could exceed one request. Uniform ties let a low-weight backend
/// win only half as often as it should. For uniform `u`, `u / (3 - 2u)` is accurate to a few percent and costs one
/// division. It is monotonic, so among equal targets the order of `u` decides.
enum TieBreaker {
    /// Maps a uniform random value from 0 to 1 to the tie-breaker that is added to a backend's in-flight count.
    static func tieBreakValue(_ uniform: Float) -> Float { uniform / (3 - 2 * uniform) }

    /// Computes the tie value for `u + added` from the one for `u`.
    @inline(__always)
    static func tieBreakValue(from tie: SIMD8<Float>, adding added: SIMD8<Float>) -> SIMD8<Float> {
        let rise = added * (1 + 2 * tie)
        return (3 * tie + rise) / (3 - 2 * rise)
    }
}
