package import ApusConfiguration
import HTTPWire

/// A listener's routes, compiled into tables: first match wins.
package final class Router: Sendable {
    /// Set when one route without conditions is all there is.
    private let onlyTarget: RouteTarget?
    /// All routes by host and path.
    let table: RouteIndex
    /// What routes do beyond naming a pool, addressed by ``RouteTarget/actions(_:)``.
    package let actions: [RouteActions]
    /// Whether any route changes the fields that clients see.
    package let changesAnswers: Bool
    /// Whether anybody decides by the path: then segments `.` and `..` are resolved first.
    package let looksAtPath: Bool
    /// Whether a limit of the listener counts requests by their paths.
    private let countsPaths: Bool
    /// The places in cookies, queries and bodies that the routes look at.
    private let places: RequestPlaces
    /// Bytes of a body at most that any route looks at.
    package let bodyLimit: Int

    /// Compiles routes.
    ///
    /// - Parameters:
    ///   - routes: As configured.
    ///   - limiters: Makes their limits on clients; nil leaves them without.
    ///   - answers: The answer rules of their listener.
    ///   - shelf: Reads their pages.
    ///   - countsPaths: Whether a limit of the listener counts requests by their paths.
    /// - Throws: ``RegularExpression/Failure``, which a checked configuration does not lead to, or ``PageFault``.
    package init(
        _ routes: [Route],
        limiters: RateLimiterMaker? = nil,
        answers: Answers = .defaults,
        shelf: PageShelf = PageShelf(),
        countsPaths: Bool = false
    ) throws {
        var actions: [RouteActions] = []
        var places = PlaceBook()
        var known = PreparedRoutes(answers: answers, shelf: shelf)
        let compiled = try routes.indices.map { index in
            let route = routes[index].withoutOtherPaths
            if let pool = route.plainPool {
                return try CompiledRoute(route, at: index, target: .pool(pool), places: &places)
            }
            actions.append(RouteActions(route, at: index, limiters: limiters, prepared: try known.prepare(route)))
            return try CompiledRoute(route, at: index, target: .actions(actions.count - 1), places: &places)
        }
        self.actions = actions
        self.places = RequestPlaces(places)
        self.changesAnswers =
            actions.contains { $0.settings.responseChanges != nil } || routes.contains { $0.crossOrigin != nil }
        self.bodyLimit = compiled.compactMap { $0.body?.limit }.max() ?? 0
        self.countsPaths = countsPaths
        self.looksAtPath = countsPaths || routes.contains { $0.looksAtPath }
        let takesAll =
            routes.first?.match.isUnconditional == true && compiled.first?.sparesSecure == nil && !self.looksAtPath
        self.onlyTarget = takesAll ? compiled.first?.target : nil
        self.table = RouteIndex(compiled, hosts: routes.map(\.match.hosts))
    }

    /// Where a request goes; see ``find(_:body:budget:skipsHost:)``.
    package func target(
        for request: RequestView,
        body: RequestBodyView,
        budget: ScanBudget = ScanBudget(),
        skipsHost: Bool = false
    ) -> RouteTarget {
        self.find(request, body: body, budget: budget, skipsHost: skipsHost).target
    }

    /// Finds the first route that matches a request.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - body: What is known of its body.
    ///   - budget: What looking at the request may cost.
    ///   - skipsHost: Whether what follows two slashes at the path's beginning is taken for a host.
    /// - Returns: The route's target, and its index.
    package func find(
        _ request: RequestView,
        body: RequestBodyView,
        budget: ScanBudget,
        skipsHost: Bool = false
    ) -> FoundRoute {
        if let target = self.onlyTarget { return FoundRoute(target: target) }
        let pattern = self.table.pattern(for: request.parser.request.host.slice(of: request.bytes))
        let path = skipsHost ? RequestPath.behindHost(request.path) : request.path
        return self.withComparedPath(path) { path in
            let routed = RoutedRequest(request, path: path, body: body, budget: budget, places: self.places)
            let found = self.table.find(routed, under: pattern)
            return budget.leavesHeadUnclear ? FoundRoute(target: .unclear) : found
        }
    }

    /// Whether others than the routes decide by the path of a request that leads to a target.
    package func hasPathJudge(_ target: RouteTarget) -> Bool {
        if self.countsPaths { return true }
        guard case .actions(let index) = target else { return false }
        return self.actions[index].hasPathJudge
    }

    /// Calls `find` with the path as routes compare it, unless it is one that backends may take for another.
    private func withComparedPath(
        _ path: UnsafeRawBufferPointer,
        _ find: (UnsafeRawBufferPointer) -> FoundRoute
    ) -> FoundRoute {
        guard self.looksAtPath, !RequestPath.isPlain(path) else { return find(path) }
        if DotSegments.occur(in: path) { return FoundRoute(target: .unresolved) }
        return withUnsafeTemporaryAllocation(byteCount: path.count, alignment: 1) { compared in
            guard let length = RequestPath.write(path, into: compared) else { return FoundRoute(target: .unclear) }
            return find(UnsafeRawBufferPointer(rebasing: compared[..<length]))
        }
    }
}

extension Route.Match {
    fileprivate var isUnconditional: Bool {
        self.hosts.isEmpty && self.path == nil && self.methods.isEmpty && self.headers.isEmpty && self.cookies.isEmpty
            && self.query.isEmpty && self.maps.isEmpty && self.body == nil && self.client == nil
    }
}
