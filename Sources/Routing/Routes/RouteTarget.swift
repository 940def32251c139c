import HTTPWire

/// Where the router sends a request: one word, so that a route without actions costs a comparison.
package enum RouteTarget: Equatable, BitwiseCopyable {
    case none
    /// A route leads to a pool and does nothing else.
    case pool(Int)
    /// A route does more: the index of its ``RouteActions``.
    case actions(Int)
    /// Whether a route matches depends on the body, which has to be read first.
    case body
    /// The path has segments `.` or `..` that have to be resolved first.
    case unresolved
    /// It cannot be decided which route matches: readers differ in what the path means, or an expression would take too long.
    case unclear
}

/// The target that the router found, and the route that leads there.
package struct FoundRoute: BitwiseCopyable {
    package var target: RouteTarget
    /// The route's index among those of the listener; 0 where none matches yet.
    package var index = 0

    @inlinable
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
