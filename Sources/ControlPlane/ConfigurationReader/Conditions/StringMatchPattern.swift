import ApusConfiguration

/// A string or regex to match a value against.
package struct StringMatchPattern: Hashable {
    package enum Kind {
        case exact
        case prefix
        case suffix
        case substring
        /// A regex that matches anywhere in the value.
        case regexSearch
        /// A regex that must match the whole value.
        case whole
        /// Any value matches.
        case anything
    }

    package var kind: Kind
    /// The literal string or regex source.
    package var text: String
    /// Whether the comparison ignores case.
    package var ignoresCase: Bool

    package init(kind: Kind, text: String = "", ignoresCase: Bool = false) {
        (self.kind, self.text, self.ignoresCase) = (kind, text, ignoresCase)
    }

    package static let anything = Self(kind: .anything)

    package static func exact(_ text: String) -> Self { Self(kind: .exact, text: text) }

    /// The equivalent full-match regex, with an inline flag if it ignores case.
    package var regex: String {
        var plain: String { RegexEscaper.escaped(text) }
        let regex =
            switch kind {
            case .exact: plain
            case .prefix: plain + ".*"
            case .suffix: ".*" + plain
            case .substring: ".*\(plain).*"
            case .regexSearch: PatternConverter.fullMatchRegex(text).expression
            case .whole: text
            case .anything: ".*"
            }
        return ignoresCase && !regex.hasPrefix("(?i)") ? "(?i)" + regex : regex
    }

    /// Returns one regex that matches any of the patterns.
    package static func regex(matchingAnyOf patterns: [Self]) -> String {
        guard patterns.count > 1 else { return patterns.first?.regex ?? ".*" }
        let all = patterns.map(\.regex)
        if all.allSatisfy({ $0.hasPrefix("(?i)") }) {
            return "(?i)" + all.map { $0.dropFirst(4) }.joined(separator: "|")
        }
        if !all.contains(where: { $0.hasPrefix("(?") }) {
            return regexFactoringOutCommonParts(of: patterns) ?? all.joined(separator: "|")
        }
        return all.map { $0.hasPrefix("(?i)") ? "(?i:\($0.dropFirst(4)))" : $0 }.joined(separator: "|")
    }

    /// Returns regexes that together match any of the patterns, and that are short enough for a route.
    package static func regexes(matchingAnyOf patterns: [Self]) -> [String] {
        let whole: String = regex(matchingAnyOf: patterns)
        // Leave room for other path conditions, which are added to the same regex.
        guard patterns.count > 1, whole.utf8.count > ConfigurationValue.maxMatchValueLength * 3 / 4 else {
            return [whole]
        }
        let half: Int = patterns.count / 2
        return regexes(matchingAnyOf: Array(patterns[..<half])) + regexes(matchingAnyOf: Array(patterns[half...]))
    }

    /// Combines patterns of one kind, factoring out their common parts: `.*\.(css|js)`.
    private static func regexFactoringOutCommonParts(of patterns: [Self]) -> String? {
        guard let kind = patterns.first?.kind, patterns.allSatisfy({ $0.kind == kind }),
            let start = patterns.first?.text.first, patterns.allSatisfy({ $0.text.first == start }),
            patterns.allSatisfy({ $0.text.count > 1 })
        else { return nil }
        let group =
            RegexEscaper.escaped("\(start)") + "("
            + patterns.map { RegexEscaper.escaped(String($0.text.dropFirst())) }.joined(separator: "|")
            + ")"
        switch kind {
        case .exact: return group
        case .prefix: return group + ".*"
        case .suffix: return ".*" + group
        case .substring, .regexSearch, .whole, .anything: return nil
        }
    }

    /// Returns a regex that matches exactly the values that `regex` does not match.
    package static func negatedRegex(of regex: String) -> String {
        let isOne = !regex.utf8.contains(UInt8(ascii: "|"))
        return isOne ? "(?!\(regex)$).*" : "(?!(?:\(regex))$).*"
    }
}

/// A condition on a property of a request.
package struct RequestCondition: Hashable {
    package enum Subject: Hashable {
        case host, path, method, client
        case header(String), cookie(String), query(String)
        /// The result of a lookup in the named entry of the `maps` section.
        case map(String)
        /// The SNI name, for TLS passthrough.
        case serverName
        /// Whether the client sent a ClientHello, for TLS passthrough.
        case clientHello
        /// The state of a file or pool on the node.
        case fileExists(String), poolDown(String)
    }

    package var subject: Subject
    /// The alternative patterns, one of which must match; CIDR ranges if the subject is the client address.
    package var patterns: [StringMatchPattern]
    /// If true, none of the patterns may match.
    package var isNegated: Bool

    package init(subject: Subject, patterns: [StringMatchPattern], isNegated: Bool = false) {
        (self.subject, self.patterns, self.isNegated) = (subject, patterns, isNegated)
    }

    var negated: Self { Self(subject: subject, patterns: patterns, isNegated: !isNegated) }
}
