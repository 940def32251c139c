/// The `match` of a route, all of whose conditions must hold.
package struct Match: Equatable {
    /// Host names, which may begin with `*.`; empty for every host.
    package var hosts: [String] = []
    package var path: Path
    /// The HTTP methods to match; empty matches every method.
    package var methods: [String] = []
    /// Conditions on headers, cookies and query parameters.
    package var values: [Value] = []
    package var client: Client?
    /// SNI names; empty matches every client.
    package var serverNames: [String] = []
    /// For TLS passthrough, whether the client must or must not use TLS; nil matches both.
    package var usesTLS: Bool?

    /// A match with a condition on the path alone.
    package init(path: Path = .any) { self.path = path }

    package enum Path: Equatable {
        case any
        case exact(String)
        /// A prefix that ends at a segment boundary.
        case prefix(String)
        case regex(String)
    }

    /// A condition on a header, cookie or query parameter.
    package struct Value: Equatable {
        /// The enclosing key in `match`: `headers`, `cookies`, `query` or `maps`.
        package var key: String
        /// The name of the header (lowercase), cookie, query parameter or map.
        package var name: String
        package var test: Test
    }

    package enum Test: Equatable {
        case present(Bool)
        case exact(String)
        case prefix(String)
        case regex(String)
    }

    /// Networks that a client has to be in, or must not be in.
    package struct Client: Equatable {
        package var networks: [String]
        package var isNegated: Bool
    }

    /// Whether it matches all requests.
    package var matchesAllRequests: Bool { self == Match() || self == Match(path: .prefix("/")) }
}

/// Converts condition expressions to route matches.
package struct MatchBuilder {
    /// The most matches that one expression may expand to.
    ///
    /// Each negated header doubles their number.
    private static let matchLimit = 512

    /// Whether the route rejects requests, so that matching too many is safer than too few.
    package var rejectsRequests: Bool
    /// Whether conditions that Apus cannot negate are written as regular expressions.
    package var negatesWithRegex: Bool

    package init(rejectsRequests: Bool = false, negatesWithRegex: Bool = false) {
        (self.rejectsRequests, self.negatesWithRegex) = (rejectsRequests, negatesWithRegex)
    }

    /// Returns the matches equivalent to an expression: empty if it is never true, nil if it cannot be expressed.
    package func matches(_ expression: ConditionExpression) -> [Match]? {
        guard let alternatives = expression.disjunctiveNormalForm() else { return nil }
        var all: [Match] = []
        for conditions in alternatives {
            // Fail closed on an unknown condition: a rejecting route omits the condition, and any other route is
            // dropped.
            if !rejectsRequests, conditions.contains(nil) { continue }
            var matches = [Match()]
            for condition in conditions.compactMap({ $0 }) {
                var next: [Match] = []
                for match in matches {
                    guard let more = adding(condition, to: match) else { return nil }
                    next += more
                }
                guard all.count + next.count <= Self.matchLimit else { return nil }
                matches = next
            }
            for match in matches where !all.contains(match) { all.append(match) }
        }
        return all.contains { $0.matchesAllRequests } ? all.filter(\.matchesAllRequests) : all
    }

    private func adding(_ condition: Condition, to match: Match) -> [Match]? {
        var changed = match
        switch condition.subject {
        case .client:
            let client = Match.Client(networks: condition.patterns.map(\.text), isNegated: condition.isNegated)
            guard match.client == nil || match.client == client else { return nil }
            changed.client = client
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
        case .host: return addingHost(condition, to: match)
        case .path:
            return pathMatches(condition).compactMap { path in
                guard let both = Match.Path.intersection(match.path, path) else { return nil }
                changed.path = both
                return changed
            }
        case .header(let name): return adding(condition, "headers", name.lowercased(), to: match)
        case .cookie(let name): return adding(condition, "cookies", name, to: match)
        case .query(let name): return adding(condition, "query", name, to: match)
        case .map(let name): return adding(condition, "maps", name, to: match)
        }
    }

    /// The methods that the patterns list; nil unless all are literal method names.
    private func literalMethodNames(_ patterns: [Pattern]) -> [String]? {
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
    static func hostPatterns(_ patterns: [Pattern]) -> [String]? {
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

    private func addingHost(_ condition: Condition, to match: Match) -> [Match]? {
        var changed = match
        if !condition.isNegated, let hosts = Self.hostPatterns(condition.patterns) {
            changed.hosts = match.hosts.isEmpty ? hosts : Self.commonHosts(match.hosts, hosts)
            return changed.hosts.isEmpty ? [] : [changed]
        }
        guard !condition.isNegated || negatesWithRegex else { return nil }
        // The Host header may include a port.
        var expression = Pattern.regex(of: condition.patterns.map { Pattern(kind: $0.kind, text: $0.text) })
        let mayEnd = condition.patterns.contains { $0.kind == .exact || $0.kind == .suffix || $0.text.hasSuffix("$") }
        if mayEnd { expression = "(?:\(expression))(?::[0-9]+)?" }
        let test = Match.Test.regex("(?i)" + (condition.isNegated ? Pattern.negatedRegex(of: expression) : expression))
        return adding(test, "headers", "host", to: match)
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
