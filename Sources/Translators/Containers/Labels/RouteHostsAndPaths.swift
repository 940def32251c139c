import ApusConfiguration
import ConfigurationReader

/// The hosts and paths that a route from container labels matches, used to detect overlapping routes.
struct RouteHostsAndPaths {
    let matchSettings: Settings
    /// The exact hostnames that the route matches.
    ///
    /// Empty if the route has a host pattern or matches any host.
    let exactHosts: Set<String>
    /// The route's range of match precedence, from its most specific host to its least specific.
    let matchSpecificityRange: ClosedRange<RouteSpecificity>
    private let hostRegex: String?
    private let path: GeneratedRouteMatch.Path
    /// The text that all matching paths begin with.
    private let literalPathPrefix: String

    init(_ route: LabelDefinedRoute) {
        let match = route.labelSettings.settings["match"]?.settings ?? Settings()
        let hosts = match["host"]?.elements.compactMap { $0.text?.lowercased() } ?? []
        let (exact, prefix, regex) = (match["path"]?.text, match["path_prefix"]?.text, match["path_regex"]?.text)
        let hostRegex = match["headers.host.regex"]?.text
        let rankedPrefix = route.traefikPathPrefix ?? prefix
        let rankedPath = exact.map(Route.Path.exact) ?? (rankedPrefix ?? regex).map(Route.Path.prefix)
        let anyHost = RouteSpecificity(host: nil, hostRegex: hostRegex, path: rankedPath)
        let hostRanks = hosts.map { name in
            let host: Route.Host = name.hasPrefix("*.") ? .wildcard(suffix: String(name.dropFirst(2))) : .exact(name)
            return RouteSpecificity(host: host, hostRegex: hostRegex, path: rankedPath)
        }
        (self.matchSettings, self.hostRegex) = (match, hostRegex)
        exactHosts =
            hosts.contains { $0.hasPrefix("*") }
            ? [] : Set(hosts.map { $0.hasSuffix(".") ? String($0.dropLast()) : $0 })
        matchSpecificityRange = (hostRanks.min() ?? anyHost)...(hostRanks.max() ?? anyHost)
        path = exact.map(GeneratedRouteMatch.Path.exact) ?? prefix.map(GeneratedRouteMatch.Path.prefix) ?? .any
        literalPathPrefix = exact ?? rankedPrefix ?? ""
    }

    /// Whether the route has no host, or a catch-all pattern such as `.+`.
    var matchesUnknownHosts: Bool { matchSettings["host"] == nil && mayMatch(anyOfHosts: ["unknown.invalid"]) }

    /// Whether a request may match both routes; true if in doubt.
    func overlaps(_ other: Self) -> Bool {
        (exactHosts.isEmpty || other.exactHosts.isEmpty || !exactHosts.isDisjoint(with: other.exactHosts))
            && (literalPathPrefix.hasPrefix(other.literalPathPrefix)
                || other.literalPathPrefix.hasPrefix(literalPathPrefix))
            && GeneratedRouteMatch.Path.intersection(path, other.path) != nil
            && mayMatch(anyOfHosts: other.exactHosts) && other.mayMatch(anyOfHosts: exactHosts)
    }

    private func mayMatch(anyOfHosts hosts: Set<String>) -> Bool {
        guard let hostRegex, !hosts.isEmpty else { return true }
        return hosts.contains { StringMatchPattern(kind: .whole, text: hostRegex).matches($0) != false }
    }
}
