/// Computes `exp(x)` for eight non-positive values, with a relative error of at most 3 in 10^7.
///
/// The standard library has no exponential. This one is branch-free and identical on every machine. It computes the
/// integer power of 2 through the exponent bits, and the remainder, within ±0.5, with a Taylor series. Inputs below -87
/// are clamped, which gives about 10^-38.
@inline(__always)
func exponential(_ powers: SIMD8<Float>) -> SIMD8<Float> {
    let scaled = powers.clamped(lowerBound: SIMD8(repeating: -87), upperBound: .zero) * 1.442_695_04
    // Adding 1.5 * 2^23 leaves the nearest integer in the lowest bits.
    let shifted = scaled + 12_582_912
    let fraction = (scaled - (shifted - 12_582_912)) * 0.693_147_18
    // The Taylor series coefficients are 1/n!: 1/2, 1/6, 1/24 and so on.
    var series = fraction * 0.001_388_889 + 0.008_333_333
    series = series * fraction + 0.041_666_668
    series = series * fraction + 0.166_666_67
    series = series * fraction + 0.5
    series = series * fraction + 1
    series = series * fraction + 1
    let whole = unsafeBitCast(shifted, to: SIMD8<Int32>.self) &- 0x4B40_0000
    let power = unsafeBitCast((whole &+ 127) &<< 23, to: SIMD8<Float>.self)
    return series * power
}

/// Computes `exp(x)` for a non-positive value.
func exponential(_ power: Float) -> Float {
    exponential(SIMD8(repeating: power))[0]
}
