/// Hash functions that are stable across nodes and versions.
package enum HashMixer {
    /// The SplitMix64 finalizer: a bijection that maps similar inputs to unrelated outputs.
    package static func mix(_ value: UInt64) -> UInt64 {
        var mixed = value &+ 0x9E37_79B9_7F4A_7C15
        mixed = (mixed ^ mixed &>> 30) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ mixed &>> 27) &* 0x94D0_49BB_1331_11EB
        return mixed ^ mixed &>> 31
    }

    /// Hashes a string's UTF-8 bytes with FNV-1a, followed by ``mix(_:)``.
    package static func hash(_ string: String) -> UInt64 {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in string.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        return self.mix(hash)
    }

    /// Adds a value to a running hash, in which the order of values matters.
    package static func combine(_ hash: UInt64, _ value: UInt64) -> UInt64 {
        self.mix(hash ^ self.mix(value))
    }
}
