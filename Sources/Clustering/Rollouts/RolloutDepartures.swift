/// The nodes and hosts that have left during a rollout, and without which it goes on.
///
/// A bad revision can also make hosts leave, by failing their probes. Nothing therefore excuses the canary during its
/// stage, or an updated host while no other is watched.
struct RolloutDepartures {
    private(set) var nodes: Set<String> = []
    /// The hosts on which no node is live anymore.
    private(set) var hosts: Set<String> = []

    init() {}

    /// Selects among the nodes that left in good health.
    init(
        _ hostsByDepartedNode: [String: String],
        from rollout: Rollout,
        _ statuses: [String: RolloutNodeStatus],
        hostsByLiveNode: [String: String]
    ) {
        let isWatched: Bool = statuses.values.contains { $0.servedRevision == rollout.revision && $0.isReady }
        let needed: [String] = isWatched && rollout.startedStepCount > 1 ? [] : rollout.updatedHosts
        let excused: [String: String] = hostsByDepartedNode.filter { !needed.contains($0.value) }
        (nodes, hosts) = (Set(excused.keys), Set(excused.values).subtracting(hostsByLiveNode.values))
    }
}
