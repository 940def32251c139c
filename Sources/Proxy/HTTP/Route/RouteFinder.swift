import HTTPWire
import Routing

/// The phase "route": compares a request with a listener's routes.
enum RouteFinder {
    /// What comparing the routes has brought.
    enum Finding {
        case route(FoundRoute)
        /// The path can be written in more than one way: routes and backend are to see only this one.
        case otherPath(PathSpelling)
    }

    /// Finds the first route that matches a request.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - body: What is known of its body.
    ///   - router: The listener's.
    ///   - budget: What looking at the request may cost.
    /// - Returns: The route, or how the path has to be written first.
    static func find(
        _ request: RequestView,
        body: RequestBodyView,
        by router: Router,
        budget: ScanBudget
    ) -> Finding {
        let found = router.find(request, body: body, budget: budget)
        if found.target == .unresolved { return .otherPath(.resolved) }
        if router.looksAtPath, RequestPath.extraSlashes(request.parser.request.path.slice(of: request.bytes)) > 0,
            router.dependsOnPath(of: request)
        {
            // Many readers take what follows two slashes for a host, and would see another path than the others.
            if router.hasPathJudge(found.target)
                || router.target(for: request, body: body, budget: budget, skipsHost: true) != found.target
            {
                return .otherPath(.withOneSlash)
            }
        }
        return .route(found)
    }
}

/// Another way to write the path that a client has sent.
enum PathSpelling {
    /// Without segments `.` and `..`.
    case resolved
    case withOneSlash

    /// Writes the path, which is no longer than the client's, and returns its length; nil where there is none.
    func write(_ path: UnsafeRawBufferPointer, into memory: UnsafeMutableRawBufferPointer) -> Int? {
        switch self {
        case .resolved: DotSegments.resolve(path, into: memory)
        case .withOneSlash: RequestPath.writeWithOneSlash(path, into: memory)
        }
    }
}

/// What earlier phases, and earlier searches for the route, have found out about a request.
struct RouteSearch {
    let body: RequestBodyView
    /// What the search has cost before; see ``ScanBudget/used``.
    var cost: Int64 = 0
    /// See ``Admission/Verdict/postponed``.
    var postponed: [RequestLimit] = []
}

/// Who answers a request, as the phases before "pick" have decided.
enum Destination {
    /// A backend of the exchange's pool.
    case pool(Forwarding)
    /// The node, as the route is configured.
    case answer(RouteAnswer)
    /// The node, with a file of the route's folder.
    case file(RouteAnswer, FileBody)
    /// The node, since no backend may have the request.
    case refusal(Refusal)
    /// The node, since no route tells what to do.
    case nobody(AnswerReason)
    /// It depends on what the exchange waits for; see ``ExchangeExtras/pause``.
    case later
}

/// What the phases before "pick" have decided about a request that a backend gets.
struct Forwarding {
    /// Who gets a copy; nil for nobody.
    var mirror: MirrorTarget?
    /// Whether the client has shown the cookie of a split, which backends do not get.
    var hasSplitCookie = false
    /// Whether this node answers `Expect: 100-continue` itself, so that the backend does not get the field.
    var answersExpect = false
    /// In the place of the route's changes, where backends hear who the client is; else nil.
    var changes: RequestChanges?
}
