import ApusConfiguration
import Base

/// Converts other proxies' globs and search regexes to Apus's full-match patterns.
package enum PatternConverter {
    /// Suggests a replacement for a path with `*`, which Apus takes literally; nil if it has none.
    static func suggestedMatch(forGlobPath path: String) -> String? {
        guard path.contains("*") else { return nil }
        if path.contains(".*") || path.contains("(") { return "path_regex: \(DiagnosticFormatter.quoted(path))" }
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        if let last = parts.last, !last.isEmpty, last.allSatisfy({ $0 == "*" }),
            !parts.dropLast().joined().contains("*")
        {
            let prefix = parts.dropLast().joined(separator: "/")
            return "path_prefix: \(prefix.isEmpty ? "/" : prefix)"
        }
        return "path_regex: \(DiagnosticFormatter.quoted(regex(forGlob: path, wildcardRegex: "[^/]*")))"
    }

    /// Converts a match value that starts or ends with a `*` wildcard to a regex; nil for any other value.
    ///
    /// `*`, `*/*` and `text/*` are not converted, since they occur literally in headers.
    static func regex(forGlobValue value: String) -> String? {
        let isMediaRange =
            value.hasSuffix("/*") && !value.hasPrefix("/") && !value.dropLast(2).dropFirst().contains("*")
        guard value.hasPrefix("*") || value.hasSuffix("*"), value != "*", !isMediaRange else { return nil }
        return value.contains(".*") ? value : regex(forGlob: value, wildcardRegex: ".*")
    }

    private static func regex(forGlob text: String, wildcardRegex: String) -> String {
        var expression = ""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "*": if !expression.hasSuffix(wildcardRegex) { expression += wildcardRegex }
            case _ where "\\.+?()[]{}|^$".unicodeScalars.contains(scalar): expression += "\\\(scalar)"
            default: expression.unicodeScalars.append(scalar)
            }
        }
        // A trailing `*` in a path glob also matches across slashes, so convert it to `.*`.
        guard text.hasSuffix("*"), wildcardRegex != ".*" else { return expression }
        return String(expression.dropLast(wildcardRegex.count)) + ".*"
    }

    /// Converts a search regex with `^` or `$` to a full-match regex; nil if it has no anchor.
    static func fullMatchRegexIfAnchored(of expression: String) -> String? {
        let (whole, isAnchored) = fullMatchRegex(expression)
        return isAnchored ? whole : nil
    }

    /// Converts a search regex to a full-match regex, and reports whether it had a `^` or `$` anchor.
    package static func fullMatchRegex(_ expression: String) -> (expression: String, wasAnchored: Bool) {
        guard isEditableWithoutParser(expression) else {
            // Append `\E` so that an unterminated `\Q` cannot quote the closing parenthesis; it has no effect
            // otherwise.
            return (".*?(?:\(expression)\\E).*", false)
        }
        let options: String =
            expression.hasPrefix("(?")
            ? expression.prefixMatch(of: compiledOnce(#/\(\?[a-zA-Z]+\)/#)).map { String($0.output) } ?? "" : ""
        let alternatives = topLevelAlternatives(of: String(expression.dropFirst(options.count)))
        var isAnchored = false
        let whole = alternatives.map { alternative in
            var core = alternative[...]
            if core.hasPrefix("^") {
                core = core.dropFirst()
                isAnchored = true
            } else if !core.hasPrefix(".*") {
                // Prepend a lazy `.*?` if the regex has groups, so that they capture the leftmost match, as in an
                // unanchored search.
                core = (core.contains("(") ? ".*?" : ".*") + core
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

    private static func endsWithAnchor(_ expression: Substring) -> Bool {
        endsWithUnescaped(expression, metacharacter: "$")
    }

    private static func endsWithDotStar(_ expression: Substring) -> Bool {
        endsWithUnescaped(expression, metacharacter: ".*")
    }

    /// Whether a regex ends with an unescaped metacharacter.
    private static func endsWithUnescaped(_ regex: Substring, metacharacter: String) -> Bool {
        guard regex.hasSuffix(metacharacter) else { return false }
        return regex.dropLast(metacharacter.count).reversed().prefix { $0 == "\\" }.count.isMultiple(of: 2)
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
    private static func isEditableWithoutParser(_ regex: String) -> Bool {
        let markers = ["\\Q", "\\E", "\\c", "(?#", "(*", "[]", "[^]", "[:"]
        guard regex.count == regex.unicodeScalars.count, !markers.contains(where: regex.containsBytes) else {
            return false
        }
        return !regex.containsBytes(of: "(?")
            || !regex.split(separator: "(?", omittingEmptySubsequences: false).dropFirst().contains { group in
                group.prefix { $0.isLetter || $0 == "^" }.contains("x")
            }
    }
}
