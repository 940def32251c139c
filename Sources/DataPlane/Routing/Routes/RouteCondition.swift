package import ApusConfiguration
import Base
import HTTPWire

/// A condition of an HTTP route, in the order of evaluation.
package enum RouteCondition: Comparable, Sendable {
    case host
    /// A redirect that changes only the scheme applies only to clients that use the other scheme.
    case scheme
    case path
    case client
    case method
    /// A header, cookie or map condition, identified by its index among the route's conditions of those kinds.
    case value(Int)
    case query(Int)
    case file
    /// A pool, identified by its index in `pools_down`.
    case downPool(Int)
    /// The route's pool name template must expand to the name of an existing pool.
    case poolName
    case body

    /// Says why a request fails the condition, without the expected value, which may be a secret.
    package func failureText(in match: Route.Match) -> String {
        switch self {
        case .host: return "the host does not match"
        case .scheme: return "the request already uses the redirect's scheme"
        case .path: return "the path does not match"
        case .client: return "the client address does not match"
        case .method: return "the method does not match"
        case .value(let index):
            var names = match.headers.map { "header \($0.name)" }
            names += match.cookies.map { "cookie \($0.name)" }
            names += match.mapConditions.map { "map \($0.name)" }
            return "\(names[index]) does not match"
        case .query(let index): return "query parameter \(match.query[index].name) does not match"
        case .file: return "the file \(match.flagFile ?? "") does not exist"
        case .downPool(let index): return "pool \(match.downPools[index]) is not down"
        case .poolName: return "the map lookup returns no known pool"
        case .body: return "the body is missing, is too large or does not match"
        }
    }
}

extension Router {
    /// Returns the first failed condition of each route before `match`, or of every route if none matched.
    ///
    /// Groups of dynamic routes for other hosts are left out. `budget` is reset for each route.
    package func failedConditions(
        before match: RouteMatchResult,
        for request: RequestView,
        body: RequestBodyView,
        budget: RuleMatchingCPUBudget
    ) -> [(location: RouteTablePosition, condition: RouteCondition)] {
        let host = request.parser.request.host.slice(of: request.headBytes)
        var failures: [(location: RouteTablePosition, condition: RouteCondition)] = []
        _ = self.withNormalizedPath(request.path, of: request) { path in
            for number in self.groupIndices(for: request) {
                let group = self.groups[number]
                let context = RouteMatchContext(
                    request,
                    path: path,
                    body: body,
                    budget: budget,
                    attributes: group.attributes
                )
                let routesOfHost = group.routeIndices(forHost: host)
                for (index, route) in group.routeIndex.routes.enumerated() {
                    if match.isMatch, match.routePosition.groupIndex == number,
                        match.routePosition.indexInGroup == index
                    {
                        return match
                    }
                    budget.reset()
                    let failed = routesOfHost.contains(index) ? route.firstFailedCondition(context) : .host
                    if let failed { failures.append((route.routePosition, failed)) }
                }
            }
            return match
        }
        return failures
    }
}

extension CompiledRouteGroup {
    fileprivate func routeIndices(forHost host: UnsafeRawBufferPointer) -> Set<Int> {
        var (routesByPattern, indices) = ([[Int]](), Set<Int>())
        let patterns = HostPatternIndex(self.routes.map(\.match.hosts), routes: &routesByPattern)
        patterns.forEachCoveringPattern(startingAt: patterns.mostSpecificPatternIndex(for: host)) {
            indices.formUnion(routesByPattern[$0])
        }
        return indices
    }
}
