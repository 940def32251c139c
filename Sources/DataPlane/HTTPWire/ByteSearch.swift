/// A 16-byte SIMD vector.
///
/// Compare it only with other vectors: Swift compiles a comparison with a scalar into slow byte-by-byte code.
private typealias ByteVector = SIMD16<UInt8>

/// SIMD byte searches in HTTP messages.
///
/// No search reads at or beyond its `end` offset.
extension UnsafeRawPointer {
    /// The offset of the first control character (including DEL) in `start..<end`, or `end`.
    ///
    /// The caller must check for tab, which header values allow.
    @inline(__always)
    func firstControlCharacterIndex(from start: Int, to end: Int) -> Int {
        var offset = start
        while offset &+ 16 <= end {
            if let index = self.loadVector(at: offset).firstControlCharacterIndex { return offset &+ index }
            offset &+= 16
        }
        if offset &+ 8 <= end {
            // Fewer than 16 bytes remain, so load the first eight and the last eight as one overlapping vector.
            guard let index = self.loadVector(lowHalfAt: offset, highHalfAt: end &- 8).firstControlCharacterIndex else {
                return end
            }
            return index < 8 ? offset &+ index : end &- 16 &+ index
        }
        while offset < end, !ByteClass.isControl(self[octet: offset]) { offset &+= 1 }
        return offset
    }

    /// The offset of the first non-token byte in `start..<end`, or `end`.
    @inline(__always)
    func tokenEnd(from start: Int, to end: Int) -> Int {
        var offset = start
        // Skip letters and hyphens 16 bytes at a time, since most header names contain nothing else.
        while offset &+ 16 <= end {
            let index = self.loadVector(at: offset).firstNonLetterOrHyphen
            offset &+= index ?? 16
            if index != nil { break }
        }
        while offset < end, ByteClass.isTokenByte(self[octet: offset]) { offset &+= 1 }
        return offset
    }

    /// The offset of the first `byte` in `start..<end`, or `end`.
    @inline(__always)
    func firstIndex(of byte: UInt8, from start: Int, to end: Int) -> Int {
        var offset: Int = start
        while offset &+ 16 <= end {
            if let index = self.loadVector(at: offset).firstLane(equalTo: byte) { return offset &+ index }
            offset &+= 16
        }
        while offset < end, self[octet: offset] != byte { offset &+= 1 }
        return offset
    }

    /// The offset of the first quote, backslash or byte below the space in `start..<end`, or `end`.
    package func firstJSONStringDelimiter(from start: Int, to end: Int) -> Int {
        var offset: Int = start
        while offset &+ 16 <= end {
            if let index = self.loadVector(at: offset).firstJSONStringDelimiter { return offset &+ index }
            offset &+= 16
        }
        while offset < end {
            let byte: UInt8 = self[octet: offset]
            if byte < Octet.space || byte == Octet.quote || byte == Octet.backslash { break }
            offset &+= 1
        }
        return offset
    }

    /// Whether the first `count` bytes, at least eight, are all lowercase letters or hyphens.
    @inline(__always)
    func isLowercaseOrHyphens(count: Int) -> Bool {
        var (low, high): (Int, Int) = (0, count &- 8)
        // Check eight bytes from each end until the two meet.
        while self.loadVector(lowHalfAt: low, highHalfAt: high).isLowercaseOrHyphens {
            if low &+ 8 >= high { return true }
            (low, high) = (low &+ 8, high &- 8)
        }
        return false
    }

    @inline(__always)
    private func loadVector(at offset: Int) -> ByteVector {
        self.loadUnaligned(fromByteOffset: offset, as: ByteVector.self)
    }

    /// Builds a SIMD vector from the eight bytes at `lowOffset` and the eight bytes at `highOffset`.
    @inline(__always)
    private func loadVector(lowHalfAt lowOffset: Int, highHalfAt highOffset: Int) -> ByteVector {
        let words = SIMD2<UInt64>(self.loadWord(at: lowOffset).littleEndian, self.loadWord(at: highOffset).littleEndian)
        return unsafeBitCast(words, to: ByteVector.self)
    }
}

extension ByteVector {
    @inline(__always)
    fileprivate var firstControlCharacterIndex: Int? {
        Self.firstTrueIndex(
            (self .< ByteVector(repeating: Octet.space)) .| (self .== ByteVector(repeating: Octet.delete))
        )
    }

    @inline(__always)
    fileprivate var firstJSONStringDelimiter: Int? {
        let (isQuote, isBackslash) = (
            self .== ByteVector(repeating: Octet.quote), self .== ByteVector(repeating: Octet.backslash)
        )
        return Self.firstTrueIndex((self .< ByteVector(repeating: Octet.space)) .| isQuote .| isBackslash)
    }

    @inline(__always)
    fileprivate var firstNonLetterOrHyphen: Int? {
        let letterIndex = (self | ByteVector(repeating: 0x20)) &- ByteVector(repeating: UInt8(ascii: "a"))
        return Self.firstTrueIndex(
            (letterIndex .>= ByteVector(repeating: 26)) .& (self .!= ByteVector(repeating: UInt8(ascii: "-")))
        )
    }

    @inline(__always)
    fileprivate var isLowercaseOrHyphens: Bool {
        let letterIndex: ByteVector = self &- ByteVector(repeating: UInt8(ascii: "a"))
        return Self.firstTrueIndex(
            (letterIndex .>= ByteVector(repeating: 26)) .& (self .!= ByteVector(repeating: UInt8(ascii: "-")))
        ) == nil
    }

    @inline(__always)
    fileprivate func firstLane(equalTo byte: UInt8) -> Int? {
        Self.firstTrueIndex(self .== ByteVector(repeating: byte))
    }

    /// The index of the first true element of a mask, if any.
    @inline(__always)
    private static func firstTrueIndex(_ result: SIMDMask<SIMD16<Int8>>) -> Int? {
        let halves = unsafeBitCast(result, to: SIMD2<UInt64>.self)
        let (low, high) = (UInt64(littleEndian: halves.x), UInt64(littleEndian: halves.y))
        guard low | high != 0 else { return nil }
        return (low != 0 ? low.trailingZeroBitCount : 64 &+ high.trailingZeroBitCount) &>> 3
    }
}
