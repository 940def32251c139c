/// A leniently parsed header line from a backend.
struct LenientlyParsedHeader {
    let name: UnsafeRawBufferPointer
    /// The value without the whitespace and control characters around it.
    let value: UnsafeRawBufferPointer

    /// Returns nil if the line has no colon or its name is not a token.
    ///
    /// Whitespace before the colon is removed (RFC 9112, section 5.1).
    init?(_ line: UnsafeRawBufferPointer) {
        guard let colon = line.firstIndex(of: Octet.colon) else { return nil }
        var nameEnd = colon
        while nameEnd > 0, ByteClass.isSpaceOrTab(line[nameEnd - 1]) { nameEnd -= 1 }
        let name = UnsafeRawBufferPointer(rebasing: line[..<nameEnd])
        guard !name.isEmpty, name.allSatisfy(ByteClass.isTokenByte) else { return nil }
        self.name = name
        self.value = Self.trimmed(UnsafeRawBufferPointer(rebasing: line[(colon + 1)...]))
    }

    /// Whether a strict parser would read the line the same way.
    func isStrictlyValid(_ line: UnsafeRawBufferPointer) -> Bool {
        line[name.count] == Octet.colon && !line.contains { ByteClass.isControl($0) && $0 != Octet.tab }
    }

    /// Trims leading and trailing whitespace and control characters.
    static func trimmed(_ text: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        var (start, end) = (0, text.count)
        while start < end, isSpaceOrControl(text[start]) { start += 1 }
        while end > start, isSpaceOrControl(text[end - 1]) { end -= 1 }
        return UnsafeRawBufferPointer(rebasing: text[start..<end])
    }

    private static func isSpaceOrControl(_ byte: UInt8) -> Bool { byte == Octet.space || ByteClass.isControl(byte) }

    /// Appends the header as a well-formed line.
    func write(to output: inout [UInt8]) {
        output += name
        output += [Octet.colon, Octet.space]
        Self.writeSanitized(value, to: &output)
        output += [Octet.carriageReturn, Octet.lineFeed]
    }

    /// Appends `text`, replacing control characters other than tab with spaces (RFC 9110, section 5.5).
    static func writeSanitized(_ text: UnsafeRawBufferPointer, to output: inout [UInt8]) {
        output += text.lazy.map { ByteClass.isControl($0) && $0 != Octet.tab ? Octet.space : $0 }
    }
}
