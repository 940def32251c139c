import ApusConfiguration

/// The rules for pools whose sticky cookies have the same name.
enum SharedCookies {
    /// The most other pools against which a cookie is verified, which bounds the cost of a forged one.
    static let maxSiblings: Int = 8

    private struct Group: Hashable {
        let name: String
        let keyFile: String?
        let isAppCookie: Bool
    }

    /// Sets the siblings of one tenant's pools, leaving out the pools that cannot have a backend name in common.
    static func link(_ pools: inout [Pool]) {
        var groups: [Group: [Int]] = [:]
        for (index, pool) in pools.enumerated() {
            guard let sticky = pool.stickySessions, let name = sticky.taggedName else { continue }
            groups[Group(name: name, keyFile: sticky.keyFile, isAppCookie: sticky.cookie == nil), default: []].append(
                index
            )
        }
        for group in groups.values where group.count > 1 {
            var poolsByBackend: [String: [Int]] = [:]
            for index in group {
                for backend in pools[index].backends { poolsByBackend[backend.name, default: []].append(index) }
            }
            let dynamic: [Int] = group.filter { !pools[$0].backendSources.isEmpty }
            for index in group {
                let certain: [[Int]] = pools[index].backends.compactMap { poolsByBackend[$0.name] }
                var chosen: [Int] = []
                for other in (certain + [dynamic, pools[index].backendSources.isEmpty ? [] : group]).joined() {
                    if other != index, !chosen.contains(other) { chosen.append(other) }
                    if chosen.count == self.maxSiblings { break }
                }
                let siblings: [StickySettings.Sibling] = chosen.sorted().map {
                    StickySettings.Sibling(pool: pools[$0].name, cookie: pools[$0].stickySessions?.cookie)
                }
                pools[index].stickySessions?.siblings = siblings
            }
        }
    }

    /// The cookies that a browser keeps only one of; `host` is nil for routes that match any host.
    private struct Scope: Hashable {
        let name: String
        let path: String
        let domain: String?
        let host: Route.Host?
    }

    /// Warns about each pool that replaces another pool's cookie with one that the other cannot follow.
    static func check(_ pools: [Pool], listeners: [Listener], at field: ConfigurationValue?) {
        guard pools.count(where: { $0.stickySessions?.cookie != nil }) > 1 else { return }
        var poolsByScope: [Scope: Set<Int>] = [:]
        for (index, host) in listeners.flatMap({ self.hostsOfPools(in: $0.routes) }) where pools.indices.contains(index)
        {
            guard let cookie = pools[index].stickySessions?.cookie else { continue }
            let isHostOnly: Bool = cookie.domain?.contains("${") != false
            let scope: Scope = Scope(
                name: cookie.name,
                path: cookie.path,
                domain: cookie.domain,
                host: isHostOnly ? host : nil
            )
            poolsByScope[scope, default: []].insert(index)
        }
        var warned: Set<Int> = []
        for group in poolsByScope.values.map({ $0.sorted() }).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            for index in group.dropFirst() {
                let (pool, first): (Pool, Pool) = (pools[index], pools[group[0]])
                guard let obstacle = self.obstacle(between: pool, and: first), warned.insert(index).inserted else {
                    continue
                }
                field?.entry(pool.name)?.entry("sticky")?.reportWarning(
                    "overwrites the cookie of pool \(DiagnosticFormatter.quoted(first.name)), and \(obstacle), "
                        + "so clients of both lose their sessions; use another cookie name"
                )
            }
        }
    }

    /// Returns the hosts for which each pool gets requests.
    private static func hostsOfPools(in routes: [Route]) -> [(pool: Int, host: Route.Host?)] {
        // A route for any host also gets those requests of a named host that the host's routes leave over.
        var partlyRouted: Set<Route.Host> = Set(routes.flatMap(\.match.hosts))
        return routes.flatMap { route -> [(pool: Int, host: Route.Host?)] in
            let match: Route.Match = route.match
            if match.hasOnlyHostAndPath, match.path == nil || match.path == .prefix("/") {
                partlyRouted.subtract(match.hosts)
            }
            let hosts: [Route.Host?] = match.hosts.isEmpty ? [nil] + partlyRouted.map(Optional.some) : match.hosts
            let pools: [Int] =
                switch route.target {
                case .pool(let index): [index]
                // A split with a key sends each client to one pool.
                case .split(let targets, let key):
                    key == nil ? targets.filter { $0.weight > 0 }.compactMap(\.poolIndex) : []
                case .named, .redirect, .respond: []
                }
            return pools.flatMap { pool in hosts.map { (pool, $0) } }
        }
    }

    private static func obstacle(between pool: Pool, and other: Pool) -> String? {
        if pool.stickySessions?.keyFile != other.stickySessions?.keyFile { return "their 'key_file' differs" }
        if pool.backendSources.isEmpty, other.backendSources.isEmpty,
            Set(pool.backends.map(\.name)) != Set(other.backends.map(\.name))
        {
            return "their backend names differ"
        }
        let areSiblings: Bool = [(pool, other), (other, pool)].allSatisfy { one, other in
            one.stickySessions?.siblings.contains { $0.pool == other.name } == true
        }
        return areSiblings ? nil : "more than \(self.maxSiblings + 1) pools have this cookie name"
    }
}
