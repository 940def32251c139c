/// Parses a list with q-values, such as Accept or Accept-Encoding (RFC 9110 section 12.4.2).
struct QualityValueList: Sequence, IteratorProtocol {
    /// One list item, such as `gzip` or `text/html`, with its q-value but no other parameters.
    struct Member {
        let name: UnsafeRawBufferPointer
        /// The q-value in thousandths, from 0 (not acceptable) to 1,000.
        let quality: Int
    }

    private var unparsedBytes: UnsafeRawBufferPointer

    init(_ list: UnsafeRawBufferPointer) { self.unparsedBytes = list }

    mutating func next() -> Member? {
        while !self.unparsedBytes.isEmpty {
            let member = UnsafeRawBufferPointer(rebasing: self.unparsedBytes[..<self.currentItemEnd])
            self.unparsedBytes = UnsafeRawBufferPointer(rebasing: self.unparsedBytes.dropFirst(member.count + 1))
            var end: Int = member.firstIndex(of: Octet.semicolon) ?? member.count
            let name = LenientlyParsedHeader.trimmed(UnsafeRawBufferPointer(rebasing: member[..<end]))
            guard !name.isEmpty else { continue }
            var quality: Int?
            while quality == nil, end < member.count {
                let start: Int = end + 1
                end = member[start...].firstIndex(of: Octet.semicolon) ?? member.count
                quality = Self.parseQValue(UnsafeRawBufferPointer(rebasing: member[start..<end]))
            }
            return Member(name: name, quality: quality ?? 1_000)
        }
        return nil
    }

    /// The offset of the first unquoted comma, or the end of the list.
    private var currentItemEnd: Int {
        var isQuoted = false
        for (index, byte) in self.unparsedBytes.enumerated() {
            if byte == Octet.quote { isQuoted.toggle() }
            if byte == Octet.comma, !isQuoted { return index }
        }
        return self.unparsedBytes.count
    }

    /// Parses a `q` parameter.
    ///
    /// Returns 0 if it is malformed and nil for any other parameter.
    private static func parseQValue(_ parameter: UnsafeRawBufferPointer) -> Int? {
        let text = LenientlyParsedHeader.trimmed(parameter)
        guard text.count >= 2, ASCII.lowercased(text[0]) == UInt8(ascii: "q"), text[1] == Octet.equals else {
            return nil
        }
        let digits = text.dropFirst(2).lazy.filter { $0 != Octet.dot }
        let hasDot = text.count > 3 ? text[3] == Octet.dot : true
        guard (1...4).contains(digits.count), digits.allSatisfy({ ByteClass.isDigit($0) }), hasDot else { return 0 }
        var number = digits.reduce(0) { $0 * 10 + Int($1 - Octet.zero) }
        for _ in digits.count..<4 { number *= 10 }
        return number <= 1_000 ? number : 0
    }
}
