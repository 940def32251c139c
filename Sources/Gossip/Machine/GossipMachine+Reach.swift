/// Checks whether the other members reach this node.
extension GossipMachine {
    /// The node counts as unreachable after this long without unsolicited packets.
    private static let unreachedAfter = Duration.seconds(10)
    /// Extra time if unsolicited packets used to arrive, since they may still be queued after a process stall.
    private static let readingTime = Duration.seconds(3)

    /// Warns once per outage if members reply to this node but their unsolicited packets do not arrive.
    ///
    /// Replies go to the request's source address, and all other packets to the advertised address. So the advertised
    /// address is wrong or its port is firewalled.
    mutating func checkReach() {
        let members = table.living.map { table.entries[$0] }
        let isTold = members.contains { $0.lastLoad.map { time - $0 < Self.unreachedAfter } ?? false }
        let isUnknown = members.contains {
            $0.lastLoad == nil && ($0.lastPacket == nil || time - $0.since < Self.unreachedAfter)
        }
        guard taken == nil, !members.isEmpty, !isTold, !isUnknown else {
            links.unreachedSince = nil
            if isTold { isUnreachedTold = false }
            return
        }
        let since = links.unreachedSince ?? time
        links.unreachedSince = since
        guard !isUnreachedTold, members.allSatisfy({ $0.lastLoad == nil }) || time - since >= Self.readingTime else {
            return
        }
        isUnreachedTold = true
        note(.unreached(at: table.entries[0].advertised))
    }
}
