/// Parses and formats sets of HTTP statuses: a status such as `404`, a class such as `5xx`, or a range such as `500-504`.
package enum StatusSyntax {
    /// Parses a status, class or range.
    ///
    /// Each bound has three digits, the last of which may be `x`. `isLenient` lifts that rule for the filters of logged
    /// requests, whose status may be 0.
    package static func parse(_ text: String, isLenient: Bool = false) -> ClosedRange<Int>? {
        let bounds: [Substring] = text.lowercased().split(separator: "-", omittingEmptySubsequences: isLenient)
        guard (1...2).contains(bounds.count), isLenient || bounds.allSatisfy(isWellFormed),
            let low = bounds.first.flatMap({ number($0, wildcard: "0") }),
            let high = bounds.last.flatMap({ number($0, wildcard: "9") }), low <= high, high <= 999
        else { return nil }
        return low...high
    }

    /// Formats statuses as a single status or a class if possible, or else as a range.
    package static func format(_ statuses: ClosedRange<Int>) -> String {
        let low: Int = statuses.lowerBound
        if statuses.count == 1 { return "\(low)" }
        return statuses.count == 100 && low.isMultiple(of: 100) ? "\(low / 100)xx" : "\(low)-\(statuses.upperBound)"
    }

    /// Describes the valid values for error messages.
    package static func describe(_ allowed: ClosedRange<Int>) -> String {
        let examples: String = allowed.contains(200) ? "2xx or 200-204" : "5xx or 500-504"
        return "a status \(allowed.lowerBound) to \(allowed.upperBound), or a class or range such as \(examples)"
    }

    private static func isWellFormed(_ bound: Substring) -> Bool {
        bound.utf8.count == 3 && bound.drop(while: \.isNumber).allSatisfy { $0 == "x" }
    }

    private static func number(_ bound: Substring, wildcard: Character) -> Int? {
        Int(bound) ?? Int(String(bound.map { $0 == "x" ? wildcard : $0 }))
    }
}
