import ApusConfiguration

/// Assigns a stable index to each of a listener's route groups.
///
/// Compiled routes store their group's index, so it must not change as other groups are added or removed. Some indices
/// may be unused.
struct RouteGroupIndexMap: Sendable {
    /// The routes by group index.
    ///
    /// Index 0 holds the configuration file's routes; unused indices are empty.
    let routesByGroup: [[Route]]
    /// For each route group, the total number of routes in the groups before it.
    let firstRouteOffsetByGroup: [Int]
    /// For each bucket that host names hash to, the indices of the route groups to search, in order.
    ///
    /// Empty if no routes were added dynamically.
    let groupIndicesByHostBucket: [[Int]]
    /// The dynamically added route groups, in order, each with its index.
    private let dynamicGroups: [(group: DynamicRouteGroup, index: Int)]

    /// Assigns an index to each route group, keeping the indices of the groups that are also in `previous`.
    init(_ listener: Listener, previous: RouteGroupIndexMap?) {
        let (before, current) = (
            previous?.dynamicGroups ?? [], Set(listener.dynamicRouteGroups.map(ObjectIdentifier.init))
        )
        let known = Dictionary(before.map { (ObjectIdentifier($0.group), $0.index) }) { first, _ in first }
        var count = listener.dynamicRouteGroups.isEmpty ? 1 : previous?.routesByGroup.count ?? 1
        let used = Set(before.map(\.index))
        // Reuse the indices of replaced groups first, so that a group rebuilt with the same routes keeps its index.
        let freed = before.filter { !current.contains(ObjectIdentifier($0.group)) }.map(\.index)
        var free = (freed + (1..<count).filter { !used.contains($0) })[...]
        self.dynamicGroups = listener.dynamicRouteGroups.map { group in
            if let index = known[ObjectIdentifier(group)] ?? free.popFirst() { return (group, index) }
            count += 1
            return (group, count - 1)
        }
        var (routes, routeOffsets) = ([[Route]](repeating: [], count: count), [Int](repeating: 0, count: count))
        var buckets = [[Int]](
            repeating: [],
            count: self.dynamicGroups.isEmpty ? 0 : DynamicRouteGroup.wildcardBucketIndex + 1
        )
        routes[0] = listener.routesBeforeDynamicRoutes
        var start = routes[0].count
        for (group, index) in self.dynamicGroups {
            (routes[index], routeOffsets[index]) = (group.routes, start)
            buckets[group.hostBucketIndex].append(index)
            start += group.routes.count
        }
        (self.routesByGroup, self.firstRouteOffsetByGroup, self.groupIndicesByHostBucket) = (
            routes, routeOffsets, buckets
        )
    }
}
