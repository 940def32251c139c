import ConfigurationReader

/// A route in the generated configuration.
struct ImportedRoute: Equatable {
    var match = GeneratedRouteMatch()
    /// The action: `files`, `pool`, `pools`, `redirect` or `respond`.
    var actionSettings: Settings
    /// The route's settings other than its match and action, such as timeouts and headers.
    var settings = Settings()
    /// Comments to write above the route.
    var comments: [String] = []
    /// The directive in the source configuration from which this route was generated.
    var origin: SourceDirective?
    /// The parts of the original path that templates and rewrites reference.
    var pathCaptures = RewritePathRegexAndPrefix()
    /// The error statuses for which an HAProxy backend has defined the response, overriding the frontend.
    var customErrorStatuses: Set<Int> = []
    /// The cache that ``RoutingTreeFlattener`` adds to the settings.
    var cache: ImportedCache?
    /// The header rules that are needed only if the listener trusts proxies.
    var forwardingRules: [ForwardingRule] = []

    /// A directive and its source position.
    struct SourceDirective: Equatable {
        var directive: String
        var position: FilePosition
    }

    /// The settings that deny or limit requests, or hide headers.
    static let protectionKeys: [String] =
        InvalidSettingRemover.authSettingNames + [
            "rate_limit", "client_limit", "request_headers.remove", "response_headers.remove",
        ]

    static func proxying(toPool name: String) -> Self {
        Self(actionSettings: Settings(entries: [.init(key: "pool", value: .text(name))]))
    }

    /// A route that responds with a status and no body.
    static func responding(withStatus status: Int, comments: [String] = []) -> Self {
        var route = Self(actionSettings: Settings())
        route.actionSettings["respond.status"] = .text("\(status)")
        route.comments = comments
        return route
    }

    /// A 501 placeholder for a route that cannot be imported, so that its requests do not fall through.
    static func notImplemented(_ comment: String) -> Self { .responding(withStatus: 501, comments: [comment]) }

    /// The status of the route's fixed response, if it has one.
    var fixedStatus: Int? { actionSettings["respond.status"]?.text.flatMap(Int.init) }

    /// The pools that the route proxies to.
    var poolNames: [String] {
        // If a map selects the pool at run time, no pool name is known here.
        if let pool = actionSettings["pool"]?.text { return pool.contains("${map:") ? [] : [pool] }
        return (actionSettings["pools"]?.elements ?? []).compactMap { $0.settings["pool"]?.text }
    }

    /// Whether the route responds to every request with a status of 400 or above.
    ///
    /// A static file route does not: its `respond` applies only to missing files.
    var deniesRequests: Bool {
        actionSettings["files"] == nil && fixedStatus ?? 0 >= 400
    }

    var authenticates: Bool {
        InvalidSettingRemover.authSettingNames.contains { settings[$0] != nil && settings[$0]?.text != "off" }
    }

    /// Whether matching requests go to a backend.
    var isProxied: Bool {
        actionSettings["redirect"] == nil && actionSettings["respond"] == nil
            && (actionSettings["files"] == nil || actionSettings["pool"] != nil)
    }
}

/// A node in the routing tree: a conditional route, or a group of steps that share a condition.
indirect enum RoutingTreeNode {
    /// A route that handles the requests that match the condition.
    case route(ConditionExpression, ImportedRoute)
    /// Nested steps for the requests that match the condition.
    ///
    /// A request that matches no nested step continues after the group.
    case group(ConditionExpression, [RoutingTreeNode])

    /// Returns the node with a change applied to each of its routes.
    func changingRoutes(_ change: (inout ImportedRoute) -> Void) -> Self {
        switch self {
        case .group(let when, let inner): return .group(when, inner.map { $0.changingRoutes(change) })
        case .route(let when, var route):
            change(&route)
            return .route(when, route)
        }
    }
}

extension Settings {
    /// Adds a response rule that gives an error another status or further headers.
    ///
    /// With `skipsBackends`, it applies only to the errors that Apus generates, which have `Proxy-Status`.
    mutating func changeError(_ status: Int, to newStatus: Int, headers: Settings, skipsBackends: Bool) {
        guard newStatus != status || !headers.isEmpty else { return }
        var rule: Settings = Settings()
        rule["match.status"] = .text("\(status)")
        if skipsBackends { rule["match.headers.proxy-status.present"] = "true" }
        if newStatus != status { rule["status"] = .text("\(newStatus)") }
        if !headers.isEmpty { rule["headers.set"] = .mapping(headers) }
        append([.mapping(rule)], to: ["response_rules"])
    }
}
