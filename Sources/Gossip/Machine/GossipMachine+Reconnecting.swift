/// The address of a seed or former member that may be alive but is not known to be.
private struct ReconnectTarget {
    var address: PeerAddress
    /// The member table index of the former member at this address, or nil for a seed.
    var memberSlot: Int?
}

/// Partition recovery: dead members, and seeds without a live member, are pinged round-robin indefinitely.
extension GossipMachine {
    /// How long members that have left are still pinged, which covers a restart or an upgrade.
    private static let departedMemberRetryWindow = Duration.seconds(600)
    /// Members that were alive within this time are retried more often, since they are more likely to return.
    private static let recentlyAliveWindow = Duration.seconds(600)

    /// Pings one seed or recently live member, and one member that died earlier.
    ///
    /// The two groups rotate separately, so long-dead members do not delay recovery from a partition.
    mutating func reconnectNext() {
        timers.nextReconnectAt = time + settings.reconnectInterval
        let seedTargets = seedsWithoutLiveMember().map { ReconnectTarget(address: $0, memberSlot: nil) }
        var recent: [ReconnectTarget] = []
        var others: [ReconnectTarget] = []
        for slot in table.gone where slot > 0 {
            // Departed members are pinged too: one that has restarted cannot find the cluster if all seeds are down.
            let entry = table.entries[slot]
            guard entry.state == .dead || time - entry.stateChangedAt < Self.departedMemberRetryWindow else { continue }
            let isRecent = entry.lastLiveAt.map { time - $0 < Self.recentlyAliveWindow } ?? false
            let candidate = ReconnectTarget(address: entry.address, memberSlot: slot)
            if isRecent { recent.append(candidate) } else { others.append(candidate) }
        }
        // If a seed's address is that of a dead member, the ping is addressed to that member, which is then told that it counts
        // as dead.
        let known = recent + others
        let seeds = seedTargets.map { seed in known.first { isAddressOfTarget(seed.address, $0) } ?? seed }
        recent.removeAll { candidate in seeds.contains { $0.memberSlot == candidate.memberSlot } }
        others.removeAll { candidate in seeds.contains { $0.memberSlot == candidate.memberSlot } }
        timers.reconnectCount &+= 1
        pingNext(seeds + recent, attempt: timers.reconnectCount)
        pingNext(others, attempt: timers.reconnectCount)
        if isJoined { connectToSeeds(attempt: timers.reconnectCount) }
    }

    /// The maximum number of absent seeds contacted over TCP at once.
    private static let maxConnections = 3

    /// Connects to absent seeds round-robin.
    ///
    /// Only TCP reveals why a seed cannot join, since packets sealed with the wrong key are silently dropped.
    private mutating func connectToSeeds(attempt: Int) {
        let absent = seedsWithoutLiveMember()
        guard !absent.isEmpty else { return }
        var record = localRecord
        record.state = .alive
        let count = min(Self.maxConnections, absent.count)
        for candidate in 0..<count {
            let address = absent[(attempt * count + candidate) % absent.count]
            _ = startTCPProbe(.reconnect, of: record, target: .anyNode, at: address)
        }
    }

    /// The seeds' addresses at which no live member is known.
    private func seedsWithoutLiveMember() -> [PeerAddress] {
        seeds.remoteAddresses.filter { address in
            !table.live.contains { table.entries[$0].hasAddress(address) }
        }
    }

    private func isAddressOfTarget(_ address: PeerAddress, _ candidate: ReconnectTarget) -> Bool {
        candidate.memberSlot.map { table.entries[$0].hasAddress(address) } ?? false
    }

    private mutating func pingNext(_ candidates: [ReconnectTarget], attempt: Int) {
        guard !candidates.isEmpty else { return }
        let candidate = candidates[attempt % candidates.count]
        let round = attempt / candidates.count
        let record = candidate.memberSlot.map { table.entries[$0].record(now: time) }
        let target = candidate.memberSlot.map { table.entries[$0].pingTarget } ?? .anyNode
        // The addresses rotate in such a way that over time each is tried over both UDP and TCP.
        let address =
            candidate.memberSlot.map { table.entries[$0].address(in: round + round / 4, table.ipVersions) }
            ?? candidate.address
        // Every fourth attempt uses TCP, for nodes that UDP does not reach. An address that led back to this node, such as that
        // of a load balancer, is always tried over TCP: a new connection may lead to another node, while packets keep going to
        // the same one.
        if round % 4 == 3 || seeds.leadsToSelf(address) {
            var probed = record ?? localRecord
            if record == nil { probed.state = .alive }
            _ = startTCPProbe(.reconnect, of: probed, target: target, at: address)
        } else {
            sendDiscoveryPing(to: address, target: target, accusation: record)
        }
    }
}
