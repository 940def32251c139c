/// Partial partitions: members that peers report as alive but whose packets do not arrive, such as behind a firewall.
///
/// Overrides and health reports propagate through other members anyway. Load is normally sent directly, so reachable
/// members must relay it. Otherwise the two sides would miss each other's requests and exceed shared limits.
extension GossipStateMachine {
    /// A member counts as partitioned after this long without a direct load report.
    private static let partitionTimeout = Duration.seconds(3)
    /// How long a partition lasts before it is logged.
    private static let partitionWarningDelay = Duration.seconds(10)
    /// The maximum number of members asked per gossip interval to relay this node's load report across a partial
    /// partition.
    private static let maxLoadRelaysDuringPartition = 2

    private func isPartitioned(fromMemberAt slot: Int, forAtLeast duration: Duration) -> Bool {
        let entry = memberTable.entries[slot]
        return entry.state == .alive && time - entry.stateChangedAt >= duration
            && entry.lastLoadReportAt.map { time - $0 >= duration } ?? true
    }

    /// Returns the members that relay this node's load report across a partial partition, reselected each gossip
    /// interval.
    ///
    /// Empty when there is no partition.
    func loadRelayMemberSlotsDuringPartition(tick: UInt64) -> [Int] {
        let reached = memberTable.liveMemberSlots.filter {
            !isPartitioned(fromMemberAt: $0, forAtLeast: Self.partitionTimeout)
        }
        guard !reached.isEmpty, reached.count < memberTable.liveMemberSlots.count || loadMessageBuilder.needsRelay
        else { return [] }
        let first = Int(truncatingIfNeeded: tick % UInt64(reached.count))
        return (0..<min(Self.maxLoadRelaysDuringPartition, reached.count)).map {
            reached[(first + $0) % reached.count]
        }
    }

    /// Logs members that are partitioned from this node, once per outage.
    mutating func checkPartitions() {
        let partitioned = memberTable.liveMemberSlots.filter {
            isPartitioned(fromMemberAt: $0, forAtLeast: Self.partitionWarningDelay)
                && !memberTable.entries[$0].isTCPOnly
        }
        // Losing contact with every member is not a partial partition, and is reported elsewhere.
        guard partitioned.count < memberTable.liveMemberSlots.count else { return }
        let identities = Set(partitioned.map { memberTable.entries[$0].identity })
        for identity in identities.subtracting(linkMonitor.partitionedMembers).sorted() {
            log(.linkDown(from: identity))
        }
        for identity in linkMonitor.partitionedMembers.subtracting(identities).sorted() {
            if case .live = memberTable.status(of: identity) { log(.linkRestored(with: identity)) }
        }
        if identities != linkMonitor.partitionedMembers { isClusterViewStale = true }
        linkMonitor.partitionedMembers = identities
    }
}
