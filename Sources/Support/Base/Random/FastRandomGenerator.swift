/// A small, fast source of random numbers for one event loop: xoshiro256** (Blackman and Vigna, 2018).
///
/// Not for secrets. The seed is a parameter, so that a test or a simulation can repeat a run.
package struct FastRandomGenerator: RandomNumberGenerator, Sendable {
    var state: (UInt64, UInt64, UInt64, UInt64)

    /// Creates a deterministic generator.
    package init(seed: UInt64) {
        // Expand the seed into the four state words with SplitMix64, as xoshiro's authors recommend. The words are
        // distinct, so the state is never all zero, which xoshiro forbids.
        let step: UInt64 = 0x9E37_79B9_7F4A_7C15
        self.state = (
            HashMixer.mix(seed), HashMixer.mix(seed &+ step), HashMixer.mix(seed &+ 2 &* step),
            HashMixer.mix(seed &+ 3 &* step)
        )
    }

    /// The next 64 random bits.
    package mutating func next() -> UInt64 {
        let scrambled = self.state.1 &* 5
        let result = (scrambled &<< 7 | scrambled &>> 57) &* 9
        let shifted = self.state.1 &<< 17
        self.state.2 ^= self.state.0
        self.state.3 ^= self.state.1
        self.state.1 ^= self.state.2
        self.state.0 ^= self.state.3
        self.state.2 ^= shifted
        self.state.3 = self.state.3 &<< 45 | self.state.3 &>> 19
        return result
    }

    /// A random integer in `0..<bound`, by Lemire's method; `bound` must be positive.
    ///
    /// The bias is below `bound` / 2^64, which is negligible for load balancing.
    package mutating func nextIntBelow(_ bound: Int) -> Int {
        let bits: UInt64 = self.next()
        return Int(truncatingIfNeeded: bits.multipliedFullWidth(by: UInt64(bound)).high)
    }
}
