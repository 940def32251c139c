import ApusConfiguration

extension ConfigurationTree.Value {
    /// The value as shown in an error message of the form "must be ..., got VALUE".
    var displayText: String {
        switch self {
        case .plain(let text):
            isEmpty
                ? "nothing"
                : text.allSatisfy(\.isAllowedInUnquotedValue)
                    ? DiagnosticFormatter.sanitized(text) : DiagnosticFormatter.quoted(text)
        case .quoted(let text): DiagnosticFormatter.quoted(text)
        case .secret: "a secret value"
        case .list(let elements): elements.isEmpty ? "an empty list" : "a list"
        case .mapping(let entries): entries.isEmpty ? "an empty mapping" : "a mapping"
        case .invalid: "nothing"
        }
    }

    /// Whether the key has no value, or YAML's null.
    var isEmpty: Bool {
        guard case .plain(let text) = self else { return false }
        return text.isEmpty || text == "~" || text == "null"
    }
}

extension Character {
    /// Whether the character may occur in a value that error messages show without quotes, such as a number or duration.
    fileprivate var isAllowedInUnquotedValue: Bool {
        isASCII && (isLetter || isNumber || self == "-" || self == "." || self == "_")
    }
}
