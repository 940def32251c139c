import Base

/// The added routes of a listener whose hosts have one hash, in their order; see ``RouteGroup``.
///
/// They are kept in lists of limited length, and each list becomes one group. A change makes only the groups of its lists again.
struct RouteBucket {
    /// One host of a part's route.
    struct Entry: Comparable {
        let part: ReadPart
        /// The hash of its ``RouteClaim``.
        let claim: Int
        let rank: RouteRank
        /// Its index among the part's routes, and that of the host among the route's.
        let route: Int32
        let host: Int32

        /// Of one rank the routes of older objects come first, each object's in their own order.
        static func < (one: Self, other: Self) -> Bool {
            guard one.rank == other.rank else { return one.rank < other.rank }
            guard one.part === other.part else { return one.part.part.age < other.part.part.age }
            return (one.route, one.host) < (other.route, other.host)
        }

        func hasSameRoute(as other: Self) -> Bool { part === other.part && route == other.route }
    }

    private struct List {
        /// Never empty.
        var entries: [Entry]
        /// Nil while it has to be made again.
        var group: RouteGroup?
    }

    /// The entries of a list, beyond which it is split.
    ///
    /// A change costs as much as one list has, and a request looks into the lists of its host one after the other.
    static let listMax = 256

    private var lists: [List] = []
    /// As of the last ``update(_:)``.
    private(set) var groups: [RouteGroup] = []

    mutating func insert(_ entry: Entry) {
        guard !lists.isEmpty else { return lists = [List(entries: [entry])] }
        outdateRivals(of: entry)
        let index = list(of: entry)
        lists[index].group = nil
        lists[index].entries.insert(entry, at: lists[index].entries.partitionPoint { entry < $0 })
        let entries = lists[index].entries
        // The hosts of one route stay together, so that all nodes count the same routes.
        guard entries.count > Self.listMax,
            let cut = (entries.count / 2..<entries.count).first(where: {
                !entries[$0].hasSameRoute(as: entries[$0 - 1])
            })
        else { return }
        lists.replaceSubrange(index...index, with: [entries[..<cut], entries[cut...]].map { List(entries: Array($0)) })
    }

    /// Removes an entry that is there.
    mutating func remove(_ entry: Entry) {
        outdateRivals(of: entry)
        let index = list(of: entry)
        lists[index].entries.remove(at: lists[index].entries.partitionPoint { entry <= $0 })
        if lists[index].entries.isEmpty { lists.remove(at: index) } else { lists[index].group = nil }
    }

    /// Has the group of an entry made again.
    mutating func outdate(_ entry: Entry) { lists[list(of: entry)].group = nil }

    mutating func outdateAll() {
        for index in lists.indices { lists[index].group = nil }
    }

    /// Makes the groups that are outdated.
    ///
    /// `make`: Gets their entries, and by the hash of each of their claims the oldest part that has it.
    mutating func update(_ make: (_ entries: [Entry], _ owners: [Int: ReadPart]) -> RouteGroup) {
        mergeShortLists()
        let outdated = lists.indices.filter { lists[$0].group == nil }
        var open = Set(outdated.flatMap { lists[$0].entries.map(\.claim) })
        var owners: [Int: ReadPart] = [:]
        // Entries with one claim have one rank, so the oldest comes first.
        for list in lists where !open.isEmpty {
            for entry in list.entries where open.remove(entry.claim) != nil { owners[entry.claim] = entry.part }
        }
        for index in outdated { lists[index].group = make(lists[index].entries, owners) }
        groups = lists.compactMap(\.group)
    }

    /// The index of the list that has an entry, or is to get it.
    private func list(of entry: Entry) -> Int { max(0, lists.partitionPoint { entry < $0.entries[0] } - 1) }

    /// Others with the same claim may gain or lose it.
    private mutating func outdateRivals(of entry: Entry) {
        for index in lists.indices
        where lists[index].group != nil && lists[index].entries.contains(where: { $0.claim == entry.claim }) {
            lists[index].group = nil
        }
    }

    private mutating func mergeShortLists() {
        for index in lists.indices.dropFirst().reversed() {
            guard lists[index - 1].group == nil || lists[index].group == nil,
                lists[index - 1].entries.count + lists[index].entries.count <= Self.listMax
            else { continue }
            lists[index - 1] = List(entries: lists[index - 1].entries + lists[index].entries)
            lists.remove(at: index)
        }
    }
}
