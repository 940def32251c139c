/// A parsing cursor over the bytes of a message head.
///
/// Each method throws `.incomplete` if the input ends early and `.failed` at the first invalid byte. None reads at or
/// beyond `end`.
struct HeadScanner {
    let base: UnsafeRawPointer
    let end: Int
    var position: Int

    @inline(__always)
    init(_ base: UnsafeRawPointer, from start: Int = 0, to end: Int) {
        self.base = base
        self.end = end
        position = start
    }

    /// Consumes a CRLF.
    ///
    /// The current byte must be a control character.
    @inline(__always)
    mutating func consumeCRLF(orElse error: HeadParseError) throws(HeadScanError) {
        guard base[octet: position] == Octet.carriageReturn else {
            throw .failed(base[octet: position] == Octet.lineFeed ? .bareLineFeed : error)
        }
        guard position &+ 1 < end else { throw .incomplete }
        guard base[octet: position &+ 1] == Octet.lineFeed else { throw .failed(.bareCarriageReturn) }
        position &+= 2
    }

    /// Skips visible characters, spaces and tabs up to the next control character.
    @inline(__always)
    mutating func skipToControlCharacter() throws(HeadScanError) {
        position = base.firstControlCharacterIndex(from: position, to: end)
        while position < end, base[octet: position] == Octet.tab {
            position = base.firstControlCharacterIndex(from: position &+ 1, to: end)
        }
        guard position < end else { throw .incomplete }
    }

    /// Consumes the empty line that ends a header section.
    ///
    /// Returns false if it is not next.
    @inline(__always)
    mutating func consumeEndOfHeaders() throws(HeadScanError) -> Bool {
        guard position < end else { throw .incomplete }
        guard base[octet: position] == Octet.carriageReturn else { return false }
        try consumeCRLF(orElse: .bareCarriageReturn)
        return true
    }

    /// Parses one header line (RFC 9112, section 5).
    ///
    /// The caller fills in `knownHeader`.
    @inline(__always)
    mutating func parseHeaderLine() throws(HeadScanError) -> HeaderField {
        let start = position
        position = base.tokenEnd(from: start, to: end)
        guard position < end else { throw .incomplete }
        let nameEnd = position
        guard base[octet: nameEnd] == Octet.colon, nameEnd > start else {
            throw .failed(headerNameError(nameStart: start))
        }
        position &+= 1
        while position < end, ByteClass.isSpaceOrTab(base[octet: position]) { position &+= 1 }
        let valueStart = position
        try skipToControlCharacter()
        var valueEnd = position
        while valueEnd > valueStart, ByteClass.isSpaceOrTab(base[octet: valueEnd &- 1]) { valueEnd &-= 1 }
        try consumeCRLF(orElse: .malformedHeaderValue)
        return HeaderField(
            name: ByteRange(from: start, to: nameEnd),
            value: ByteRange(from: valueStart, to: valueEnd),
            line: ByteRange(from: start, to: position),
            knownHeader: .other
        )
    }

    /// Classifies the error in a header name that ends at the current position.
    @inline(never)
    private func headerNameError(nameStart: Int) -> HeadParseError {
        let byte = base[octet: position]
        if byte == Octet.lineFeed { return .bareLineFeed }
        if ByteClass.isSpaceOrTab(byte) { return position == nameStart ? .foldedLine : .spaceBeforeColon }
        return .malformedHeaderName
    }

    /// Parses `HTTP/1.x` and returns the minor version, 0 or 1.
    @inline(__always)
    mutating func parseVersion(orElse error: HeadParseError) throws(HeadScanError) -> UInt8 {
        guard position &+ 8 <= end else { throw classifyTruncatedVersion(orElse: error) }
        let word = base.loadWord(at: position)
        let minor = base[octet: position &+ 7]
        if word & 0x00FF_FFFF_FFFF_FFFF != asciiWord("HTTP/1.\0") || !ByteClass.isDigit(minor) {
            throw .failed(versionError(versionBytes: word, minorDigit: minor, orElse: error))
        }
        position &+= 8
        return minor == Octet.zero ? 0 : 1
    }

    /// Distinguishes an unsupported major version from a malformed one.
    @inline(never)
    private func versionError(versionBytes: UInt64, minorDigit: UInt8, orElse error: HeadParseError) -> HeadParseError {
        let isVersion = versionBytes & 0x00FF_00FF_FFFF_FFFF == asciiWord("HTTP/\0.\0")
        let major = UInt8(truncatingIfNeeded: versionBytes &>> 40)
        return isVersion && ByteClass.isDigit(major) && ByteClass.isDigit(minorDigit) ? .versionUnsupported : error
    }

    /// Classifies an HTTP version of fewer than eight bytes: incomplete if it is a valid prefix, otherwise an error.
    @inline(never)
    private func classifyTruncatedVersion(orElse error: HeadParseError) -> HeadScanError {
        let template: StaticString = "HTTP/1.1"
        for index in 0..<(end - position) {
            let byte = base[octet: position + index]
            let isExpected = index == 5 ? ByteClass.isDigit(byte) : byte == template.utf8Start[index]
            guard isExpected else { return .failed(byte == Octet.lineFeed ? .bareLineFeed : error) }
        }
        return .incomplete
    }
}
