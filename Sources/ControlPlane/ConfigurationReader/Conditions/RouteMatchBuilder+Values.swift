// Converts conditions on paths, headers, cookies and query parameters to route matches.

import ApusConfiguration

extension RouteMatchBuilder {
    /// The maximum number of paths that are converted to separate routes; longer lists become one regex.
    private static let maxPathsAsSeparateRoutes = 4

    /// Converts a path condition to the equivalent path matches.
    package func pathMatches(_ condition: RequestCondition) -> [GeneratedRouteMatch.Path] {
        var condition: RequestCondition = condition
        for (index, pattern) in condition.patterns.enumerated() where ![.regexSearch, .whole].contains(pattern.kind) {
            condition.patterns[index].text = RegexEscaper.percentDecoded(pattern.text)
        }
        guard !condition.isNegated else {
            let expression = StringMatchPattern.regex(matchingAnyOf: condition.patterns)
            return [.regex(StringMatchPattern.negatedRegex(of: expression))]
        }
        var paths = condition.patterns.map(pathMatch)
        for case .prefix(let path) in paths where prefixStyle != .segments { paths.removeAll { $0 == .exact(path) } }
        let arePlain = paths.allSatisfy { if case .regex = $0 { false } else { true } }
        guard paths.count > 1, !arePlain || paths.count > Self.maxPathsAsSeparateRoutes else { return paths }
        return StringMatchPattern.regexes(matchingAnyOf: condition.patterns).map { .regex($0) }
    }

    private func pathMatch(_ pattern: StringMatchPattern) -> GeneratedRouteMatch.Path {
        let text = Self.percentEncoded(pattern.text)
        switch pattern.kind {
        case .anything: return .any
        case .exact where !pattern.ignoresCase: return .exact(text)
        case .prefix where text == "/" || text.isEmpty: return .any
        case .prefix where !pattern.ignoresCase:
            if text.hasSuffix("/"), prefixStyle != .bytes { return .prefix(Self.withoutTrailingSlash(text)) }
            if prefixStyle != .segments {
                // Normalization would change the meaning of a prefix such as `/.`.
                let isNormal: Bool =
                    text.hasPrefix("/")
                    && !["//", "/./", "/../", ";", "%", "*", "\\"].contains(
                        where: (pattern.text + (text.hasSuffix(".") ? "/" : "")).contains
                    )
                return isNormal ? .startsWith(text) : .regex(pattern.regex)
            }
            // Other proxies match `/api` as a plain prefix of `/apix` too, so a converted deny rule must do the same.
            let endsSegment = text.last.map { $0.isLetter || $0.isNumber } ?? false
            return routeRejectsRequests || !endsSegment ? .regex(pattern.regex) : .prefix(text)
        case .exact, .prefix, .suffix, .substring, .regexSearch, .whole: return .regex(pattern.regex)
        }
    }

    package static func withoutTrailingSlash(_ path: String) -> String {
        var path = path[...]
        while path.count > 1, path.hasSuffix("/") { path.removeLast() }
        return String(path)
    }

    /// Percent-encodes a path, because nginx and HAProxy compare decoded paths.
    package static func percentEncoded(_ path: String) -> String {
        path.utf8.map { byte in
            (0x21...0x7E).contains(byte) && byte != UInt8(ascii: "?") && byte != UInt8(ascii: "#")
                ? String(UnicodeScalar(byte))
                : "%" + (byte < 16 ? "0" : "") + String(byte, radix: 16, uppercase: true)
        }.joined()
    }

    /// Adds a condition on a header, cookie or query parameter.
    func adding(_ condition: RequestCondition, sectionKey key: String, name: String, to match: GeneratedRouteMatch)
        -> [GeneratedRouteMatch]?
    {
        let isAnything = condition.patterns.contains { $0.kind == .anything }
        if isAnything { return adding(.present(!condition.isNegated), sectionKey: key, name: name, to: match) }
        let expression = StringMatchPattern.regex(matchingAnyOf: condition.patterns)
        if condition.isNegated {
            guard allowsRegexForNegation else { return nil }
            return (adding(.present(false), sectionKey: key, name: name, to: match) ?? [])
                + (adding(
                    .regex(StringMatchPattern.negatedRegex(of: expression)),
                    sectionKey: key,
                    name: name,
                    to: match
                ) ?? [])
        }
        guard condition.patterns.count == 1, let pattern = condition.patterns.first, !pattern.ignoresCase else {
            return adding(.regex(expression), sectionKey: key, name: name, to: match)
        }
        switch pattern.kind {
        // Other proxies treat a missing value as empty, so convert a test for the empty string to a test for absence.
        case .exact where pattern.text.isEmpty: return adding(.present(false), sectionKey: key, name: name, to: match)
        case .exact: return adding(.exact(pattern.text), sectionKey: key, name: name, to: match)
        case .prefix: return adding(.prefix(pattern.text), sectionKey: key, name: name, to: match)
        default: return adding(.regex(expression), sectionKey: key, name: name, to: match)
        }
    }

