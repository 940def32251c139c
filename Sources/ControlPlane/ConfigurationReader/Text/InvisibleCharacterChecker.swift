import ApusConfiguration

/// Detects invisible characters and curly quotes from pasted text, which YAML treats as ordinary characters.
enum InvisibleCharacterChecker {
    /// Whether a character is a non-ASCII space or is invisible.
    static func isInvisible(_ scalar: Unicode.Scalar) -> Bool {
        guard scalar.value >= 0x80 else { return false }
        switch scalar.properties.generalCategory {
        case .spaceSeparator, .format: return true
        default: return false
        }
    }

    /// Whether a character is a typographic `"` or `'`.
    static func isCurlyQuote(_ scalar: Unicode.Scalar) -> Bool { (0x2018...0x201F).contains(scalar.value) }

    /// Returns the first invisible character or curly quote on each line where it affects the YAML structure or may
    /// explain an error.
    ///
    /// `lines` holds the 1-based numbers of the lines with errors.
    static func problems(in text: String, onLines lines: Set<Int>) -> [YAMLSourceText.Problem] {
        guard !text.utf8.allSatisfy({ $0 < 0x80 }) else { return [] }
        var problems: [YAMLSourceText.Problem] = []
        var location = SourceLocation(line: 1, column: 1)
        var previous: Unicode.Scalar = "\n"
        // The last non-space character, or a line feed at the start of a line.
        var lastNonSpace: Unicode.Scalar = "\n"
        var isComment = false
        for scalar in text.unicodeScalars {
            if scalar == "#", lastNonSpace == "\n" || previous == " " { isComment = true }
            let isStructure = isInvisible(scalar) && "\n:-".unicodeScalars.contains(lastNonSpace)
            if !isComment, isStructure || lines.contains(location.line), problems.last?.location.line != location.line,
                let message = message(for: scalar)
            {
                problems.append(YAMLSourceText.Problem(message: message, location: location))
            }
            let line = location.line
            location.advance(over: scalar, after: previous)
            previous = scalar
            if location.line > line {
                (lastNonSpace, isComment) = ("\n", false)
            } else if scalar != " ", !isInvisible(scalar) {
                lastNonSpace = scalar
            }
        }
        return problems
    }

    private static func message(for scalar: Unicode.Scalar) -> String? {
        if isCurlyQuote(scalar) { return "\(scalar) is a curly quote, which YAML treats as text; type \"" }
        guard isInvisible(scalar) else { return nil }
        let isNoBreakSpace = scalar.value == 0xA0 || scalar.value == 0x202F
        let name = isNoBreakSpace ? "a no-break space" : "an invisible character"
        return "contains \(name) (\(DiagnosticFormatter.codePoint(scalar))); replace it with a space, or remove it"
    }
}
