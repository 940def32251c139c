/// Converts other proxies' globs and search regexes to Apus's full-match patterns.
package enum PatternConversion {
    /// Suggests a replacement for a path with `*`, which Apus takes literally; nil if it has none.
    static func suggestedPattern(forPath path: String) -> String? {
        guard path.contains("*") else { return nil }
        if path.contains(".*") || path.contains("(") { return "path_regex: \(DiagnosticText.quoted(path))" }
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        if let last = parts.last, !last.isEmpty, last.allSatisfy({ $0 == "*" }),
            !parts.dropLast().joined().contains("*")
        {
            let prefix = parts.dropLast().joined(separator: "/")
            return "path_prefix: \(prefix.isEmpty ? "/" : prefix)"
        }
        return "path_regex: \(DiagnosticText.quoted(regex(for: path, wildcard: "[^/]*")))"
    }

    /// The regex for a value whose `*` looks like a wildcard; otherwise nil.
    ///
    /// `*`, `*/*` and `text/*` are real header values.
    static func regex(forValue value: String) -> String? {
        let isMediaRange =
            value.hasSuffix("/*") && !value.hasPrefix("/") && !value.dropLast(2).dropFirst().contains("*")
        guard value.hasPrefix("*") || value.hasSuffix("*"), value != "*", !isMediaRange else { return nil }
        return value.contains(".*") ? value : regex(for: value, wildcard: ".*")
    }

    private static func regex(for text: String, wildcard: String) -> String {
        var expression = ""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "*": if !expression.hasSuffix(wildcard) { expression += wildcard }
            case _ where "\\.+?()[]{}|^$".unicodeScalars.contains(scalar): expression += "\\\(scalar)"
            default: expression.unicodeScalars.append(scalar)
            }
        }
        // A trailing `*` in a path also covers all further segments.
        guard text.hasSuffix("*"), wildcard != ".*" else { return expression }
        return String(expression.dropLast(wildcard.count)) + ".*"
    }

    /// Converts a search regex with `^` or `$` to a full-match regex; nil if it has no anchor.
    static func fullMatchForm(of expression: String) -> String? {
        let (whole, isAnchored) = fullMatchRegex(expression)
        return isAnchored ? whole : nil
    }

    /// Converts a search regex to a full-match regex, and reports whether it had a `^` or `$` anchor.
    package static func fullMatchRegex(_ expression: String) -> (expression: String, wasAnchored: Bool) {
        guard hasSimpleSyntax(expression) else {
            // `\E` ends an open `\Q`, and has no effect otherwise.
            return (".*?(?:\(expression)\\E).*", false)
        }
        let options = expression.prefixMatch(of: #/\(\?[a-zA-Z]+\)/#).map { String($0.output) } ?? ""
        let alternatives = topLevelAlternatives(of: String(expression.dropFirst(options.count)))
        var isAnchored = false
        let whole = alternatives.map { alternative in
            var core = alternative[...]
            if core.hasPrefix("^") {
                core = core.dropFirst()
                isAnchored = true
            } else if !core.hasPrefix(".*") {
                core = ".*" + core
            }
            if endsWithAnchor(core) {
                core = core.dropLast()
                isAnchored = true
            } else if !endsWithDotStar(core) {
                core += ".*"
            }
            return String(core)
        }
        return (options + whole.joined(separator: "|"), isAnchored)
    }

    private static func endsWithAnchor(_ expression: Substring) -> Bool { ends(expression, with: "$") }

    private static func endsWithDotStar(_ expression: Substring) -> Bool { ends(expression, with: ".*") }

    /// Whether a regex ends with an unescaped metacharacter.
    private static func ends(_ expression: Substring, with sign: String) -> Bool {
        guard expression.hasSuffix(sign) else { return false }
        return expression.dropLast(sign.count).reversed().prefix { $0 == "\\" }.count.isMultiple(of: 2)
    }

    /// Splits a regex at each top-level `|`.
    private static func topLevelAlternatives(of expression: String) -> [String] {
        var alternatives = [""]
        var depth = 0
        var isEscaped = false
        var isInClass = false
        for character in expression {
            if character == "|", depth == 0, !isEscaped, !isInClass {
                alternatives.append("")
                continue
            }
            alternatives[alternatives.count - 1].append(character)
            if isEscaped {
                isEscaped = false
                continue
            }
            switch character {
            case "\\": isEscaped = true
            case "[": isInClass = true
            case "]": isInClass = false
            case "(" where !isInClass: depth += 1
            case ")" where !isInClass: depth -= 1
            default: break
            }
        }
        return alternatives
    }

    /// Whether a regex can be split into alternatives and edited at its ends without a full PCRE2 parser.
    ///
    /// Quoting, comments, extended mode, verbs and some character classes hide metacharacters. So do combining marks, which Swift
    /// merges with the preceding character.
    private static func hasSimpleSyntax(_ regex: String) -> Bool {
        let markers = ["\\Q", "\\E", "\\c", "(?#", "(*", "[]", "[^]", "[:"]
        guard regex.count == regex.unicodeScalars.count, !markers.contains(where: { regex.contains($0) }) else {
            return false
        }
        return !regex.split(separator: "(?", omittingEmptySubsequences: false).dropFirst().contains { group in
            group.prefix { $0.isLetter || $0 == "^" }.contains("x")
        }
    }
}
