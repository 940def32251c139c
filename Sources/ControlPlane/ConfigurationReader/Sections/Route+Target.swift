// Parses a route's target: `files` is tried first, falling back to `pool`, `pools`, `redirect` or `respond`.

import ApusConfiguration

extension Route {
    /// The maximum number of pools in a traffic split.
    private static let maxSplitTargets = 64

    /// The configuration key, such as `redirect`, that makes the route respond locally; nil if it proxies to a backend.
    var localResponseSettingName: String? {
        switch target {
        case .pool, .split, .named: nil
        case .redirect: "redirect"
        case .respond(Self.notFoundResponse) where self.staticFiles != nil: "files"
        case .respond: "respond"
        }
    }

    /// Parses a route's target; an unknown pool is reported, and index 0 serves as a placeholder so that parsing can continue.
    static func readTarget(_ section: ConfigurationSection, match: Match, pools: PoolNameResolver) -> Target {
        let presentKeys = ["pool", "pools", "redirect", "respond"].filter { section.field($0) != nil }
        if presentKeys.count > 1 {
            section.field.reportError("\(presentKeys.joined(separator: " and ")) are mutually exclusive; keep one")
        }
        let key = section.readOptional("split_key", Pool.HashKey.read)
        if let field = section.field("split_key"), section.field("pools") == nil {
            field.reportError("has no effect without 'pools'; remove it")
        }
        var targets: [Target] = []
        if let field = section.field("pool") {
            targets.append(pools.mapLookupTarget(from: field) ?? .pool(pools.poolIndex(field) ?? 0))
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
            _ = section.requiredField(
                "pool",
                hintIfMissing: "the route's target, unless it has 'pools', 'redirect', 'respond' or 'files'"
            )
        }
        return targets.first ?? .pool(0)
    }

    private static func readWeightedTargets(_ list: ConfigurationValue, pools: PoolNameResolver) -> [WeightedTarget] {
        var seen: Set<Int> = []
        let fields = list.list(of: "pools with a weight each", limit: maxSplitTargets)
        let shares = fields.compactMap { field -> WeightedTarget? in
            guard let section = ConfigurationSection(field, RouteKeys.weightedTarget) else { return nil }
            let weight = section.integer("weight") ?? 1
            if section.field("status") != nil {
                section.field("pool")?.reportError("'pool' and 'status' are mutually exclusive; keep one")
                return section.integer("status").map { WeightedTarget(errorStatus: $0, weight: weight) }
            }
            guard let named = section.requiredField("pool", hintIfMissing: "the pool that the weight applies to"),
                let pool = pools.poolIndex(named)
            else { return nil }
            if !seen.insert(pool).inserted {
                named.reportError(
                    "\(named.value.displayText) is listed twice; list it once with the sum of the weights"
                )
            }
            return WeightedTarget(poolIndex: pool, weight: weight)
        }
        if !shares.isEmpty, shares.count == fields.count, shares.allSatisfy({ $0.weight == 0 }) {
            list.reportError("all weights are 0, so that no pool would serve; give one a weight of 1 or more")
        }
        return shares
    }
}

extension Route.Redirect {
    static let allowedStatuses = [301, 302, 303, 307, 308]

    /// Parses a route's `redirect`; `match` provides the request path prefix that the redirect's `path_prefix` replaces.
    static func read(_ field: ConfigurationValue, match: Route.Match) -> Self? {
        guard let section = ConfigurationSection(field, RouteKeys.redirect) else { return nil }
        var redirect = Self()
        redirect.scheme = section.keyword("scheme")
        redirect.host = section.readOptional("host") { $0.parseHostName() }
        redirect.port = section.integer("port")
        redirect.path = Route.PathChange.read(section, match: match)
        redirect.stripsQuery = section.boolean("strip_query") ?? false
        redirect.query = section.readOptional("query", Route.QueryChange.read)
        if redirect.stripsQuery, let field = section.field("query") {
            field.reportError("'query' and 'strip_query' are mutually exclusive; keep one")
        }
        redirect.status = section.field("status")?.integer(in: 300...399)
        if let status = redirect.status, !allowedStatuses.contains(status) {
            section.field("status")?.reportExpected("301, 302, 303, 307 or 308")
        }
        if ["scheme", "host", "port", "path", "path_prefix", "query"].allSatisfy({ section.field($0) == nil }) {
            field.reportError("redirects to the same URL; give it a scheme, host, port, path, path_prefix or query")
        }
        return redirect
    }
}

extension Route.PathChange {
    /// Parses a path replacement from the `path` or `path_prefix` key; nil if neither is set.
    static func read(_ section: ConfigurationSection, match: Route.Match) -> Self? {
        if section.field("path") != nil, section.field("path_prefix") != nil {
            section.field.reportError("path and path_prefix are mutually exclusive; keep one")
        }
        if let field = section.field("path_prefix") {
            if case .startsWith = match.path { return Route.Path.readPathTemplate(field).map(Self.start) }
            if case .prefix = match.path {
            } else {
                field.reportError("requires 'match.path_prefix' as the prefix to replace; add that key, or use 'path'")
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
    /// The maximum size of a `respond` body, in bytes.
    private static let maxBodyBytes = 65_536

    static func readBody(_ field: ConfigurationValue) -> String? {
        guard let text = field.secretText(expecting: "text") else { return nil }
        guard text.utf8.count <= maxBodyBytes else {
            field.reportError("must be at most \(maxBodyBytes) bytes long, got \(text.utf8.count)")
            return nil
        }
        return text
    }

    static func read(_ field: ConfigurationValue) -> Self? {
        if field.isKeyword("readiness") { return Self(reportsReadiness: true) }
        guard field.value.isEmpty || field.value.scalar == nil else {
            field.reportExpected("readiness or a mapping such as {status: 200}")
            return nil
        }

        guard let section = ConfigurationSection(field, RouteKeys.respond) else { return nil }
        var response = Self()
        response.status = section.integer("status") ?? response.status
        response.body = section.read("body", default: "") { field in
            guard let text = readBody(field) else { return nil }
            if [204, 205, 304].contains(response.status), !text.isEmpty {
                field.reportError("a \(response.status) response has no body; remove it, or use another status")
            }
            return text
        }
        response.headers = section.read("headers", default: []) { $0.parseHeaderLines(for: .directResponse) }
        return response
    }
}
