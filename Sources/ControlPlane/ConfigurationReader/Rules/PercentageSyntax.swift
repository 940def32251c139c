import ApusConfiguration

/// The percentages that a key accepts, written as `20%` or `20`.
package struct PercentageSyntax: Sendable {
    static let whole: Self = Self(range: 0...100)
    static let samplingRate: Self = Self(range: 0...100, allowsDecimals: true, isRatioElsewhere: true)
    /// One percent in parts per million, the unit of parsed values.
    static let onePercent: Int = 10_000

    package let range: ClosedRange<Double>
    var allowsDecimals: Bool = false
    /// Whether other programs take this setting as a ratio, so that a number above 0 and up to 1 needs the `%` sign.
    var isRatioElsewhere: Bool = false

    /// The valid values, for error messages and editors.
    var description: String {
        let bounds: String = "\(Self.format(range.lowerBound)) to \(Self.format(range.upperBound))"
        return "a \(allowsDecimals ? "" : "whole ")percentage from \(bounds)"
    }

    /// Parses a percentage as parts per million.
    func parse(_ text: String) -> Int? {
        let hasSign: Bool = text.hasSuffix("%")
        let digits: String = hasSign ? String(text.dropLast()) : text
        let number: Double? =
            allowsDecimals && digits.contains(".")
            ? Double(digits) : QuantitySyntax.parseInteger(digits).map(Double.init)
        guard let number, range.contains(number) else { return nil }
        if isRatioElsewhere, !hasSign, Self.resemblesRatio(number) { return nil }
        let partsPerMillion: Double = number * Double(Self.onePercent)
        // A rate below the resolution would silently become 0.
        return number == 0 || partsPerMillion >= 1 ? Int(partsPerMillion.rounded()) : nil
    }

    /// Returns a suggested fix for an invalid value that may be meant as a ratio.
    func ratioHint(_ text: String) -> String? {
        guard let number = Double(text), Self.resemblesRatio(number) else { return nil }
        let converted: String = Self.format(number * 100)
        let options: [String] = [("\(text)%", "for a percentage"), (converted, "if it is a ratio")]
            .filter { parse($0.0) ?? 0 > 0 }.map { "\($0.0) \($0.1)" }
        return options.isEmpty ? nil : "write " + options.joined(separator: ", or ")
    }

    private static func resemblesRatio(_ number: Double) -> Bool { number > 0 && number <= 1 }

    private static func format(_ percent: Double) -> String {
        let rounded: Double = (percent * Double(onePercent)).rounded() / Double(onePercent)
        return Int(exactly: rounded).map { "\($0)%" } ?? "\(rounded)%"
    }
}

extension ConfigurationValue {
    /// Parses a percentage as parts per million; `keyword` is the key's other value, for the error message.
    func partsPerMillion(_ syntax: PercentageSyntax, or keyword: String? = nil) -> Int? {
        if let rate = value.scalar.flatMap(syntax.parse) { return rate }
        reportExpected(
            (keyword.map { "\($0) or " } ?? "") + syntax.description,
            remedy: value.scalar.flatMap(syntax.ratioHint)
        )
        return nil
    }
}
