import Routing

/// The requests that each of a listener's routes has matched on one event loop.
struct RouteCounts {
    /// The counts by group and route, grown on demand.
    private var counts: [[UInt64]] = []

    mutating func count(_ place: RouteLocation) {
        while self.counts.count <= place.group { self.counts.append([]) }
        while self.counts[place.group].count <= place.index { self.counts[place.group].append(0) }
        self.counts[place.group][place.index] &+= 1
    }

    /// Resets the counts of groups that were recompiled or renumbered, since reports identify routes by number.
    mutating func replace(_ old: ListenerRoutes, by new: ListenerRoutes) {
        self.counts.removeLast(max(0, self.counts.count - new.layout.routeOffsets.count))
        for group in self.counts.indices
        where old.router.groups[group] !== new.router.groups[group]
            || old.layout.routeOffsets[group] != new.layout.routeOffsets[group]
        {
            self.counts[group] = []
        }
    }

    /// Returns the counts indexed by position among all routes.
    func all(of routes: ListenerRoutes) -> [UInt64] {
        var all: [UInt64] = []
        for (start, counts) in zip(routes.layout.routeOffsets, self.counts) where !counts.isEmpty {
            all += repeatElement(0, count: max(0, start + counts.count - all.count))
            all.replaceSubrange(start..<start + counts.count, with: counts)
        }
        return all
    }
}
