/// Parses a list with q-values, such as Accept or Accept-Encoding (RFC 9110 section 12.4.2).
struct QualityValueList: Sequence, IteratorProtocol {
    /// One list item, such as `gzip` or `text/html`, with its q-value but no other parameters.
    struct Member {
        let name: UnsafeRawBufferPointer
        /// The q-value in thousandths, from 0 (not acceptable) to 1,000.
        let quality: Int
    }

    private var rest: UnsafeRawBufferPointer

    init(_ list: UnsafeRawBufferPointer) { self.rest = list }

    mutating func next() -> Member? {
        while !self.rest.isEmpty {
            let member = UnsafeRawBufferPointer(rebasing: self.rest[..<self.memberEnd])
            self.rest = UnsafeRawBufferPointer(rebasing: self.rest.dropFirst(member.count + 1))
            let parts = member.split(separator: Octet.semicolon, omittingEmptySubsequences: false)
            let name = LenientHeader.trimmed(UnsafeRawBufferPointer(rebasing: parts[0]))
            guard !name.isEmpty else { continue }
            let qualities = parts.dropFirst().compactMap { Self.quality(UnsafeRawBufferPointer(rebasing: $0)) }
            return Member(name: name, quality: qualities.first ?? 1_000)
        }
        return nil
    }

    /// The offset of the first unquoted comma, or the end of the list.
    private var memberEnd: Int {
        var isQuoted = false
        for (index, byte) in self.rest.enumerated() {
            if byte == Octet.quote { isQuoted.toggle() }
            if byte == Octet.comma, !isQuoted { return index }
        }
        return self.rest.count
    }

    /// Parses a `q` parameter.
    ///
    /// Returns 0 if it is malformed and nil for any other parameter.
    private static func quality(_ parameter: UnsafeRawBufferPointer) -> Int? {
        let text = LenientHeader.trimmed(parameter)
        guard text.count >= 2, ASCII.lowercased(text[0]) == UInt8(ascii: "q"), text[1] == Octet.equals else {
            return nil
        }
        let digits = text.dropFirst(2).filter { $0 != Octet.dot }
        let hasDot = text.count > 3 ? text[3] == Octet.dot : true
        guard (1...4).contains(digits.count), digits.allSatisfy({ ByteClass.isDigit($0) }), hasDot else { return 0 }
        var number = digits.reduce(0) { $0 * 10 + Int($1 - Octet.zero) }
        for _ in digits.count..<4 { number *= 10 }
        return number <= 1_000 ? number : 0
    }
}
