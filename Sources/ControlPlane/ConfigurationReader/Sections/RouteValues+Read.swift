import ApusConfiguration
import Base

extension Route.Client {
    /// Parses `match.client`: networks and addresses, optionally negated with `not`.
    static func read(_ field: ConfigurationValue) -> Self? {
        var list = field
        var isNegated = false
        if case .mapping = field.value {
            guard let section = ConfigurationSection(field, RouteKeys.client),
                let others = section.requiredField("not", hintIfMissing: "the networks that the client must not be in")
            else { return nil }
            list = others
            isNegated = true
        }
        let ranges = list.addressRanges()
        return ranges.isEmpty ? nil : Self(ranges: ranges, isNegated: isNegated)
    }
}

extension Route.Host {
    /// Reads a host pattern: a name, an IP literal, or `*.` and a name.
    static func read(_ field: ConfigurationValue) -> Self? {
        let expected = "a host such as api.example.com or \"*.example.com\""
        guard let written = field.text(expecting: expected) else { return nil }
        func fail(_ remedy: String) -> Self? {
            field.reportExpected(expected, remedy: remedy)
            return nil
        }
        if !written.utf8.allSatisfy({ $0 < 0x80 }) { return fail("write an international name in its xn-- form") }
        let hasSeparator: Bool = written.utf8.contains { $0 <= UInt8(ascii: " ") || ",;".utf8.contains($0) }
        if hasSeparator, let list = DiagnosticFormatter.suggestedYAMLList(for: written) {
            return fail("write a list: \(list)")
        }
        let text = written.lowercased()
        if text.hasPrefix("[") {
            guard text.hasSuffix("]") else { return fail("leave the port out; requests match on any port") }
            return ScopedIPAddress(v6: text.dropFirst().dropLast()) == nil ? fail("invalid IPv6 address") : .exact(text)
        }
        if text.containsURL { return fail("remove the URL scheme and path") }
        if text.contains(":") { return fail("leave the port out; requests match on any port") }
        if text == "*" { return fail("omit 'host' to match every host") }
        if text.hasSuffix(".") { return fail("remove the trailing dot") }
        if text.hasPrefix("*.") {
            let suffix = String(text.dropFirst(2))
            return NameSyntax.isDomain(suffix) ? .wildcard(suffix: suffix) : fail("a domain must follow \"*.\"")
        }
        if text.contains("*") { return fail("* is allowed only at the beginning, as in \"*.example.com\"") }
        return NameSyntax.isDomain(text) ? .exact(text) : fail("use only letters, digits, '-' and '.'")
    }
}

extension Route.Path {
    /// Parses a percent-encoded path without a query.
    static func readPath(_ field: ConfigurationValue) -> String? {
        let expected = "a path such as /v1"
        guard let text = field.text(expecting: expected) else { return nil }
        guard text.hasPrefix("/") else {
            field.reportExpected(expected, remedy: "a path must begin with /")
            return nil
        }
        guard !text.contains("?"), !text.contains("#") else {
            field.reportExpected(expected, remedy: "a path cannot contain ? or #; use 'query' for parameters")
            return nil
        }
        guard NameSyntax.isVisibleASCII(text) else {
            field.reportExpected(expected, remedy: "percent-encode spaces and non-ASCII characters")
            return nil
        }
        return text
    }

    /// Parses a replacement path, which may contain request variables.
    static func readPathTemplate(_ field: ConfigurationValue) -> String? {
        guard let text = field.text(expecting: "a path such as /v1"), text.hasPrefix("${"), Template(text).hasVariables
        else {
            return self.readPath(field)
        }
        // Add the leading slash to a path that starts with a variable.
        return self.readPath(field.replacing(value: .quoted("/" + text)))
    }

