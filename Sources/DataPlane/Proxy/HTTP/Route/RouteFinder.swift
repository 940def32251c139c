import HTTPWire
import Routing

/// Matches a request against a listener's routes.
enum RouteFinder {
    enum RoutingResult {
        case route(RouteMatchResult)
        /// The request has matched a route, and other routes protect its resource.
        case protectedRoute(RouteMatchResult, [AppliedProtection])
        /// The path must be normalized before routes and the backend see it.
        case needsNormalization(PathNormalization)
    }

    /// Returns the first matching route, or the normalization that the path needs first.
    ///
    /// `body` is as much of the body as is known. `budget` limits the cost of matching.
    @inline(__always)
    static func findRoute(
        for request: RequestView,
        body: RequestBodyView,
        using router: Router,
        budget: RuleMatchingCPUBudget
    ) -> RoutingResult {
        let found = router.findRoute(for: request, body: body, budget: budget)
        if found.target == .hasDotSegments { return .needsNormalization(.removeDotSegments) }
        if router.dependsOnPath,
            RequestPath.extraLeadingSlashCount(request.parser.request.path.slice(of: request.headBytes)) > 0,
            router.dependsOnPath(of: request), self.mustMergeLeadingSlashes(of: request, found, body, router, budget)
        {
            return .needsNormalization(.mergeLeadingSlashes)
        }
        return found.mayBeProtected ? self.addProtections(to: found, for: request, body, router, budget) : .route(found)
    }

    /// Whether a backend that parses the path `//a/b` as host `a` and path `/b` could bypass another route, or path-based
    /// authentication or limits.
    @inline(never)
    private static func mustMergeLeadingSlashes(
        of request: RequestView,
        _ found: RouteMatchResult,
        _ body: RequestBodyView,
        _ router: Router,
        _ budget: RuleMatchingCPUBudget
    ) -> Bool {
        guard !router.hasPathBasedAuthOrLimit(found.target) else { return true }
        let other: RouteMatchResult = router.findRoute(for: request, body: body, budget: budget, skipsHostInPath: true)
        guard other.target == found.target else { return true }
        for (match, skipsHost) in [(found, false), (other, true)] where match.mayBeProtected {
            let result: RoutingResult =
                self.addProtections(to: match, for: request, body, router, budget, skipsHostInPath: skipsHost)
            guard case .route(let same) = result, same.isMatch else { return true }
        }
        return false
    }

    @inline(never)
    private static func addProtections(
        to match: RouteMatchResult,
        for request: RequestView,
        _ body: RequestBodyView,
        _ router: Router,
        _ budget: RuleMatchingCPUBudget,
        skipsHostInPath: Bool = false
    ) -> RoutingResult {
        var search: ProtectionSearch = ProtectionSearch(
            in: router,
            for: request,
            matching: match.routePosition,
            body: body,
            budget: budget,
            skipsHostInPath: skipsHostInPath
        )
        return switch search.run() {
        case .found(let protections): protections.isEmpty ? .route(match) : .protectedRoute(match, protections)
        case .needsBody: .route(.needsBody)
        case .aborted: .route(.ambiguous)
        }
    }
}

/// A normalization of the request path.
enum PathNormalization {
    /// Resolves `.` and `..` segments.
    case removeDotSegments
    case mergeLeadingSlashes

    /// Writes the normalized path, which is never longer, and returns its length, or nil on failure.
    func normalize(_ path: UnsafeRawBufferPointer, into buffer: UnsafeMutableRawBufferPointer) -> Int? {
        switch self {
        case .removeDotSegments: DotSegments.writeResolvedPath(path, into: buffer)
        case .mergeLeadingSlashes: RequestPath.collapseLeadingSlashes(path, into: buffer)
        }
    }
}

/// The inputs to route matching besides the request head: the body read so far and the CPU time already spent.
struct RoutingContext {
    let body: RequestBodyView
    /// The CPU nanoseconds already spent on matching this request against routes, which count toward its limit.
    var routeMatchingCPUNanoseconds: Int64 = 0
}

/// Where a request goes after routing and filtering, before any backend is picked.
enum RequestDestination {
    /// The request is forwarded to a backend of the exchange's pool.
    case pool(ForwardingOptions)
    /// A local response, with its body streamed from `body` if that is set.
    case response(RouteGeneratedResponse, body: (any ResponseBodySource)? = nil)
    /// An error response, because the request was rejected.
    case rejection(RequestRejection)
    /// An error response, because no route applies.
    case unrouted(LocalResponseReason)
    /// The destination is undecided because the request is waiting for its body or for an asynchronous filter.
    case suspended
}

/// Options for a request that is forwarded to a backend.
struct ForwardingOptions {
    /// Whether the request has a traffic split cookie, which is not forwarded.
    var hasTrafficSplitCookie = false
    /// Whether Apus handles `Expect: 100-continue` itself and removes the header.
    var handlesExpectContinue = false
    /// The route's request modifications plus the user identity headers, or nil to use the route's unchanged.
    var requestChanges: UpstreamRequestChanges?
}
