import ApusConfiguration

extension ConfigurationValue {
    /// Parses a status, class or range within `allowed`; `keywords` are the key's other values, for the error message.
    func statuses(in allowed: ClosedRange<Int>, or keywords: [String] = [], isLenient: Bool = false) -> ClosedRange<
        Int
    >? {
        if let range = value.scalar.flatMap({ StatusSyntax.parse($0, isLenient: isLenient) }),
            range.clamped(to: allowed) == range
        {
            return range
        }
        reportExpected((keywords + [StatusSyntax.describe(allowed)]).joined(separator: ", "))
        return nil
    }
}

extension ConfigurationMappingEntry {
    /// Parses the entry's key as a status, class or range within `allowed`.
    func statuses(in allowed: ClosedRange<Int>) -> ClosedRange<Int>? {
        if let range = StatusSyntax.parse(name), range.clamped(to: allowed) == range { return range }
        reportErrorAtKey("the key must be \(StatusSyntax.describe(allowed))")
        return nil
    }
}
