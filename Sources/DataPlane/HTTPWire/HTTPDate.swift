/// Parses dates in headers (RFC 9110 section 5.6.7).
package enum HTTPDate {
    private static let months: [StaticString] = [
        "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
    ]
    /// What follows the weekday in the current and obsolete formats, with 0 for a digit and `a` for a letter.
    private static let shapes: [StaticString] = [
        ", 00 aaa 0000 00:00:00 aaa", ", 00-aaa-00 00:00:00 aaa", " aaa 00 00:00:00 0000", " aaa  0 00:00:00 0000",
    ]
    private static let maxLength: Int = 64

    /// Parses a date to Unix seconds; nil if it is invalid.
    ///
    /// Unless `isStrict`, separators and leading zeros may differ from the standard.
    package static func parse(_ bytes: UnsafeRawBufferPointer, isStrict: Bool = false) -> Int? {
        guard !bytes.isEmpty, bytes.count <= self.maxLength else { return nil }
        var rest: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: bytes.drop(while: self.isLetter))
        if isStrict, !self.shapes.contains(where: { self.text(rest, hasShape: $0) }) { return nil }
        let (first, second) = (self.readWord(&rest), self.readWord(&rest))
        // The format of asctime(3) has another order, and no time zone.
        let isASCTime: Bool = first.first.map(self.isLetter) == true
        let (dayWord, monthWord) = isASCTime ? (second, first) : (first, second)
        let earlyYear: UnsafeRawBufferPointer? = isASCTime ? nil : self.readWord(&rest)
        guard let time = self.readTime(&rest) else { return nil }
        let yearWord: UnsafeRawBufferPointer = earlyYear ?? self.readWord(&rest)
        guard isASCTime || ASCII.equals(self.readWord(&rest), "gmt"), self.readWord(&rest).isEmpty,
            let month = self.months.firstIndex(where: { ASCII.equals(monthWord, $0) }),
            let day = self.number(dayWord), var year = self.number(yearWord)
        else { return nil }
        if yearWord.count <= 2 { year += year < 69 ? 2_000 : 1_900 }
        return self.midnight(year: year, month: month + 1, day: day).map { $0 + time }
    }

    package static func parse(_ bytes: some Collection<UInt8>, isStrict: Bool = false) -> Int? {
        Array(bytes).withUnsafeBytes { self.parse($0, isStrict: isStrict) }
    }

    /// Returns the Unix seconds at the start of a day in UTC; nil if there is no such day.
    package static func midnight(year: Int, month: Int, day: Int) -> Int? {
        guard (1...12).contains(month), (1...31).contains(day), (1...9_999).contains(year) else { return nil }
        // Years are counted from March, so that a leap day comes last.
        let shifted: Int = month > 2 ? year : year - 1
        let days: Int = shifted * 365 + shifted / 4 - shifted / 100 + shifted / 400
        return (days + ((month + 9) % 12 * 153 + 2) / 5 + day - 1 - 719_468) * 86_400
    }

    private static func text(_ text: UnsafeRawBufferPointer, hasShape shape: StaticString) -> Bool {
        text.elementsEqual(UnsafeRawBufferPointer(shape)) {
            $1 == (ByteClass.isDigit($0) ? Octet.zero : self.isLetter($0) ? UInt8(ascii: "a") : $0)
        }
    }

    /// Removes the next word from `rest`; the word is empty at the end.
    private static func readWord(_ rest: inout UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        let word: Slice<UnsafeRawBufferPointer> = rest.drop(while: self.isSeparator).prefix { !self.isSeparator($0) }
        defer { rest = UnsafeRawBufferPointer(rebasing: rest[word.endIndex...]) }
        return UnsafeRawBufferPointer(rebasing: word)
    }

    /// Removes the time of day from `rest`, and returns it in seconds.
    private static func readTime(_ rest: inout UnsafeRawBufferPointer) -> Int? {
        guard let hour = self.number(self.readWord(&rest)), let minute = self.number(self.readWord(&rest)),
            let second = self.number(self.readWord(&rest)), hour < 24, minute < 60, second <= 60
        else { return nil }
        return hour * 3_600 + minute * 60 + second
    }

    /// Parses digits; a number that is too large for any field becomes 10,000.
    private static func number(_ word: UnsafeRawBufferPointer) -> Int? {
        guard !word.isEmpty, word.allSatisfy(ByteClass.isDigit) else { return nil }
        return word.reduce(0) { min(10_000, $0 * 10 + Int($1 - Octet.zero)) }
    }

    private static func isSeparator(_ byte: UInt8) -> Bool {
        byte == Octet.space || byte == Octet.comma || byte == Octet.colon || byte == UInt8(ascii: "-")
    }

    private static func isLetter(_ byte: UInt8) -> Bool { (byte | 0x20) &- UInt8(ascii: "a") < 26 }
}
