import HTTPWire

/// The result of routing a request.
///
/// It fits in one word, so a route without actions costs one comparison.
package enum RouteTarget: Equatable, BitwiseCopyable {
    case none
    /// The route only forwards to a pool.
    case pool(Int)
    /// The route has actions, identified by the index of its ``RouteActions`` in its group.
    case actions(Int32, group: Int32 = 0)
    /// Whether a route matches depends on the body, which has to be read first.
    case needsBody
    /// The path has segments `.` or `..` that have to be resolved first.
    case hasDotSegments
    /// No route can be chosen, because the path is ambiguous or matching exceeded its budget.
    case ambiguous
}

/// Identifies a route within a listener.
package struct RouteLocation: BitwiseCopyable {
    /// The index in ``Router/groups``.
    package var group: Int
    /// The route's index within the group.
    package var index: Int
}

/// The target that the router selected and the route it belongs to.
package struct RouteMatchResult: BitwiseCopyable {
    package var target: RouteTarget
    /// The matched route; valid only if `isMatch`.
    package var location = RouteLocation(group: 0, index: 0)

    package var isMatch: Bool {
        switch self.target {
        case .pool, .actions: true
        case .none, .needsBody, .hasDotSegments, .ambiguous: false
        }
    }
}

/// The state of a request body during route matching.
package enum RequestBodyView {
    /// A body may follow but has not been read.
    case unread
    /// The request has no body, or the body is larger than any route's body condition inspects.
    case unusable
    /// The complete body, without framing.
    case whole(UnsafeRawBufferPointer)
}
