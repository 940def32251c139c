/// Finds routes with `file_exists` or `pools_down` that bypass a later route's access control.
///
/// Such a mistake shows only during an incident, when nobody looks for it.
enum FallbackRouteChecker {
    /// Warns about each such route; `field` is the listener's entry.
    static func check(_ listener: Listener, _ field: ConfigurationValue) {
        let routes: [Route] = listener.routes
        guard routes.contains(where: \.match.dependsOnState), field.report.errors.isEmpty,
            let fields = field.entry("routes")?.list(of: "routes", limit: .max), fields.count == routes.count
        else { return }
        let routeIndex: RouteLookup = RouteLookup(routes)
        for (index, route) in routes.enumerated() where route.match.dependsOnState && route.servesContent {
            guard let hidden = self.firstRoute(bypassedBy: index, in: routeIndex) else { continue }
            let protection: String = routes[hidden].denies ? "denial" : "authentication"
            fields[index].reportWarning(
                "while it matches, requests bypass the \(protection) of \(fields[hidden].keyPath) "
                    + "(\(field.report.formattedLocation(of: fields[hidden].location))); "
                    + "move it after that route, or protect it in the same way"
            )
        }
    }

    private static func firstRoute(bypassedBy index: Int, in routeIndex: RouteLookup) -> Int? {
        let (routes, fallback): ([Route], Route) = (routeIndex.routes, routeIndex.routes[index])
        let others: [Int] = routeIndex.routes(sharingHostWith: index)
            .intersection(routeIndex.candidates(forPathsStartingWith: routeIndex.pathPrefixes[index]))
            .filter { $0 != index && routeIndex.mayOverlap($0, index) }
        for later in others where later > index {
            let route: Route = routes[later]
            if route.denies || route.authenticates && route.authentication != fallback.authentication {
                let both: Route.Match = route.match.narrowed(by: fallback.match)
                let isHandledEarlier: Bool = others.contains {
                    $0 < later && !routes[$0].mayFallThrough && routes[$0].match.covers(both)
                }
                if !isHandledEarlier { return later }
            }
            if !route.mayFallThrough, route.match.covers(fallback.match) { break }
        }
        return nil
    }
}

extension Route {
    fileprivate var servesContent: Bool { localResponseSettingName == nil || self.staticFiles != nil }

    fileprivate var denies: Bool {
        guard case .respond(let response) = target, self.staticFiles == nil else { return false }
        return (400..<500).contains(response.status)
    }

    fileprivate var authenticates: Bool {
        if case .open? = self.authentication { false } else { self.authentication != nil }
    }
}

extension RouteLookup {
    /// Whether a request could match two routes that share a host; true if in doubt.
    fileprivate func mayOverlap(_ first: Int, _ second: Int) -> Bool {
        let (match, other): (Route.Match, Route.Match) = (self.routes[first].match, self.routes[second].match)
        guard match.methods.isEmpty || other.methods.isEmpty || match.methods.contains(where: other.methods.contains)
        else { return false }
        if let own = match.clientAddress,
            other.clientAddress == Route.Client(ranges: own.ranges, isNegated: !own.isNegated)
        {
            return false
        }
        return switch (match.path, other.path) {
        case (.exact(let path), _): self.matches(second, path: path)
        case (_, .exact(let path)): self.matches(first, path: path)
        case (.regex, _), (_, .regex): true
        default: match.coversPath(of: other) || other.coversPath(of: match)
        }
    }
}

extension Route.Match {
    /// Returns conditions that every request meets if it meets both these and the other's.
    fileprivate func narrowed(by other: Self) -> Self {
        var match: Self = self
        if hosts.isEmpty { match.hosts = other.hosts }
        if coversPath(of: other) { match.path = other.path }
        match.flagFile = other.flagFile ?? flagFile
        match.downPools += other.downPools
        return match
    }
}
