/// Generates random test inputs, reproducibly on every platform (SplitMix64).
package struct FuzzInputGenerator: RandomNumberGenerator {
    package let seed: UInt64
    private var state: UInt64

    package init(seed: UInt64) {
        self.seed = seed
        self.state = seed
    }

    /// The next 64 random bits.
    package mutating func next() -> UInt64 {
        self.state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = self.state
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }

    /// A random number in `0..<bound`.
    package mutating func below(_ bound: Int) -> Int { Int.random(in: 0..<bound, using: &self) }

    /// Returns true with a probability of `percent` percent.
    package mutating func chance(_ percent: Int) -> Bool { self.below(100) < percent }

    /// A random element of a non-empty array.
    package mutating func element<Element>(_ elements: [Element]) -> Element { elements[self.below(elements.count)] }

    /// Fewer than `bound` random bytes.
    package mutating func bytes(below bound: Int) -> [UInt8] {
        (0..<self.below(bound)).map { _ in UInt8(truncatingIfNeeded: self.next()) }
    }

    /// Concatenates fewer than `bound` random `pieces`.
    package mutating func text(of pieces: [String], below bound: Int) -> String {
        (0..<self.below(bound)).map { _ in self.element(pieces) }.joined()
    }

    /// Mutates an input by changing, removing, duplicating, truncating or inserting bytes.
    ///
    /// - Parameters:
    ///   - bytes: The input.
    ///   - changes: The maximum number of mutations; at least one.
    ///   - pieces: Tokens of the input's format to insert.
    /// - Returns: The mutated input, which may be empty.
    package mutating func mutated(_ bytes: [UInt8], changes: Int = 4, pieces: [String] = ["\0"]) -> [UInt8] {
        var bytes = bytes
        for _ in 0...self.below(changes) where !bytes.isEmpty {
            let offset = self.below(bytes.count)
            let end = min(bytes.count, offset + 1 + self.below(12))
            switch self.below(9) {
            case 0: bytes[offset] = UInt8(truncatingIfNeeded: self.next())
            case 1: bytes[offset] ^= 1 << UInt8(self.below(8))
            case 2: bytes.remove(at: offset)
            case 3: bytes.removeSubrange(offset..<end)
            case 4: bytes.insert(contentsOf: bytes[offset..<end], at: offset)
            case 5 where self.chance(30): bytes.removeSubrange(offset...)
            default: bytes.insert(contentsOf: self.element(pieces).utf8, at: self.below(bytes.count + 1))
            }
        }
        return bytes
    }

    /// Mutates a string.
    package mutating func mutated(_ text: String, changes: Int = 4, pieces: [String] = ["\0"]) -> String {
        String(decoding: self.mutated(Array(text.utf8), changes: changes, pieces: pieces), as: UTF8.self)
    }

    /// Splits bytes into random non-empty chunks, like socket reads.
    package mutating func randomChunks(of bytes: [UInt8]) -> [[UInt8]] {
        let largest = self.element([1, 3, 20, 200])
        var pieces: [[UInt8]] = []
        var start = 0
        while start < bytes.count {
            let end = min(bytes.count, start + 1 + self.below(largest))
            pieces.append(Array(bytes[start..<end]))
            start = end
        }
        return pieces
    }
}
