/// Parses RFC 3339 and HTTP dates into Unix seconds.
enum TimestampParser {
    private static let months = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]

    /// Parses RFC 3339, such as `2026-12-22T19:43:03Z`, with an optional fraction or UTC offset.
    static func parseRFC3339(_ text: String) -> Int? {
        let characters = Array(text.utf8)
        guard characters.count >= 20, characters[10] | 0x20 == UInt8(ascii: "t"),
            let year = parseDigits(characters[0..<4]), let month = parseDigits(characters[5..<7]),
            let day = parseDigits(characters[8..<10]), let time = parseTimeOfDay(characters[11..<19])
        else { return nil }
        var rest = characters[19...]
        if rest.first == UInt8(ascii: ".") { rest = rest.dropFirst().drop { $0 >= 0x30 && $0 <= 0x39 } }
        guard let date = unixSeconds(year: year, month: month, day: day) else { return nil }
        if rest.count == 1, rest.first.map({ $0 | 0x20 }) == UInt8(ascii: "z") { return date + time }
        guard rest.count == 6, let sign = rest.popFirst(), [UInt8(ascii: "+"), UInt8(ascii: "-")].contains(sign),
            let hours = parseDigits(rest.prefix(2)), let minutes = parseDigits(rest.suffix(2))
        else { return nil }
        let offset = hours * 3_600 + minutes * 60
        return date + time + (sign == UInt8(ascii: "+") ? -offset : offset)
    }

    /// Parses an HTTP date, such as `Tue, 22 Dec 2026 19:43:03 GMT` (RFC 9110 section 5.6.7).
    static func parseHTTPDate(_ text: String) -> Int? {
        let parts = text.split(separator: " ")
        guard parts.count == 6, parts[5] == "GMT", let day = parseDigits(Array(parts[1].utf8)[...]),
            let month = months.firstIndex(of: parts[2].lowercased()), let year = parseDigits(Array(parts[3].utf8)[...]),
            let time = parseTimeOfDay(Array(parts[4].utf8)[...]),
            let date = unixSeconds(year: year, month: month + 1, day: day)
        else { return nil }
        return date + time
    }

    /// Parses a time such as `19:43:03` into seconds.
    private static func parseTimeOfDay(_ text: ArraySlice<UInt8>) -> Int? {
        let parts = text.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        guard parts.count == 3, let hour = parseDigits(parts[0]), let minute = parseDigits(parts[1]),
            let second = parseDigits(parts[2]), hour < 24, minute < 60, second <= 60
        else { return nil }
        return hour * 3_600 + minute * 60 + second
    }

    /// Converts a date to Unix seconds at midnight UTC.
    ///
    /// Years are counted from March, so a leap day comes last.
    private static func unixSeconds(year: Int, month: Int, day: Int) -> Int? {
        guard (1...12).contains(month), (1...31).contains(day), (1_970...9_999).contains(year) else { return nil }
        let shifted = month > 2 ? year : year - 1
        let days = shifted * 365 + shifted / 4 - shifted / 100 + shifted / 400
        return (days + ((month + 9) % 12 * 153 + 2) / 5 + day - 1 - 719_468) * 86_400
    }

    private static func parseDigits(_ digits: ArraySlice<UInt8>) -> Int? {
        guard (1...4).contains(digits.count), digits.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else { return nil }
        return digits.reduce(0) { $0 * 10 + Int($1 - 0x30) }
    }
}
