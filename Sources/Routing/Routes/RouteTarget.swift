import HTTPWire

/// Where the router sends a request: one word, so that a route without actions costs a comparison.
package enum RouteTarget: Equatable, BitwiseCopyable {
    case none
    /// A route leads to a pool and does nothing else.
    case pool(Int)
    /// A route does more: the index of its ``RouteActions`` in its group.
    case actions(Int32, group: Int32 = 0)
    /// Whether a route matches depends on the body, which has to be read first.
    case body
    /// The path has segments `.` or `..` that have to be resolved first.
    case unresolved
    /// It cannot be decided which route matches: readers differ in what the path means, or an expression would take too long.
    case unclear
}

/// Which of a listener's routes one is.
package struct RoutePlace: BitwiseCopyable {
    /// See ``Router/groups``.
    package var group: Int
    /// Among the routes of that group.
    package var index: Int
}

/// The target that the router found, and the route that leads there.
package struct FoundRoute: BitwiseCopyable {
    package var target: RouteTarget
    /// Means nothing where none matches yet.
    package var place = RoutePlace(group: 0, index: 0)

    package var isMatch: Bool {
        switch self.target {
        case .pool, .actions: true
        case .none, .body, .unresolved, .unclear: false
        }
    }
}

/// What is known of a request's body when routes are compared.
package enum RequestBodyView {
    /// There may be one, and nothing of it was read.
    case unread
    /// There is none, or it is longer than any route may read.
    case unusable
    /// All of it, without its framing.
    case whole(UnsafeRawBufferPointer)
}
