/// Checks whether the other members reach this node.
extension GossipMachine {
    /// The node counts as unreachable after this long without unsolicited packets.
    private static let unreachableAfter = Duration.seconds(10)
    /// Extra time if unsolicited packets used to arrive, since they may still be queued after a process stall.
    private static let readGracePeriod = Duration.seconds(3)

    /// Warns once per outage if members reply to this node but their unsolicited packets do not arrive.
    ///
    /// Replies go to the request's source address, and all other packets to the advertised address. So the advertised
    /// address is wrong or its port is firewalled.
    mutating func checkReachability() {
        let members = table.live.map { table.entries[$0] }
        let hasRecentLoad = members.contains { $0.lastLoadReportAt.map { time - $0 < Self.unreachableAfter } ?? false }
        let isUnknown = members.contains {
            $0.lastLoadReportAt == nil && ($0.lastPacketAt == nil || time - $0.stateChangedAt < Self.unreachableAfter)
        }
        guard nameConflict == nil, !members.isEmpty, !hasRecentLoad, !isUnknown else {
            linkMonitor.unreachableSince = nil
            if hasRecentLoad { didLogUnreachable = false }
            return
        }
        let since = linkMonitor.unreachableSince ?? time
        linkMonitor.unreachableSince = since
        guard !didLogUnreachable,
            members.allSatisfy({ $0.lastLoadReportAt == nil }) || time - since >= Self.readGracePeriod
        else {
            return
        }
        didLogUnreachable = true
        log(.unreachable(at: table.entries[0].advertisedAddress))
    }
}
