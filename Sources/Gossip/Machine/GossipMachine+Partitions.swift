/// Partial partitions: members that peers report as alive but whose packets do not arrive, such as behind a firewall.
///
/// Overrides and health reports propagate through other members anyway. Load is normally sent directly, so reachable
/// members must relay it. Otherwise the two sides would miss each other's requests and exceed shared limits.
extension GossipMachine {
    /// A member counts as partitioned after this long without a direct load report.
    private static let partitionTimeout = Duration.seconds(3)
    /// How long a partition lasts before it is logged.
    private static let partitionWarningDelay = Duration.seconds(10)
    /// The maximum number of members that relay this node's load per tick.
    private static let maxPartitionRelays = 2

    private func isPartitioned(_ slot: Int, for partitionTimeout: Duration) -> Bool {
        let entry = table.entries[slot]
        return entry.state == .alive && time - entry.stateChangedAt >= partitionTimeout
            && entry.lastLoadReportAt.map { time - $0 >= partitionTimeout } ?? true
    }

    /// The members that relay this node's load, rotating each tick.
    ///
    /// Empty when there is no partition.
    func relaysForPartitioned(tick: UInt64) -> [Int] {
        let reached = table.live.filter { !isPartitioned($0, for: Self.partitionTimeout) }
        guard !reached.isEmpty, reached.count < table.live.count else { return [] }
        let first = Int(truncatingIfNeeded: tick % UInt64(reached.count))
        return (0..<min(Self.maxPartitionRelays, reached.count)).map { reached[(first + $0) % reached.count] }
    }

    /// Logs members that are partitioned from this node, once per outage.
    mutating func checkPartitions() {
        let partitioned = table.live.filter {
            isPartitioned($0, for: Self.partitionWarningDelay) && !table.entries[$0].isTCPOnly
        }
        // A node that is cut off from every member is reported by other checks, not as a partial partition.
        guard partitioned.count < table.live.count else { return }
        let identities = Set(partitioned.map { table.entries[$0].identity })
        for identity in identities.subtracting(linkMonitor.partitionedMembers).sorted() {
            log(.linkDown(from: identity))
        }
        for identity in linkMonitor.partitionedMembers.subtracting(identities).sorted() {
            if case .live = table.status(of: identity) { log(.linkRestored(with: identity)) }
        }
        if identities != linkMonitor.partitionedMembers { isViewStale = true }
        linkMonitor.partitionedMembers = identities
    }
}
