import ApusConfiguration

/// Assigns a stable index to each of a listener's route groups.
///
/// Compiled routes store their group's index, so it must not change as other groups are added or removed. Some indices
/// may be unused.
struct RouteGroupLayout: Sendable {
    /// The routes by group index.
    ///
    /// Index 0 holds the configuration file's routes; unused indices are empty.
    let routes: [[Route]]
    /// The number of routes that precede each group.
    let routeOffsets: [Int]
    /// The ordered group indices in each bucket; empty if there are no added routes.
    let buckets: [[Int]]
    /// The dynamically added route groups, in order, each with its index.
    private let dynamicGroups: [(group: RouteGroup, index: Int)]

    /// Creates a layout that keeps the indices of the previous one, if any.
    init(_ listener: Listener, previous: RouteGroupLayout?) {
        let (before, current) = (previous?.dynamicGroups ?? [], Set(listener.dynamicRoutes.map(ObjectIdentifier.init)))
        let known = Dictionary(before.map { (ObjectIdentifier($0.group), $0.index) }) { first, _ in first }
        var count = listener.dynamicRoutes.isEmpty ? 1 : previous?.routes.count ?? 1
        let used = Set(before.map(\.index))
        // Reuse the indices of replaced groups first, so that a group rebuilt with the same routes keeps its index.
        let freed = before.filter { !current.contains(ObjectIdentifier($0.group)) }.map(\.index)
        var free = (freed + (1..<count).filter { !used.contains($0) })[...]
        self.dynamicGroups = listener.dynamicRoutes.map { group in
            if let index = known[ObjectIdentifier(group)] ?? free.popFirst() { return (group, index) }
            count += 1
            return (group, count - 1)
        }
        var (routes, routeOffsets) = ([[Route]](repeating: [], count: count), [Int](repeating: 0, count: count))
        var buckets = [[Int]](repeating: [], count: self.dynamicGroups.isEmpty ? 0 : RouteGroup.wildcardBucket + 1)
        routes[0] = listener.routesBeforeDynamicRoutes
        var start = routes[0].count
        for (group, index) in self.dynamicGroups {
            (routes[index], routeOffsets[index]) = (group.routes, start)
            buckets[group.bucket].append(index)
            start += group.routes.count
        }
        (self.routes, self.routeOffsets, self.buckets) = (routes, routeOffsets, buckets)
    }
}
