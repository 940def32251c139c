// Route targets: `files` first, falling back to `pool`, `pools`, `redirect` or `respond`.

extension Route {
    /// The maximum number of pools in a traffic split.
    private static let maxSplitTargets = 64
    /// The keys that define a route's target.
    static let targetKeys = ["pool", "pools", "split_key", "redirect", "respond", "files"]

    /// The configuration key, such as `redirect`, that makes the route respond locally; nil if it proxies to a backend.
    var localResponseKey: String? {
        switch target {
        case .pool, .split, .named: nil
        case .redirect: "redirect"
        case .respond(Self.notFoundResponse) where self.files != nil: "files"
        case .respond: "respond"
        }
    }

    /// Parses a route's target; an invalid pool is replaced by index 0.
    static func readTarget(_ section: Section, match: Match, pools: PoolNameResolver) -> Target {
        let given = ["pool", "pools", "redirect", "respond"].filter { section.field($0) != nil }
        if given.count > 1 {
            section.field.fail("\(given.joined(separator: " and ")) exclude each other; keep one")
        }
        let key = section.readOptional("split_key", Pool.HashKey.read)
        if let field = section.field("split_key"), section.field("pools") == nil {
            field.fail("has no effect without 'pools'; remove it")
        }
        var targets: [Target] = []
        if let field = section.field("pool") {
            targets.append(pools.mapLookupTarget(by: field) ?? .pool(pools.index(field) ?? 0))
        }
        if let field = section.field("pools") {
            targets.append(.split(readWeightedTargets(field, pools: pools), key: key))
        }
        if let field = section.field("redirect") {
            targets.append(.redirect(Redirect.read(field, match: match) ?? Redirect()))
        }
        if let field = section.field("respond") {
            targets.append(.respond(DirectResponse.read(field) ?? DirectResponse()))
        }
        if targets.isEmpty {
            guard section.field("files") == nil else { return .respond(notFoundResponse) }
            _ = section.required("pool", "the route's target, unless it has 'pools', 'redirect', 'respond' or 'files'")
        }
        return targets.first ?? .pool(0)
    }

    private static func readWeightedTargets(_ list: ConfigurationValue, pools: PoolNameResolver) -> [WeightedTarget] {
        var seen: Set<Int> = []
        let fields = list.list(of: "pools with a weight each", limit: maxSplitTargets)
        let shares = fields.compactMap { field -> WeightedTarget? in
            guard let section = Section(field, keys: ["pool", "status", "weight"]) else { return nil }
            let weight = section.read("weight", default: 1) { $0.integer(in: 0...1_000_000) }
            if let status = section.field("status") {
                section.field("pool")?.fail("pool and status exclude each other; keep one")
                return status.integer(in: 400...599).map { WeightedTarget(status: $0, weight: weight) }
            }
            guard let named = section.required("pool", "which pool the weight is for"), let pool = pools.index(named)
            else { return nil }
            if !seen.insert(pool).inserted {
                named.fail("\(named.value.displayText) is listed twice; add the weights")
            }
            return WeightedTarget(pool: pool, weight: weight)
        }
        if !shares.isEmpty, shares.count == fields.count, shares.allSatisfy({ $0.weight == 0 }) {
            list.fail("all weights are 0, so that no pool would serve; give one a weight of 1 or more")
        }
        return shares
    }
}

extension Route.Redirect {
    private static let allowedStatuses = [301, 302, 303, 307, 308]

    /// Parses a redirect; `path_prefix` replaces the prefix in the route's `match`.
    static func read(_ field: ConfigurationValue, match: Route.Match) -> Self? {
        let keys = ["scheme", "host", "port", "path", "path_prefix", "status", "strip_query", "query"]
        guard let section = Section(field, keys: keys) else { return nil }
        var redirect = Self()
        redirect.scheme = section.readOptional("scheme") { $0.choice(of: ["http", "https"]) }
        redirect.host = section.readOptional("host") { $0.hostName() }
        redirect.port = section.readOptional("port") { $0.integer(in: 1...65_535) }
        redirect.path = Route.PathChange.read(section, match: match)
        redirect.stripsQuery = section.read("strip_query", default: false) { $0.boolean() }
        redirect.query = section.readOptional("query", Route.QueryChange.read)
        if redirect.stripsQuery, let field = section.field("query") {
            field.fail("and strip_query exclude each other; keep one")
        }
        redirect.status = section.read("status", default: redirect.status) { field in
            guard let status = field.integer(in: 300...399) else { return nil }
            guard allowedStatuses.contains(status) else {
                field.failExpecting("301, 302, 303, 307 or 308")
                return nil
            }
            return status
        }
        if ["scheme", "host", "port", "path", "path_prefix", "query"].allSatisfy({ section.field($0) == nil }) {
            field.fail("redirects to the same URL; give it a scheme, host, port, path, path_prefix or query")
        }
        return redirect
    }
}

extension Route.PathChange {
    /// Reads `path` or `path_prefix`; nil without either.
    static func read(_ section: Section, match: Route.Match) -> Self? {
        if section.field("path") != nil, section.field("path_prefix") != nil {
            section.field.fail("path and path_prefix exclude each other; keep one")
        }
        if let field = section.field("path_prefix") {
            if case .prefix = match.path {
            } else {
                field.fail("requires 'match.path_prefix' as the prefix to replace; add that key, or use 'path'")
            }
            return Route.Path.readPathTemplate(field).map { path in
                guard case .prefix(let prefix) = Route.Path.prefix(normalizing: path) else { return .whole(path) }
                return .prefix(prefix)
            }
        }
        return section.readOptional("path") { Route.Path.readPathTemplate($0).map(Self.whole) }
    }
}

extension Route.DirectResponse {
    /// The maximum body size in bytes.
    private static let bodyLimit = 65_536

    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = Section(field, keys: ["status", "body", "headers"]) else { return nil }
        var response = Self()
        response.status = section.read("status", default: response.status) { $0.integer(in: 200...599) }
        response.body = section.read("body", default: "") { field in
            guard let text = field.secretText(expecting: "text") else { return nil }
            guard text.utf8.count <= bodyLimit else {
                field.fail("must be at most \(bodyLimit) bytes long, got \(text.utf8.count)")
                return nil
            }
            if [204, 205, 304].contains(response.status), !text.isEmpty {
                field.fail("a \(response.status) response has no body; remove it, or use another status")
            }
            return text
        }
        response.headers = section.read("headers", default: []) { $0.headerLines(for: .directResponse) }
        return response
    }
}
