import ApusConfiguration
import Base

/// A hash bucket of a listener's Docker and Kubernetes routes, keyed by host and sorted in match order.
///
/// The routes are stored in lists of bounded length, one per ``DynamicRouteGroup``, so a change rebuilds only the affected
/// groups.
struct DynamicRouteHostBucket {
    /// One dynamic route paired with one of its hosts; a route has an entry for each host.
    struct Entry: Comparable {
        let parsed: ParsedConfigFragment
        /// The hash of the entry's host and path (its ``ExclusiveHostAndPath``).
        let hostPathHash: Int
        let rank: RouteSpecificity
        /// The route's index among the routes of its container or Kubernetes object; `hostIndex` selects one of that
        /// route's hosts.
        let routeIndex: Int32
        let hostIndex: Int32

        var placement: RouteOrderingOptions { parsed.orderingOptions(ofRoute: Int(routeIndex)) }

        /// Orders routes by specificity and precedence, then by the age of their source object, then by their position
        /// in it.
        static func < (one: Self, other: Self) -> Bool {
            guard one.rank == other.rank else { return one.rank < other.rank }
            let (own, others) = (one.placement.tieBreakPrecedence, other.placement.tieBreakPrecedence)
            guard own == others else { return others.lexicographicallyPrecedes(own) }
            guard one.parsed === other.parsed else {
                return one.parsed.fragment.ageSortKey < other.parsed.fragment.ageSortKey
            }
            return (one.routeIndex, one.hostIndex) < (other.routeIndex, other.hostIndex)
        }

        func hasSameRoute(as other: Self) -> Bool { parsed === other.parsed && routeIndex == other.routeIndex }
    }

    private struct List {
        /// The route entries in matching order; never empty.
        var entries: [Entry]
        /// The ``DynamicRouteGroup`` built from this list's routes; nil if it is out of date and must be rebuilt.
        var group: DynamicRouteGroup?
    }

    /// The number of route entries above which one of a host bucket's sorted lists is split in two.
    ///
    /// Shorter lists are cheaper to rebuild, but a request must search all lists of its host's bucket.
    static let maxRoutesPerSortedList = 256

    private var lists: [List] = []
    /// This host bucket's routes, in groups, as of the last rebuild.
    private(set) var groups: [DynamicRouteGroup] = []

    mutating func insert(_ entry: Entry) {
        guard !lists.isEmpty else { return lists = [List(entries: [entry])] }
        invalidateConflictingGroups(of: entry)
        let index = indexOfSortedList(for: entry)
        lists[index].group = nil
        lists[index].entries.insert(entry, at: lists[index].entries.partitionPoint { entry < $0 })
        let entries = lists[index].entries
        // Split an oversized list in two, but not between the per-host entries of one route. That route would then
        // appear in both lists, and nodes that split at different points would have different route counts.
        guard entries.count > Self.maxRoutesPerSortedList,
            let cut = (entries.count / 2..<entries.count).first(where: {
                !entries[$0].hasSameRoute(as: entries[$0 - 1])
            })
        else { return }
        lists.replaceSubrange(index...index, with: [entries[..<cut], entries[cut...]].map { List(entries: Array($0)) })
    }

    /// Removes an entry, which must be present.
    mutating func remove(_ entry: Entry) {
        invalidateConflictingGroups(of: entry)
        let index = indexOfSortedList(for: entry)
        lists[index].entries.remove(at: lists[index].entries.partitionPoint { entry <= $0 })
        if lists[index].entries.isEmpty { lists.remove(at: index) } else { lists[index].group = nil }
    }

    /// Discards the cached route group that contains `entry`, so that the next update rebuilds it.
    mutating func invalidate(_ entry: Entry) { lists[indexOfSortedList(for: entry)].group = nil }

    mutating func invalidateAll() {
        for index in lists.indices { lists[index].group = nil }
    }

    /// Rebuilds the invalidated route groups.
    ///
    /// `makeGroup` receives a group's entries and, for each host and path hash, the entry of the oldest fragment, which wins
    /// conflicts.
    mutating func rebuildInvalidatedGroups(
        _ makeGroup: (_ entries: [Entry], _ owners: [Int: Entry]) -> DynamicRouteGroup
    ) {
        mergeShortLists()
        let outdated = lists.indices.filter { lists[$0].group == nil }
        let open = Set(outdated.flatMap { lists[$0].entries.map(\.hostPathHash) })
        var owners: [Int: Entry] = [:]
        for list in lists where !open.isEmpty {
            for entry in list.entries where open.contains(entry.hostPathHash) {
                if let owner = owners[entry.hostPathHash],
                    owner.parsed.fragment.ageSortKey <= entry.parsed.fragment.ageSortKey
                {
                    continue
                }
                owners[entry.hostPathHash] = entry
            }
        }
        for index in outdated { lists[index].group = makeGroup(lists[index].entries, owners) }
        groups = lists.compactMap(\.group)
    }

    /// Returns the index of the sorted list into which a route entry must be inserted.
    private func indexOfSortedList(for entry: Entry) -> Int {
        max(0, lists.partitionPoint { entry < $0.entries[0] } - 1)
    }

    /// Marks the route groups with the entry's host and path for rebuilding, since another fragment's route may now win
    /// the conflict.
    private mutating func invalidateConflictingGroups(of entry: Entry) {
        for index in lists.indices
        where lists[index].group != nil
            && lists[index].entries.contains(where: { $0.hostPathHash == entry.hostPathHash })
        {
            lists[index].group = nil
        }
    }

    private mutating func mergeShortLists() {
        for index in lists.indices.dropFirst().reversed() {
            guard lists[index - 1].group == nil || lists[index].group == nil,
                lists[index - 1].entries.count + lists[index].entries.count <= Self.maxRoutesPerSortedList
            else { continue }
            lists[index - 1] = List(entries: lists[index - 1].entries + lists[index].entries)
            lists.remove(at: index)
        }
    }
}