    /// Parses a path to match against, rejecting paths that can never match.
    ///
    /// If `isPartial`, the last segment may continue in the request, so `/.` is valid.
    static func readMatchPath(_ field: ConfigurationValue, isPartial: Bool = false) -> String? {
        guard let text = self.readPath(field) else { return nil }
        let expected = "a path such as /v1"
        if text.contains(";") {
            field.reportExpected(expected, remedy: "routing ignores path parameters (after ';'); remove them")
            return nil
        }
        let segments = text.split(separator: "/", omittingEmptySubsequences: false).dropLast(isPartial ? 1 : 0)
        if segments.contains(where: { $0 == "." || $0 == ".." }) {
            field.reportExpected(
                expected,
                remedy: "routes match normalized paths; write the path without . and .. segments"
            )
            return nil
        }
        if let remedy = PatternConverter.suggestedMatch(forGlobPath: text) {
            field.reportWarning("* is taken literally, so this is unlikely to match; write \(remedy)")
        }
        return text
    }

    /// Removes trailing slashes, which are redundant because prefixes end at segment boundaries.
    static func prefix(normalizing text: String) -> Self {
        var prefix = text[...]
        while prefix.utf8.count > 1, prefix.hasSuffix("/") {
            prefix.removeLast()
        }
        return .prefix(String(prefix))
    }
}

extension Route.Value {
    /// Reads a condition on a value: the value itself, or a mapping with one of `exact`, `prefix`, `regex`, `present`.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping(let entries) = field.value else {
            return field.readExactMatchValue(expecting: "a value, or one of exact, prefix, regex and present").map(
                Self.exact
            )
        }
        guard let section = ConfigurationSection(field, RouteKeys.condition) else { return nil }
        guard entries.count == 1 else {
            field.reportError("must have exactly one of 'exact', 'prefix', 'regex' and 'present'")
            return nil
        }
        return section.readOptional("exact") { $0.readExactMatchValue(expecting: "a value").map(Self.exact) }
            ?? section.readOptional("prefix") { field in
                guard let text = field.readMatchValue(expecting: "a prefix") else { return nil }
                guard !text.isEmpty else {
                    field.reportError("must not be empty; {present: true} matches any value")
                    return nil
                }
                if PatternConverter.regex(forGlobValue: text) != nil {
                    field.reportWarning("* is taken literally; a prefix needs none, so leave it out")
                }
                return .prefix(text)
            }
            ?? section.readOptional("regex") { $0.parseRegex().map(Self.regex) }
            ?? section.readOptional("present") { $0.boolean().map(Self.present) }
    }
}

extension ConfigurationValue {
    /// The maximum length in bytes of a regex or match value.
    static let maxMatchValueLength: Int = 4_096

    /// Parses a value for an exact match.
    fileprivate func readExactMatchValue(expecting expected: String) -> String? {
        let text = readMatchValue(expecting: expected)
        // Skip the wildcard warning for secrets, since it would print the value.
        if case .secret = value { return text }
        if let expression = text.flatMap(PatternConverter.regex(forGlobValue:)) {
            reportWarning("* is taken literally; write {regex: \(DiagnosticFormatter.quoted(expression))}")
        }
        return text
    }

    /// Parses a match value, rejecting control characters, which no request may contain.
    fileprivate func readMatchValue(expecting expected: String) -> String? {
        guard let text = secretText(expecting: expected) else { return nil }
        guard NameSyntax.isPrintable(text) else {
            reportError("never matches, because requests have no control characters in values; remove them")
            return nil
        }
        return isWithinLengthLimit(text) ? text : nil
    }

    /// Parses a regex and queues it for validation.
    ///
    /// `isFullMatch` says whether it must match the whole value.
    func parseRegex(isFullMatch: Bool = true) -> String? {
        guard let text = text(expecting: "a regular expression (PCRE2)") else { return nil }
        guard !text.isEmpty else {
            reportError("must be a regular expression (PCRE2), got \"\"; it would match only an empty string")
            return nil
        }
        guard isWithinLengthLimit(text) else { return nil }
        if isFullMatch, let whole = PatternConverter.fullMatchRegexIfAnchored(of: text) {
            reportWarning("a regex must match the whole value; write \(DiagnosticFormatter.quoted(whole))")
        }
        report.deferCheck(regex: text, at: self)
        return text
    }

    private func isWithinLengthLimit(_ text: String) -> Bool {
        if text.utf8.count > Self.maxMatchValueLength {
            reportError("must be at most \(Self.maxMatchValueLength) bytes long, got \(text.utf8.count)")
            return false
        }
        return true
    }
}
