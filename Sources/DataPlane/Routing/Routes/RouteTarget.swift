import HTTPWire

/// The result of routing a request.
///
/// It fits in one word, so a route without actions costs one comparison.
package enum RouteTarget: Equatable, BitwiseCopyable {
    case none
    /// The route only forwards to a pool.
    case pool(Int)
    /// The route does more than forward to a pool; the values are the indices of its ``RouteActions`` and of its route
    /// group.
    case actions(Int32, group: Int32 = 0)
    /// Whether a route matches depends on the body, which has to be read first.
    case needsBody
    /// The path has segments `.` or `..` that have to be resolved first.
    case hasDotSegments
    /// No route can be chosen, because the path is ambiguous or matching exceeded the request's CPU budget.
    case ambiguous
}

/// Identifies a route within a listener.
package struct RouteTablePosition: BitwiseCopyable {
    /// The index of the route's group in ``Router/groups``.
    package var groupIndex: Int
    /// The route's index within its ``DynamicRouteGroup``.
    package var indexInGroup: Int
}

/// The target that the router selected and the route it belongs to.
package struct RouteMatchResult: BitwiseCopyable {
    package var target: RouteTarget
    /// Whether another route may protect the request, which ``ProtectionSearch`` decides.
    package var mayBeProtected: Bool = false
    /// The matched route; valid only if `isMatch`.
    package var routePosition = RouteTablePosition(groupIndex: 0, indexInGroup: 0)

    package var isMatch: Bool {
        switch self.target {
        case .pool, .actions: true
        case .none, .needsBody, .hasDotSegments, .ambiguous: false
        }
    }

    package static var needsBody: Self { Self(target: .needsBody) }
    package static var ambiguous: Self { Self(target: .ambiguous) }
}

/// The state of a request body during route matching.
package enum RequestBodyView {
    /// The request may have a body, which has not been read yet.
    case unread
    /// The request has no body, or body conditions are to be skipped.
    case unusable
    /// The complete request body, without chunked framing.
    case whole(UnsafeRawBufferPointer)
    /// A large body, whose conditions are evaluated while it arrives.
    case scanned(BodyScan)
}
