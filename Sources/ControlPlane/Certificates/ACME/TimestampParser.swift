import HTTPWire

/// Parses RFC 3339 dates into Unix seconds.
enum TimestampParser {
    /// Parses RFC 3339, such as `2026-12-22T19:43:03Z`, with an optional fraction or UTC offset.
    static func parseRFC3339(_ text: String) -> Int? {
        let characters = Array(text.utf8)
        guard characters.count >= 20, characters[10] | 0x20 == UInt8(ascii: "t"),
            let year = parseDigits(characters[0..<4]), let month = parseDigits(characters[5..<7]),
            let day = parseDigits(characters[8..<10]), let time = parseTimeOfDay(characters[11..<19])
        else { return nil }
        var rest = characters[19...]
        if rest.first == UInt8(ascii: ".") { rest = rest.dropFirst().drop { $0 >= 0x30 && $0 <= 0x39 } }
        guard year >= 1_970, let date = HTTPDate.midnight(year: year, month: month, day: day) else { return nil }
        if rest.count == 1, rest.first.map({ $0 | 0x20 }) == UInt8(ascii: "z") { return date + time }
        guard rest.count == 6, let sign = rest.popFirst(), [UInt8(ascii: "+"), UInt8(ascii: "-")].contains(sign),
            let hours = parseDigits(rest.prefix(2)), let minutes = parseDigits(rest.suffix(2))
        else { return nil }
        let offset = hours * 3_600 + minutes * 60
        return date + time + (sign == UInt8(ascii: "+") ? -offset : offset)
    }

    /// Parses a time such as `19:43:03` into seconds.
    private static func parseTimeOfDay(_ text: ArraySlice<UInt8>) -> Int? {
        let parts = text.split(separator: UInt8(ascii: ":"), omittingEmptySubsequences: false)
        guard parts.count == 3, let hour = parseDigits(parts[0]), let minute = parseDigits(parts[1]),
            let second = parseDigits(parts[2]), hour < 24, minute < 60, second <= 60
        else { return nil }
        return hour * 3_600 + minute * 60 + second
    }

    private static func parseDigits(_ digits: ArraySlice<UInt8>) -> Int? {
        guard (1...4).contains(digits.count), digits.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else { return nil }
        return digits.reduce(0) { $0 * 10 + Int($1 - 0x30) }
    }
}
