/// The line before a chunk's data: `SIZE [extensions] CRLF`, the size in hexadecimal (RFC 9112, section 7.1).
package struct ChunkSizeLine: Equatable, Sendable {
    /// The longest line that `write` writes, in bytes.
    package static let maxLength = 18

    /// The size of the chunk's data in bytes, at most 2^62.
    let size: UInt64
    /// The length of the line, its CRLF included.
    let length: Int
    /// Whether the line has no extensions, leading zeros or whitespace.
    let isCanonical: Bool
    /// Whether the chunk-size line had invalid syntax that the parser tolerated.
    let usedLenientParsing: Bool

    /// Thrown when parsing cannot reach the end of the line.
    enum ParseInterruption: Error {
        case incomplete
        case failed(ChunkedError)
    }

    /// The length of the line that `write` writes for `size`.
    package static func length(forSize size: UInt64) -> Int { max(1, (67 - size.leadingZeroBitCount) / 4) + 2 }

    /// Writes `size` in hexadecimal and CRLF, and returns their length: 3 to 18 bytes.
    ///
    /// - Precondition: `target` holds at least `maxLength` bytes.
    package static func write(_ size: UInt64, into target: UnsafeMutableRawBufferPointer) -> Int {
        precondition(target.count >= maxLength, "the buffer is too small for a chunk-size line")
        let digits = length(forSize: size) - 2
        for index in 0..<digits {
            let digit = UInt8(truncatingIfNeeded: size &>> UInt64(4 * (digits - 1 - index))) & 0xF
            target[index] = digit < 10 ? Octet.zero + digit : 0x57 + digit
        }
        target[digits] = Octet.carriageReturn
        target[digits + 1] = Octet.lineFeed
        return digits + 2
    }

    /// Parses the line at `base`; reads nothing at or beyond `endOffset`.
    @inline(__always)
    static func parse(_ base: UnsafeRawPointer, endOffset: Int, sentBy sender: HTTPMessageSenderRole)
        throws(ParseInterruption)
        -> ChunkSizeLine
    {
        var offset = 0
        if sender == .backend { offset = try skipWhitespace(base, from: 0, to: endOffset) }
        let start = offset
        var size: UInt64 = 0
        while offset < endOffset, ByteClass.isHexDigit(base[octet: offset]) {
            guard size <= .max &>> 4, offset < start + 16 || sender == .backend else { throw .failed(.malformedSize) }
            let byte = base[octet: offset]
            // Decode the hex digit without branching: take its low four bits, and add 9 for a letter, which has bit 6 set.
            size = size &<< 4 | UInt64(byte & 0xF &+ (byte &>> 6) &* 9)
            offset &+= 1
        }
        guard size <= FramingHeaderSummary.maxContentLength else { throw .failed(.malformedSize) }
        guard offset < endOffset else { throw .incomplete }
        guard offset > start else { throw .failed(.malformedSize) }
        let hasLeadingZeros = base[octet: start] == Octet.zero && offset > start + 1
        if base[octet: offset] == Octet.carriageReturn, start == 0 {
            guard offset + 1 < endOffset else { throw .incomplete }
            guard base[octet: offset + 1] == Octet.lineFeed else { throw .failed(.malformedSize) }
            return ChunkSizeLine(
                size: size,
                length: offset + 2,
                isCanonical: !hasLeadingZeros,
                usedLenientParsing: false
            )
        }
        let isPadded = start > 0 || ByteClass.isSpaceOrTab(base[octet: offset])
        switch sender {
        case .client:
            offset = try extensionsEnd(base, from: offset, to: endOffset)
            guard offset + 1 < endOffset else { throw .incomplete }
            guard base[octet: offset + 1] == Octet.lineFeed else { throw .failed(.malformedSize) }
            return ChunkSizeLine(size: size, length: offset + 2, isCanonical: false, usedLenientParsing: false)
        case .backend:
            let lineFeed = try lenientLineEnd(base, from: offset, to: endOffset)
            let isBare = base[octet: lineFeed - 1] != Octet.carriageReturn
            return ChunkSizeLine(
                size: size,
                length: lineFeed + 1,
                isCanonical: false,
                usedLenientParsing: isPadded || isBare
            )
        }
    }

    /// The offset of the LF that ends a backend's size line, skipping extensions without validation.
    private static func lenientLineEnd(_ base: UnsafeRawPointer, from start: Int, to end: Int) throws(ParseInterruption)
        -> Int
    {
        switch base[octet: start] {
        case Octet.space, Octet.tab, Octet.semicolon, Octet.carriageReturn, Octet.lineFeed: break
        default: throw .failed(.malformedSize)
        }
        var offset = start
        while offset < end, base[octet: offset] != Octet.lineFeed { offset += 1 }
        guard offset < end else { throw .incomplete }
        return offset
    }

    /// Validates the chunk extensions (`;name=value`) after a chunk size and returns the offset of the CR that follows them.
    ///
    /// Whitespace is allowed around `;` and `=` (RFC 9110, section 5.6.3), and after a size without extensions, where
    /// some senders put it.
    private static func extensionsEnd(_ base: UnsafeRawPointer, from start: Int, to end: Int) throws(ParseInterruption)
        -> Int
    {
        var offset = try skipWhitespace(base, from: start, to: end)
        if base[octet: offset] == Octet.carriageReturn { return offset }
        guard base[octet: offset] == Octet.semicolon else { throw .failed(.malformedSize) }
        while true {
            offset = try skipWhitespace(base, from: offset + 1, to: end)
            var textEnd = try tokenEnd(base, from: offset, to: end)
            offset = try skipWhitespace(base, from: textEnd, to: end)
            if base[octet: offset] == Octet.equals {
                offset = try skipWhitespace(base, from: offset + 1, to: end)
                textEnd =
                    base[octet: offset] == Octet.quote
                    ? try quotedStringEnd(base, from: offset + 1, to: end)
                    : try tokenEnd(base, from: offset, to: end)
                offset = try skipWhitespace(base, from: textEnd, to: end)
            }
            if base[octet: offset] == Octet.semicolon { continue }
            guard base[octet: offset] == Octet.carriageReturn, offset == textEnd else {
                throw .failed(.malformedExtension)
            }
            return offset
        }
    }

    /// Returns the offset after any spaces and tabs; always less than `end`.
    private static func skipWhitespace(_ base: UnsafeRawPointer, from start: Int, to end: Int) throws(ParseInterruption)
        -> Int
    {
        var offset = start
        while offset < end, ByteClass.isSpaceOrTab(base[octet: offset]) { offset += 1 }
        guard offset < end else { throw .incomplete }
        return offset
    }

    /// Returns the offset after a non-empty token; always less than `end`.
    private static func tokenEnd(_ base: UnsafeRawPointer, from start: Int, to end: Int) throws(ParseInterruption)
        -> Int
    {
        var offset = start
        while offset < end, ByteClass.isTokenByte(base[octet: offset]) { offset += 1 }
        guard offset < end else { throw .incomplete }
        guard offset > start else { throw .failed(.malformedExtension) }
        return offset
    }

    /// Returns the offset after a quoted string; always less than `end`.
    private static func quotedStringEnd(_ base: UnsafeRawPointer, from start: Int, to end: Int)
        throws(ParseInterruption)
        -> Int
    {
        var offset = start
        while offset < end, base[octet: offset] != Octet.quote {
            let byte = base[octet: offset]
            if ByteClass.isControl(byte), byte != Octet.tab { throw .failed(.malformedExtension) }
            if byte == Octet.backslash {
                guard offset + 1 < end else { throw .incomplete }
                let escaped = base[octet: offset + 1]
                if ByteClass.isControl(escaped), escaped != Octet.tab { throw .failed(.malformedExtension) }
                offset += 1
            }
            offset += 1
        }
        guard offset + 1 < end else { throw .incomplete }
        return offset + 1
    }
}
