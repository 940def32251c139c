import ApusConfiguration

/// A route in the generated configuration.
struct ImportedRoute: Equatable {
    var match = Match()
    /// The action: `files`, `pool`, `pools`, `redirect` or `respond`.
    var target: Settings
    /// The route's settings other than its match and action, such as timeouts and headers.
    var settings = Settings()
    /// Comments to write above the route.
    var comments: [String] = []
    /// The source directive.
    var origin: Origin?
    /// The parts of the original path that templates and rewrites reference.
    var captures = PathCaptures()

    /// A directive and its source position.
    struct Origin: Equatable {
        var directive: String
        var position: FilePosition
    }

    static func pool(_ name: String) -> Self {
        Self(target: Settings(entries: [.init(key: "pool", value: .text(name))]))
    }

    /// A route that responds with a status and no body.
    static func status(_ status: Int, comments: [String] = []) -> Self {
        var route = Self(target: Settings())
        route.target["respond.status"] = .text("\(status)")
        route.comments = comments
        return route
    }

    /// A 501 placeholder for a route that cannot be imported, so that its requests do not fall through.
    static func notImplemented(_ comment: String) -> Self { .status(501, comments: [comment]) }

    /// The pools that the route proxies to.
    var pools: [String] {
        // A map may select the pool at run time.
        if let pool = target["pool"]?.text { return pool.contains("${map:") ? [] : [pool] }
        return (target["pools"]?.elements ?? []).compactMap { $0.settings["pool"]?.text }
    }

    /// Whether the route responds with a status of 400 or above.
    var deniesRequests: Bool { (target["respond.status"]?.text).flatMap(Int.init).map { $0 >= 400 } ?? false }

    /// Whether matching requests go to a backend.
    var isProxied: Bool {
        target["redirect"] == nil && target["respond"] == nil && (target["files"] == nil || target["pool"] != nil)
    }
}

/// A node in the routing tree: a conditional route, or a group of steps that share a condition.
indirect enum RoutingStep {
    /// Requests that meet the condition take the route.
    case route(ConditionExpression, ImportedRoute)
    /// Nested steps for the requests that match the condition.
    ///
    /// A request that matches no nested step continues after the group.
    case group(ConditionExpression, [RoutingStep])
}
