/// Parses dates in headers (RFC 9110 section 5.6.7).
package enum HTTPDate {
    private static let months: [Substring] = "jan feb mar apr may jun jul aug sep oct nov dec".split(separator: " ")
    /// What follows the weekday in the current and obsolete formats, with 0 for a digit and `a` for a letter.
    private static let shapes: [String] = [
        ", 00 aaa 0000 00:00:00 aaa", ", 00-aaa-00 00:00:00 aaa", " aaa 00 00:00:00 0000", " aaa  0 00:00:00 0000",
    ]
    private static let maxLength: Int = 64

    /// Parses a date to Unix seconds; nil if it is invalid.
    ///
    /// Unless `isStrict`, separators and leading zeros may differ from the standard.
    package static func parse(_ bytes: some Collection<UInt8>, isStrict: Bool = false) -> Int? {
        guard !bytes.isEmpty, bytes.count <= self.maxLength else { return nil }
        let text: ArraySlice<UInt8> = bytes.map(ASCII.lowercased).drop(while: self.isLetter)
        if isStrict {
            let shape: [UInt8] = text.map { ByteClass.isDigit($0) ? Octet.zero : self.isLetter($0) ? 0x61 : $0 }
            guard self.shapes.contains(where: { $0.utf8.elementsEqual(shape) }) else { return nil }
        }
        var words: [String] = text.split { " ,-:".utf8.contains($0) }.map { String(decoding: $0, as: UTF8.self) }
        // The format of asctime(3) has another order, and no time zone.
        if words.count == 6 { words = [1, 0, 5, 2, 3, 4].map { words[$0] } + ["gmt"] }
        guard words.count == 7, words[6] == "gmt", let month = self.months.firstIndex(of: words[1][...]),
            let day = Int(words[0]), var year = Int(words[2]), let hour = Int(words[3]), let minute = Int(words[4]),
            let second = Int(words[5]), hour < 24, minute < 60, second <= 60
        else { return nil }
        if words[2].utf8.count <= 2 { year += year < 69 ? 2_000 : 1_900 }
        return self.midnight(year: year, month: month + 1, day: day).map { $0 + hour * 3_600 + minute * 60 + second }
    }

    /// Returns the Unix seconds at the start of a day in UTC; nil if there is no such day.
    package static func midnight(year: Int, month: Int, day: Int) -> Int? {
        guard (1...12).contains(month), (1...31).contains(day), (1...9_999).contains(year) else { return nil }
        // Years are counted from March, so that a leap day comes last.
        let shifted: Int = month > 2 ? year : year - 1
        let days: Int = shifted * 365 + shifted / 4 - shifted / 100 + shifted / 400
        return (days + ((month + 9) % 12 * 153 + 2) / 5 + day - 1 - 719_468) * 86_400
    }

    private static func isLetter(_ byte: UInt8) -> Bool { UInt8(ascii: "a")...UInt8(ascii: "z") ~= byte }
}
