/// Remembers the servers that service discovery has listed for a pool, so that they still count for ``WitnessRule``.
///
/// A registry on one side of a partition drops the servers of the other side, which would leave the node with "all servers".
struct DiscoveredServers: Sendable {
    /// The discovered servers that are in the pool and not drained; nil before the first update.
    private var listed: [ActiveTarget]?
    /// The servers that have left the pool but still count, and when a member last listed each.
    private(set) var removed: [ActiveTarget: Duration] = [:]

    /// The servers that count.
    var all: [ActiveTarget] { (listed ?? []) + removed.keys.sorted { $0.name < $1.name } }

    /// Follows the pool's list, and returns the names of the removed servers that it has again.
    ///
    /// A removed server counts until most hosts respond to later requests; `majorityAt` is when the latest of those began.
    mutating func update(_ input: ActiveStateMachine.Input, majorityAt: Duration, in view: ActiveView) -> [String] {
        let targets: [ActiveTarget] = input.votes.map(\.target)
        let earlier: [ActiveTarget] = listed ?? input.storedWitnesses.servers
        for server in earlier where server.index(in: targets) == nil { removed[server] = view.now }

        let relisted: [String] = removed.keys.compactMap { $0.index(in: targets) }.map { targets[$0].name }
        // A hostname with one address left looks like a configured backend.
        let kept: [String] = earlier.compactMap { $0.index(in: targets) }.map { targets[$0].name }
        let discovered: Set<String> = input.discovered.union(kept + relisted)
        listed = targets.filter { discovered.contains($0.name) && input.witnesses?.checks[$0.name] != nil }

        for (server, listedAt) in removed {
            let isListedElsewhere: Bool = view.others.contains { $0.entry.state(of: server) ?? .draining != .draining }
            let latest: Duration = isListedElsewhere ? view.now : listedAt
            removed[server] = latest < majorityAt || server.index(in: targets) != nil ? nil : latest
        }
        return relisted
    }
}
