import Base

/// The `match` section of a generated route; all of its conditions must hold.
package struct GeneratedRouteMatch: Hashable {
    /// Host names, which may begin with `*.`; empty for every host.
    package var hosts: [String] = []
    package var path: Path
    /// The HTTP methods to match; empty matches every method.
    package var methods: [String] = []
    /// Conditions on headers, cookies and query parameters.
    package var valueConditions: [Value] = []
    package var clientAddressCondition: Client?
    /// SNI names; empty matches every client.
    package var serverNames: [String] = []
    /// For TLS passthrough, whether the client must or must not use TLS; nil matches both.
    package var usesTLS: Bool?
    /// A file that must exist.
    package var existingFile: String?
    /// The pools that must all be down.
    package var downPools: [String] = []

    /// A match with a condition on the path alone.
    package init(path: Path = .any) { self.path = path }

    package enum Path: Hashable {
        case any
        case exact(String)
        /// A path prefix that ends at a segment boundary.
        case prefix(String)
        /// A path prefix that may end within a segment.
        case startsWith(String)
        case regex(String)
    }

    /// A condition on a header, cookie or query parameter.
    package struct Value: Hashable {
        /// The enclosing key in `match`: `headers`, `cookies`, `query` or `maps`.
        package var sectionKey: String
        /// The name of the header (lowercase), cookie, query parameter or map.
        package var name: String
        package var test: Test
    }

    package enum Test: Hashable {
        case present(Bool)
        case exact(String)
        case prefix(String)
        case regex(String)
    }

    /// Networks that a client has to be in, or must not be in.
    package struct Client: Hashable {
        package var networks: [String]
        package var isNegated: Bool
    }

    package var matchesAllRequests: Bool {
        self == GeneratedRouteMatch() || self == GeneratedRouteMatch(path: .prefix("/"))
    }
}

