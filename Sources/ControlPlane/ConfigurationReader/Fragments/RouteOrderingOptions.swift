/// Adjusts a dynamic route's position, which otherwise depends only on its host, path and age.
package struct RouteOrderingOptions: Sendable, Equatable {
    /// The highest specificity that the route may have in the match order; nil ranks it by its host and path alone.
    ///
    /// A more specific route is demoted to this rank.
    package var maxSpecificity: RouteSpecificity?
    /// The priority values that break ties between equally specific routes; the lexicographically highest list is tried first.
    package var tieBreakPrecedence: [Int] = []
    /// Whether routes of other containers or Kubernetes objects may use the same host and path, if they also set this.
    package var allowsSharedHostAndPath = false

    package init() {}
}

extension ParsedConfigFragment {
    /// The ordering options of the route with this index in ``ConfigFragmentContent/routes``.
    func orderingOptions(ofRoute index: Int) -> RouteOrderingOptions {
        // If invalid routes were dropped, the indices no longer match `routeOrderingOptions`, so use the default order. The
        // remaining routes respond 503 anyway.
        fragment.routeOrderingOptions.count == content.routes.count
            ? fragment.routeOrderingOptions[index] : RouteOrderingOptions()
    }
}
