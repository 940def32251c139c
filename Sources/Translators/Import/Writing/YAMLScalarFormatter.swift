import Base

/// Formats YAML scalars, quoting only when necessary.
enum YAMLScalarFormatter {
    /// Formats a string.
    ///
    /// `isInFlowCollection` is true inside braces or brackets.
    static func formatted(_ text: String, isInFlowCollection: Bool) -> String {
        if canBeUnquoted(text, isInFlowCollection: isInFlowCollection) { return text }
        let isPrintable = text.unicodeScalars.allSatisfy(TextSanitizer.isSafeToDisplay)
        if isPrintable, text.contains("\\") || text.contains("\"") {
            return "'" + text.replacing("'", with: "''") + "'"
        }
        return "\"" + text.unicodeScalars.map(escaped).joined() + "\""
    }

    private static func escaped(_ scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "\"": "\\\""
        case "\\": "\\\\"
        case "\n": "\\n"
        case "\t": "\\t"
        case "\r": "\\r"
        case _ where TextSanitizer.isSafeToDisplay(scalar): String(scalar)
        default: "\\U" + String(UInt64(scalar.value) + 0x1_0000_0000, radix: 16).dropFirst()
        }
    }

    private static func canBeUnquoted(_ text: String, isInFlowCollection: Bool) -> Bool {
        guard let first = text.first, first.isASCII, first.isLetter || first.isNumber || first == "/" || first == "_",
            text != "null"
        else { return false }
        return !text.hasSuffix(":") && text.isAlphanumeric(except: isInFlowCollection ? "_./-+%" : "_./-+%:")
    }
}
