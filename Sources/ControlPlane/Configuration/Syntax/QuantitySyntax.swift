/// Parses and formats the configuration's numbers, durations and sizes.
package enum QuantitySyntax {
    /// Parses a decimal integer; nil if it has a `+` sign, leading zeros, underscores or other extra characters.
    package static func parseInteger(_ text: String) -> Int? {
        guard text.hasPrefix("-") else { return parseUnsignedInteger(text) }
        return parseUnsignedInteger(String(text.dropFirst())).map { -$0 }
    }

    /// Parses a decimal integer without a sign, so that even `-0` is rejected.
    package static func parseUnsignedInteger(_ text: String) -> Int? {
        isDigits(text[...]) && (text == "0" || text.first != "0") ? Int(text) : nil
    }

    /// Parses a duration such as `250ms`, `2m`, `1m30s`, `5 s`, `5sec` or `0`.
    ///
    /// Each component is an integer with a unit, and larger units come first.
    package static func parseDuration(_ text: String) -> Duration? {
        if text == "0" { return .zero }
        var rest = text[...]
        var sum = 0
        var smallest = Int.max
        repeat {
            let (number, name, after) = splitNumberAndUnit(of: rest)
            guard let number, let unit = durationUnits.first(where: { $0.names.contains(name) })?.milliseconds,
                unit < smallest, let value = checkedProduct(number, unit)
            else { return nil }
            let (total, overflow) = sum.addingReportingOverflow(value)
            guard !overflow else { return nil }
            (sum, smallest, rest) = (total, unit, after)
        } while !rest.isEmpty
        return .milliseconds(sum)
    }

    /// Parses `512B`, `64KiB`, `1MiB`, `1GiB`, `64 KiB`, `64Ki` or `0` as bytes, ignoring case.
    ///
    /// `KB` and `MB` are rejected because they are ambiguous.
    package static func parseByteSize(_ text: String) -> Int? {
        if text == "0" { return 0 }
        let (number, name, after) = splitNumberAndUnit(of: text[...])
        let lower = name.lowercased()
        let unit = sizeUnits.first { unit in
            let known = unit.name.lowercased()
            return lower == known || unit.bytes > 1 && lower == known.dropLast() || unit.bytes == 1 && lower == "bytes"
        }
        guard let unit, after.isEmpty else { return nil }
        return number.flatMap { checkedProduct($0, unit.bytes) }
    }

    /// Formats a duration in the largest unit that gives a whole number.
    package static func format(_ duration: Duration) -> String {
        let parts = duration.components
        let milliseconds = parts.seconds * 1_000 + parts.attoseconds / 1_000_000_000_000_000
        for (unit, size) in [("h", 3_600_000), ("m", 60_000), ("s", 1_000)] as [(String, Int64)]
        where milliseconds != 0 && milliseconds.isMultiple(of: size) {
            return "\(milliseconds / size)\(unit)"
        }
        return milliseconds == 0 ? "0s" : "\(milliseconds)ms"
    }

    /// Formats a byte count in the largest unit that gives a whole number.
    package static func format(bytes: Int) -> String {
        let unit = sizeUnits.first { bytes >= $0.bytes && bytes.isMultiple(of: $0.bytes) }
        return unit.map { "\(bytes / $0.bytes)\($0.name)" } ?? "\(bytes)B"
    }

    /// Returns a suggested fix for an invalid duration value, if any.
    package static func invalidDurationHint(_ text: String) -> String? {
        if parseInteger(text) != nil { return "add a unit, such as \(text)s" }
        return text.contains(".") ? "use a whole number and a smaller unit" : nil
    }

    /// Returns a suggested fix for an invalid size value, if any.
    package static func invalidSizeHint(_ text: String) -> String? {
        if parseInteger(text) != nil { return "add a unit, such as \(text)B" }
        let (number, name, _) = splitNumberAndUnit(of: text[...])
        let meant = sizeUnits.first { sizeUnitPrefix($0.name) == sizeUnitPrefix(name) }
        guard let number, let meant else { return nil }
        return "write \(number)\(meant.name)"
    }

    private static let durationUnits: [(names: [String], milliseconds: Int)] = [
        (["ms", "msec", "msecs", "millisecond", "milliseconds"], 1),
        (["s", "sec", "secs", "second", "seconds"], 1_000),
        (["m", "min", "mins", "minute", "minutes"], 60_000),
        (["h", "hr", "hrs", "hour", "hours"], 3_600_000),
        (["d", "day", "days"], 86_400_000),
    ]

    private static let sizeUnits: [(name: String, bytes: Int)] = [
        ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1),
    ]

    private static func sizeUnitPrefix(_ unit: String) -> String {
        unit.lowercased().filter { $0 != "i" && $0 != "b" }
    }

    /// Splits off a leading number and unit, which may be separated by spaces.
    private static func splitNumberAndUnit(of text: Substring) -> (number: Int?, unit: String, rest: Substring) {
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        let unit = text[digits.endIndex...].drop { $0 == " " }
        let name = unit.prefix { $0.isASCII && $0.isLetter }
        return (parseInteger(String(digits)), String(name), unit[name.endIndex...].drop { $0 == " " })
    }

    private static func checkedProduct(_ number: Int, _ factor: Int) -> Int? {
        let (product, overflow) = number.multipliedReportingOverflow(by: factor)
        return overflow ? nil : product
    }

    private static func isDigits(_ text: Substring) -> Bool {
        !text.isEmpty && text.utf8.allSatisfy { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
    }
}
