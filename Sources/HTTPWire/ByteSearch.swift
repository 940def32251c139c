/// A 16-byte SIMD vector.
///
/// Only compare vectors with vectors: Swift compares a vector with a scalar byte by byte.
private typealias Block = SIMD16<UInt8>

/// SIMD byte searches in HTTP message heads.
///
/// No search reads at or beyond its `end` offset.
extension UnsafeRawPointer {
    /// The offset of the first control character (including DEL) in `start..<end`, or `end`.
    ///
    /// The caller must check for tab, which header values allow.
    @inline(__always)
    func firstControl(from start: Int, to end: Int) -> Int {
        var offset = start
        while offset &+ 16 <= end {
            if let index = self.block(at: offset).firstControl { return offset &+ index }
            offset &+= 16
        }
        if offset &+ 8 <= end {
            // Fewer than 16 bytes remain, so load the first eight and the last eight as one overlapping vector.
            guard let index = self.block(at: offset, and: end &- 8).firstControl else { return end }
            return index < 8 ? offset &+ index : end &- 16 &+ index
        }
        while offset < end, !ByteClass.isControl(self[octet: offset]) { offset &+= 1 }
        return offset
    }

    /// The offset of the first non-token byte in `start..<end`, or `end`.
    @inline(__always)
    func tokenEnd(from start: Int, to end: Int) -> Int {
        var offset = start
        // Most header names contain only letters and hyphens.
        while offset &+ 16 <= end {
            let index = self.block(at: offset).firstNonLetterOrHyphen
            offset &+= index ?? 16
            if index != nil { break }
        }
        while offset < end, ByteClass.isToken(self[octet: offset]) { offset &+= 1 }
        return offset
    }

    @inline(__always)
    private func block(at offset: Int) -> Block { self.loadUnaligned(fromByteOffset: offset, as: Block.self) }

    /// Builds a SIMD vector from the eight bytes at `first` and the eight bytes at `second`.
    @inline(__always)
    private func block(at first: Int, and second: Int) -> Block {
        let words = SIMD2<UInt64>(self.word(at: first).littleEndian, self.word(at: second).littleEndian)
        return unsafeBitCast(words, to: Block.self)
    }
}

extension Block {
    @inline(__always)
    fileprivate var firstControl: Int? {
        Self.first((self .< Block(repeating: Octet.space)) .| (self .== Block(repeating: Octet.delete)))
    }

    @inline(__always)
    fileprivate var firstNonLetterOrHyphen: Int? {
        let letterIndex = (self | Block(repeating: 0x20)) &- Block(repeating: UInt8(ascii: "a"))
        return Self.first((letterIndex .>= Block(repeating: 26)) .& (self .!= Block(repeating: UInt8(ascii: "-"))))
    }

    /// The index of the first true element of a mask, if any.
    @inline(__always)
    private static func first(_ result: SIMDMask<SIMD16<Int8>>) -> Int? {
        let halves = unsafeBitCast(result, to: SIMD2<UInt64>.self)
        let (low, high) = (UInt64(littleEndian: halves.x), UInt64(littleEndian: halves.y))
        guard low | high != 0 else { return nil }
        return (low != 0 ? low.trailingZeroBitCount : 64 &+ high.trailingZeroBitCount) &>> 3
    }
}