/// Converts condition expressions to route matches.
package struct RouteMatchBuilder {
    /// The maximum number of route matches that one condition expression may expand to.
    ///
    /// Each negated header condition doubles the number: one match for an absent header, and one for a different value.
    private static let maxMatchesPerExpression = 512

    /// Whether the route rejects requests, so that matching too many is safer than too few.
    package var routeRejectsRequests: Bool
    /// Whether a negated condition with no direct `match` equivalent is converted to a regex; otherwise the conversion fails.
    package var allowsRegexForNegation: Bool

    let prefixStyle: PrefixStyle

    /// Which path prefixes become `path_starts_with`.
    package enum PrefixStyle {
        /// None, since labels cannot use that key.
        case segments
        /// Those without a trailing slash. `/a/` becomes `path_prefix`, which also matches `/a`.
        case partialSegments
        case bytes
    }

    package init(rejectsRequests: Bool = false, negatesWithRegex: Bool = false, prefixStyle: PrefixStyle = .segments) {
        (self.routeRejectsRequests, self.allowsRegexForNegation) = (rejectsRequests, negatesWithRegex)
        self.prefixStyle = prefixStyle
    }

    /// Converts a condition expression to alternative route `match` sections: empty if it is never true, nil if it
    /// cannot be converted.
    package func routeMatches(for expression: ConditionExpression) -> [GeneratedRouteMatch]? {
        routeMatches(for: expression, within: GeneratedRouteMatch())
    }

    /// Like ``routeMatches(for:)``, but each result also has the conditions of `base`.
    package func routeMatches(for expression: ConditionExpression, within base: GeneratedRouteMatch)
        -> [GeneratedRouteMatch]?
    {
        guard let alternatives = expression.disjunctiveNormalForm() else { return nil }
        var all: [GeneratedRouteMatch] = []
        for conditions in alternatives {
            // Fail closed on an unsupported condition: a route that denies requests ignores it and so denies more,
            // while any other route skips this alternative.
            if !routeRejectsRequests, conditions.contains(nil) { continue }
            var matches = [base]
            for condition in conditions.compactMap({ $0 }) {
                var next: [GeneratedRouteMatch] = []
                for match in matches {
                    guard let more = adding(condition, to: match) else { return nil }
                    next += more
                }
                guard all.count + next.count <= Self.maxMatchesPerExpression else { return nil }
                matches = next
            }
            for match in matches where !all.contains(match) { all.append(match) }
        }
        return all.contains { $0.matchesAllRequests } ? all.filter(\.matchesAllRequests) : all
    }

    private func adding(_ condition: RequestCondition, to match: GeneratedRouteMatch) -> [GeneratedRouteMatch]? {
        var changed = match
        switch condition.subject {
        case .client:
            let client = GeneratedRouteMatch.Client(
                networks: condition.patterns.map(\.text),
                isNegated: condition.isNegated
            )
            guard match.clientAddressCondition == nil || match.clientAddressCondition == client else { return nil }
            changed.clientAddressCondition = client
            return [changed]
        case .method:
            guard !condition.isNegated, let methods = literalMethodNames(condition.patterns) else { return nil }
            changed.methods = match.methods.isEmpty ? methods : match.methods.filter(methods.contains)
            return changed.methods.isEmpty ? [] : [changed]
        case .serverName:
            guard !condition.isNegated, let names = Self.hostPatterns(condition.patterns) else { return nil }
            changed.serverNames = match.serverNames.isEmpty ? names : match.serverNames.filter(names.contains)
            return changed.serverNames.isEmpty ? [] : [changed]
        case .clientHello:
            guard match.usesTLS != condition.isNegated else { return [] }
            changed.usesTLS = !condition.isNegated
            return [changed]
        case .fileExists(let path):
            if condition.isNegated { return match.existingFile == path ? [] : nil }
            changed.existingFile = path
            return match.existingFile ?? path == path ? [changed] : nil
        case .poolDown(let name):
            if match.downPools.contains(name) { return condition.isNegated ? [] : [match] }
            changed.downPools.append(name)
            return condition.isNegated ? nil : [changed]
        case .host: return addingHost(condition, to: match)
        case .path:
            return pathMatches(condition).compactMap { path in
                guard let both = GeneratedRouteMatch.Path.intersection(match.path, path) else { return nil }
                changed.path = both
                return changed
            }
        case .header(let name): return adding(condition, sectionKey: "headers", name: name.lowercased(), to: match)
        case .cookie(let name): return adding(condition, sectionKey: "cookies", name: name, to: match)
        case .query(let name): return adding(condition, sectionKey: "query", name: name, to: match)
        case .map(let name): return adding(condition, sectionKey: "maps", name: name, to: match)
        }
    }

    /// The methods that the patterns list; nil unless all are literal method names.
    private func literalMethodNames(_ patterns: [StringMatchPattern]) -> [String]? {
        var methods: [String] = []
        for pattern in patterns {
            switch pattern.kind {
            case .exact: methods.append(pattern.text)
            case .regexSearch:
                let names = pattern.text.filter { !"^$()?:".contains($0) }.split(separator: "|").map(String.init)
                guard names.allSatisfy({ $0.allSatisfy(\.isLetter) }) else { return nil }
                methods += names
            case .prefix, .suffix, .substring, .whole, .anything: return nil
            }
        }
        return methods.map { $0.uppercased() }.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    // MARK: Hosts

    /// The hosts in the form that `match.host` takes; nil when a regular expression is needed.
    static func hostPatterns(_ patterns: [StringMatchPattern]) -> [String]? {
        var hosts: [String] = []
        for pattern in patterns {
            var name = pattern.text.lowercased()
            if pattern.kind == .exact, !name.hasPrefix("["), let colon = name.firstIndex(of: ":") {
                name = String(name[..<colon])
            }
            switch pattern.kind {
            case .exact: break
            case .suffix where name.hasPrefix("."): name = "*" + name
            case .prefix, .suffix, .substring, .regexSearch, .whole, .anything: return nil
            }
            if !hosts.contains(name) { hosts.append(name) }
        }
        return hosts
    }

    private func addingHost(_ condition: RequestCondition, to match: GeneratedRouteMatch) -> [GeneratedRouteMatch]? {
        var changed = match
        if !condition.isNegated, let hosts = Self.hostPatterns(condition.patterns) {
            changed.hosts = match.hosts.isEmpty ? hosts : Self.commonHosts(match.hosts, hosts)
            return changed.hosts.isEmpty ? [] : [changed]
        }
        guard !condition.isNegated || allowsRegexForNegation else { return nil }
        // Match the Host header with a regex, which must allow a port after the host name.
        var expression = StringMatchPattern.regex(
            matchingAnyOf: condition.patterns.map { StringMatchPattern(kind: $0.kind, text: $0.text) }
        )
        let mayEnd = condition.patterns.contains { $0.kind == .exact || $0.kind == .suffix || $0.text.hasSuffix("$") }
        if mayEnd { expression = "(?:\(expression))(?::[0-9]+)?" }
        let test = GeneratedRouteMatch.Test.regex(
            "(?i)" + (condition.isNegated ? StringMatchPattern.negatedRegex(of: expression) : expression)
        )
        return adding(test, sectionKey: "headers", name: "host", to: match)
    }

    /// The hosts that both lists match.
    private static func commonHosts(_ one: [String], _ other: [String]) -> [String] {
        func covers(_ pattern: String, _ host: String) -> Bool {
            pattern == host || pattern.hasPrefix("*.") && host != "*" && host.hasSuffix(pattern.dropFirst())
        }
        return one.filter { host in other.contains { covers($0, host) } }
            + other.filter { host in !one.contains(host) && one.contains { covers($0, host) } }
    }
}
