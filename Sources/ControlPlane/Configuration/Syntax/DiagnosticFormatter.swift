import Base

/// Formats configuration text for error messages, on one line and truncated.
package enum DiagnosticFormatter {
    /// The maximum number of characters of a configuration value that an error message quotes.
    private static let maxDisplayLength = 64

    package static func quoted(_ text: String) -> String {
        "\"\(sanitized(text))\""
    }

    /// Returns the text for an error message, without line breaks or control characters, and truncated if it is long.
    package static func sanitized(_ text: String) -> String {
        // The path of every key is built in advance, whether or not it has an error.
        if text.utf8.count <= maxDisplayLength, TextSanitizer.isPrintableASCII(text) { return text }
        var displayText = ""
        for scalar in text.unicodeScalars.prefix(maxDisplayLength) {
            switch scalar.properties.generalCategory {
            case .control, .format, .lineSeparator, .paragraphSeparator, .surrogate, .unassigned, .privateUse:
                displayText += codePoint(scalar)
            case .spaceSeparator where scalar != " ":
                displayText += codePoint(scalar)
            default:
                displayText.unicodeScalars.append(scalar)
            }
        }
        return text.unicodeScalars.dropFirst(maxDisplayLength).isEmpty ? displayText : displayText + "..."
    }

    /// Formats a scalar as a code point, such as `U+000A`.
    package static func codePoint(_ scalar: Unicode.Scalar) -> String {
        let digits = String(scalar.value, radix: 16, uppercase: true)
        return "U+" + String(repeating: "0", count: max(0, 4 - digits.count)) + digits
    }

    /// Appends a key to a dotted configuration path.
    package static func keyPath(_ path: String, appending key: String) -> String {
        path.isEmpty ? sanitized(key) : path + "." + sanitized(key)
    }

    /// Suggests YAML list syntax (`["a", "b"]`) for values separated by commas, semicolons or spaces; nil for one
    /// value.
    package static func suggestedYAMLList(for text: String) -> String? {
        let parts = text.split { $0 == "," || $0 == ";" || $0.isWhitespace }
        return parts.count > 1 ? "[\(parts.prefix(3).map { self.quoted(String($0)) }.joined(separator: ", "))]" : nil
    }

    /// Joins names as `a, b or c`.
    package static func joinedWithOr(_ names: [String]) -> String {
        guard let last = names.last, names.count > 1 else { return names.first ?? "" }
        return names.dropLast().joined(separator: ", ") + " or " + last
    }
}
