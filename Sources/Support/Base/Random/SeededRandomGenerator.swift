/// A small deterministic random number generator: SplitMix64 (Steele, Lea and Flood, 2014).
///
/// Not for secrets.
package struct SeededRandomGenerator: RandomNumberGenerator, Sendable {
    private var state: UInt64

    package init(seed: UInt64) {
        state = HashMixer.mix(seed)
    }

    /// The next 64 random bits.
    package mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        return HashMixer.mix(state)
    }

    /// A random integer in `0..<bound`; a bound below 1 counts as 1.
    package mutating func nextIntBelow(_ bound: Int) -> Int {
        let bits = next()
        return Int(truncatingIfNeeded: bits.multipliedFullWidth(by: UInt64(max(1, bound))).high)
    }

    /// A random number in `0..<1`.
    package mutating func nextFraction() -> Double {
        Double(next() &>> 11) * 0x1p-53
    }
}