    /// Adds a test of a header, cookie or query parameter, combining it with any existing test of the same name.
    func adding(_ test: GeneratedRouteMatch.Test, sectionKey key: String, name: String, to match: GeneratedRouteMatch)
        -> [GeneratedRouteMatch]?
    {
        var changed = match
        guard let index = match.valueConditions.firstIndex(where: { $0.sectionKey == key && $0.name == name }) else {
            changed.valueConditions.append(GeneratedRouteMatch.Value(sectionKey: key, name: name, test: test))
            return [changed]
        }
        let own = match.valueConditions[index].test
        switch (own, test) {
        case _ where own == test: return [match]
        case (.present(false), _), (_, .present(false)): return []
        case (_, .present(true)): return [match]
        case (.present(true), _): changed.valueConditions[index].test = test
        case (.exact, .exact): return []
        default:
            changed.valueConditions[index].test = .regex("(?=(?:\(test.fullMatchRegex))$)(?:\(own.fullMatchRegex))")
        }
        return [changed]
    }
}

extension GeneratedRouteMatch.Test {
    /// The regular expression that a whole value has to match.
    fileprivate var fullMatchRegex: String {
        switch self {
        case .present: ".*"
        case .exact(let text): RegexEscaper.escaped(text)
        case .prefix(let text): RegexEscaper.escaped(text) + ".*"
        case .regex(let text): text
        }
    }
}

extension GeneratedRouteMatch.Path {
    /// The intersection of two path matches; nil if it is empty.
    package static func intersection(_ one: Self, _ other: Self) -> Self? {
        switch (one, other) {
        case (.any, let path), (let path, .any): return path
        case (.startsWith(let start), let path), (let path, .startsWith(let start)): return path.starting(with: start)
        case (.exact(let one), .exact(let other)): return one == other ? .exact(one) : nil
        case (.exact(let path), .prefix(let prefix)), (.prefix(let prefix), .exact(let path)):
            return prefixContainsPath(prefix, path) ? .exact(path) : nil
        case (.prefix(let one), .prefix(let other)):
            return prefixContainsPath(one, other) ? .prefix(other) : prefixContainsPath(other, one) ? .prefix(one) : nil
        case (.regex(let expression), .prefix(let prefix)), (.prefix(let prefix), .regex(let expression)):
            if expression.hasPrefix(RegexEscaper.escapedPath(prefix) + "/") { return .regex(expression) }
            return .regex("(?=\(RegexEscaper.escapedPath(prefix))(?:/|$))(?:\(expression))")
        case (.regex(let expression), .exact(let path)), (.exact(let path), .regex(let expression)):
            if let isMatch = StringMatchPattern(kind: .whole, text: expression).matches(
                RegexEscaper.percentDecoded(path)
            ) {
                return isMatch ? .exact(path) : nil
            }
            return .regex("(?=\(RegexEscaper.escapedPath(path))$)(?:\(expression))")
        case (.regex(let one), .regex(let other)):
            return one == other ? .regex(one) : .regex("(?=(?:\(other))$)(?:\(one))")
        }
    }

    private func starting(with start: String) -> Self? {
        switch self {
        case .any: .startsWith(start)
        case .exact(let path): path.hasPrefix(start) ? self : nil
        case .prefix(let prefix):
            prefix.hasPrefix(start) ? self : Self.prefixContainsPath(prefix, start) ? .startsWith(start) : nil
        case .startsWith(let other): other.hasPrefix(start) ? self : start.hasPrefix(other) ? .startsWith(start) : nil
        case .regex(let expression): .regex("(?=\(RegexEscaper.escapedPath(start)))(?:\(expression))")
        }
    }

    private static func prefixContainsPath(_ prefix: String, _ path: String) -> Bool {
        prefix == "/" || path == prefix || path.hasPrefix(prefix + "/")
    }
}
