/// Checks whether the other members reach this node.
extension GossipStateMachine {
    /// This node considers its advertised address unreachable after this long without a load report from any member.
    private static let inboundSilenceTimeout = Duration.seconds(10)
    /// The extra wait before this node warns that its peers' load reports have stopped arriving.
    ///
    /// After a process stall, the reports may have arrived but not been read yet.
    private static let inboundSilenceGracePeriod = Duration.seconds(3)

    /// Warns once per outage if members reply to this node but their unsolicited packets do not arrive.
    ///
    /// Replies go to the request's source address, and all other packets to the advertised address. So the advertised
    /// address is wrong or its port is firewalled.
    mutating func warnIfAdvertisedAddressUnreachable() {
        let members = memberTable.liveMemberSlots.map { memberTable.entries[$0] }
        let hasRecentLoad = members.contains {
            $0.lastLoadReportAt.map { time - $0 < Self.inboundSilenceTimeout } ?? false
        }
        let isUnknown = members.contains {
            $0.lastLoadReportAt == nil
                && ($0.lastPacketAt == nil || time - $0.stateChangedAt < Self.inboundSilenceTimeout)
        }
        guard nameConflict == nil, !members.isEmpty, !hasRecentLoad, !isUnknown else {
            linkMonitor.localNodeUnreachableSince = nil
            if hasRecentLoad { didLogSelfUnreachable = false }
            return
        }
        let since = linkMonitor.localNodeUnreachableSince ?? time
        linkMonitor.localNodeUnreachableSince = since
        guard !didLogSelfUnreachable,
            members.allSatisfy({ $0.lastLoadReportAt == nil }) || time - since >= Self.inboundSilenceGracePeriod
        else {
            return
        }
        didLogSelfUnreachable = true
        log(.unreachable(at: memberTable.entries[0].advertisedAddress))
    }
}
