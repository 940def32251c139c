import Routing

/// The requests that each of a listener's routes has matched on one event loop.
struct RouteRequestCounts {
    /// The request counts, indexed by route group and then by route.
    ///
    /// The arrays grow on demand.
    private var countsByGroupAndRoute: [[UInt64]] = []

    mutating func countRequest(forRouteAt position: RouteTablePosition) {
        while self.countsByGroupAndRoute.count <= position.groupIndex { self.countsByGroupAndRoute.append([]) }
        while self.countsByGroupAndRoute[position.groupIndex].count <= position.indexInGroup {
            self.countsByGroupAndRoute[position.groupIndex].append(0)
        }
        self.countsByGroupAndRoute[position.groupIndex][position.indexInGroup] &+= 1
    }

    /// Resets the request counts of route groups that were recompiled or renumbered, since reports identify routes by
    /// number.
    mutating func resetCountsOfChangedGroups(from oldRoutes: ListenerRoutes, to newRoutes: ListenerRoutes) {
        self.countsByGroupAndRoute.removeLast(
            max(0, self.countsByGroupAndRoute.count - newRoutes.groupIndexMap.firstRouteOffsetByGroup.count)
        )
        for group in self.countsByGroupAndRoute.indices
        where oldRoutes.router.groups[group] !== newRoutes.router.groups[group]
            || oldRoutes.groupIndexMap.firstRouteOffsetByGroup[group]
                != newRoutes.groupIndexMap.firstRouteOffsetByGroup[group]
        {
            self.countsByGroupAndRoute[group] = []
        }
    }

    /// Returns the request count of each route, in the order of the listener's routes.
    func requestCountsInRouteOrder(of routes: ListenerRoutes) -> [UInt64] {
        var all: [UInt64] = []
        for (start, counts) in zip(routes.groupIndexMap.firstRouteOffsetByGroup, self.countsByGroupAndRoute)
        where !counts.isEmpty {
            all += repeatElement(0, count: max(0, start + counts.count - all.count))
            all.replaceSubrange(start..<start + counts.count, with: counts)
        }
        return all
    }
}
