/// Finds a listener's routes by host and path, for checks that would otherwise compare all pairs of routes.
final class RouteLookup {
    private typealias Prefix = ArraySlice<UInt8>

    let routes: [Route]
    /// The bytes with which every path of each route starts.
    let pathPrefixes: [ArraySlice<UInt8>]
    /// The routes by each of their host patterns; nil stands for any host.
    private var routesByHost: [Route.Host?: RouteSet] = [:]
    /// The routes by each pattern that covers one of their hosts.
    private var routesByCoveringHost: [Route.Host?: RouteSet] = [:]
    private var routesByPrefix: [Prefix: RouteSet] = [:]
    private let prefixLengths: [Int]
    private let sortedPrefixes: [Prefix]
    private var routesSharingHostByRoute: [Int: RouteSet] = [:]
    private var routesExtendingPrefix: [Prefix: RouteSet] = [:]
    private var matchersByRegex: [String: StringMatchPattern.Matcher] = [:]

    init(_ routes: [Route]) {
        self.routes = routes
        self.pathPrefixes = routes.map { route in
            switch route.match.path {
            case .exact(let path), .prefix(let path), .startsWith(let path): Array(path.utf8)[...]
            case .regex(let regex): RegexLiteralPrefix.extract(from: regex, isUnanchored: false)[...]
            case nil: []
            }
        }
        self.prefixLengths = Set(self.pathPrefixes.map(\.count)).sorted()
        self.sortedPrefixes = Set(self.pathPrefixes).sorted { $0.lexicographicallyPrecedes($1) }
        for index in routes.indices {
            self.routesByPrefix[self.pathPrefixes[index], default: RouteSet()].insert(index)
            for host in self.hosts(of: index) {
                self.routesByHost[host, default: RouteSet()].insert(index)
                for wider in ShadowedRouteChecker.hosts(covering: host) {
                    self.routesByCoveringHost[wider, default: RouteSet()].insert(index)
                }
            }
        }
    }

    private func hosts(of index: Int) -> [Route.Host?] {
        self.routes[index].match.hosts.isEmpty ? [nil] : self.routes[index].match.hosts
    }

    /// The routes that match some host of the route at `index`.
    func routes(sharingHostWith index: Int) -> RouteSet {
        if let known = self.routesSharingHostByRoute[index] { return known }
        let sets: [RouteSet?] = self.hosts(of: index).flatMap { host in
            ShadowedRouteChecker.hosts(covering: host).map { self.routesByHost[$0] } + [self.routesByCoveringHost[host]]
        }
        let routes: RouteSet = sets.compactMap(\.self).reduce(RouteSet()) { $0.union($1) }
        self.routesSharingHostByRoute[index] = routes
        return routes
    }

    /// The routes that may match a path; ``matches(_:path:)`` decides.
    func candidates(forPath path: ArraySlice<UInt8>) -> RouteSet {
        self.prefixLengths.prefix { $0 <= path.count }.compactMap { self.routesByPrefix[path.prefix($0)] }
            .reduce(RouteSet()) { $0.union($1) }
    }

    /// The routes that may match some path that starts with `prefix`.
    func candidates(forPathsStartingWith prefix: ArraySlice<UInt8>) -> RouteSet {
        if let known = self.routesExtendingPrefix[prefix] { return known }
        var (low, high): (Int, Int) = (0, self.sortedPrefixes.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if self.sortedPrefixes[middle].lexicographicallyPrecedes(prefix) { low = middle + 1 } else { high = middle }
        }
        let routes: RouteSet = self.sortedPrefixes[low...].prefix { $0.starts(with: prefix) }
            .compactMap { self.routesByPrefix[$0] }.reduce(self.candidates(forPath: prefix)) { $0.union($1) }
        self.routesExtendingPrefix[prefix] = routes
        return routes
    }

    /// Whether the route at `index` matches a path.
    func matches(_ index: Int, path: String) -> Bool {
        switch self.routes[index].match.path {
        case .exact(let exact): return path == exact
        case .prefix(let prefix): return prefix == "/" || (path + "/").hasPrefix(prefix + "/")
        case .startsWith(let start): return path.hasPrefix(start)
        case nil: return true
        case .regex(let regex):
            let matcher: StringMatchPattern.Matcher =
                self.matchersByRegex[regex] ?? StringMatchPattern.Matcher(StringMatchPattern(kind: .whole, text: regex))
            self.matchersByRegex[regex] = matcher
            return matcher.matches(path) == true
        }
    }
}
