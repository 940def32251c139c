import Base

extension GossipStateMachine {
    /// Starts the machine: asks the seeds for the cluster's state.
    mutating func start(seeds addresses: [PeerAddress]) {
        guard lifecycle == .idle else { return }
        lifecycle = .running
        startedAt = time
        isClusterViewStale = true
        seeds.replace(addresses)
        timers.nextProbeAt = time + settings.probePeriod * random.nextFraction()
        timers.nextDigestAt = time + settings.digestComparisonInterval * (0.5 + 0.5 * random.nextFraction())
        timers.nextReconnectAt = time + settings.reconnectInterval * (0.5 + 0.5 * random.nextFraction())
        contactNextSeeds()
    }

    mutating func replaceSeeds(_ addresses: [PeerAddress]) {
        seeds.replace(addresses)
        contactNextSeeds()
    }

    /// The number of seeds contacted concurrently.
    private static let seedsPerJoinAttempt = 3
    /// How long to wait for a response before also contacting the next seeds.
    private static let joinAttemptDelay = Duration.milliseconds(100)
    /// The delay before retrying seed addresses at which this node reached itself.
    ///
    /// An address that several nodes share, such as a load balancer's, may reach another node next time.
    private static let retryDelayWhenSeedIsSelf = Duration.milliseconds(500)
    /// How long a node with a loopback gossip address waits for its seeds before it considers itself alone.
    ///
    /// The seeds may be starting at the same time as this node.
    private static let loopbackSeedWaitTimeout = Duration.seconds(1)

    /// How long the node waits for any response before it considers itself alone.
    private var peerDiscoveryTimeout: Duration {
        let isHostLocal = settings.isLoopbackOnly && !seeds.remoteAddresses.isEmpty && !seeds.areAllSeedsLocalNode
        return isHostLocal
            ? min(Self.loopbackSeedWaitTimeout, settings.peerDiscoveryTimeout) : settings.peerDiscoveryTimeout
    }

    /// Whether a node that has found nobody stops waiting; `seedsResolvedAt` is nil while a seed has no address.
    package func isDiscoveryOver(now: Duration, seedsResolvedAt: Duration?) -> Bool {
        let start: Duration = min(max(startedAt, seedsResolvedAt ?? now), startedAt + settings.maxSeedResolutionDelay)
        let isConnecting: Bool = pendingTCPRequests.contains(.join) || pendingTCPRequests.contains(.reconnect)
        return now - start >= max(peerDiscoveryTimeout, isConnecting ? settings.tcpRequestTimeout : .zero)
    }

    /// The deadline for reporting that no peers were found, or nil if no such report is needed.
    ///
    /// It applies even while a join attempt is pending, since an attempt to reach a host that is down only ends by
    /// timing out.
    var noPeersFoundReportDeadline: Duration? {
        guard !isJoined, !didReportNoPeers, memberTable.liveMemberSlots.isEmpty, !seeds.areAllSeedsLocalNode else {
            return nil
        }
        return startedAt + max(peerDiscoveryTimeout, settings.tcpRequestTimeout)
    }

    /// Asks the next seeds for the cluster's state without waiting for those that have not responded yet, so that dead ones cost
    /// little time.
    mutating func contactNextSeeds() {
        timers.nextJoinAt = nil
        guard lifecycle == .running, !isJoined else { return }
        if seeds.remoteAddresses.isEmpty { return waitForInboundContact() }
        let request = encodeState(.stateRequest, sections: .all)
        for address in seeds.takeNextSeeds(count: Self.seedsPerJoinAttempt) {
            _ = sendTCPRequest(.join, to: address, request: request)
        }
        if seeds.hasTriedAllSeeds { endJoinRound() } else { timers.nextJoinAt = time + Self.joinAttemptDelay }
    }

    /// Ends a join attempt in which no seed responded.
    ///
    /// Tries a member that was discovered without the seeds, and otherwise retries the seeds after a delay.
    mutating func endJoinRound() {
        guard lifecycle == .running, !isJoined, seeds.hasTriedAllSeeds, !pendingTCPRequests.contains(.join) else {
            return
        }
        if seeds.areAllSeedsLocalNode {
            seeds.beginRound()
            return waitForInboundContact()
        }
        if !timers.didTryJoiningViaNonSeed, let slot = randomLiveMemberSlots(count: 1).first {
            timers.didTryJoiningViaNonSeed = true
            let request = encodeState(.stateRequest, sections: .all)
            if sendTCPRequest(.join, to: memberTable.entries[slot].address, request: request) != nil { return }
        }
        timers.didTryJoiningViaNonSeed = false
        if memberTable.liveMemberSlots.isEmpty, time - startedAt >= peerDiscoveryTimeout { reportNoPeersFound() }
        seeds.beginRound()
        let retryAt = time + settings.reconnectInterval * (0.5 + 0.5 * random.nextFraction())
        let timeoutAt = startedAt + peerDiscoveryTimeout
        timers.nextJoinAt = time < timeoutAt ? min(retryAt, timeoutAt) : retryAt
    }

    /// Waits to be contacted when no seed leads to another node.
    ///
    /// After a restart, members find this node and it fetches their state. A node that is never contacted starts a new
    /// cluster.
    private mutating func waitForInboundContact() {
        if memberTable.liveMemberSlots.isEmpty, time - startedAt >= peerDiscoveryTimeout { return markJoined() }
        timers.nextJoinAt =
            time + (seeds.remoteAddresses.isEmpty ? Self.joinAttemptDelay : Self.retryDelayWhenSeedIsSelf)
        guard !pendingTCPRequests.contains(.join), let slot = randomLiveMemberSlots(count: 1).first,
            !memberTable.entries[slot].isOutdated
        else { return }
        let request = encodeState(.stateRequest, sections: .all)
        _ = sendTCPRequest(.join, to: memberTable.entries[slot].address, request: request)
    }

    /// Reports once that no member responds.
    ///
    /// Discovery continues.
    mutating func reportNoPeersFound() {
        guard !didReportNoPeers else { return }
        didReportNoPeers = true
        pendingEffects.append(.noPeersFound)
    }

    /// Completes the join, once the cluster's state was fetched or no other node exists.
    mutating func markJoined() {
        guard !isJoined, lifecycle == .running else { return }
        isJoined = true
        timers.nextJoinAt = nil
        pendingEffects.append(.joined)
        if memberTable.liveMemberSlots.isEmpty, !seeds.remoteAddresses.isEmpty { reportNoPeersFound() }
        if !memberTable.liveMemberSlots.isEmpty { announceSelf(bypassesRateLimit: true) }
    }

    /// Pings members that are locally marked dead but that peers report as alive.
    mutating func recheckDeadMembers() {
        let table = self.memberTable
        let items = deadMemberRechecks.takeDue(now: time) { item in
            guard let slot = table.slot(ofMemberNamed: item.identity.name) else { return false }
            let entry = table.entries[slot]
            return !entry.isLive && item.identity.epoch >= entry.identity.epoch
        }
        for item in items {
            guard let slot = table.slot(ofMemberNamed: item.identity.name) else { continue }
            let entry = table.entries[slot]
            let target = Ping.Target(nameHash: entry.nameHash, epoch: item.identity.epoch)
            sendDiscoveryPing(to: item.address, target: target, suspectOrDeadRecord: entry.memberRecord(now: time))
        }
    }

    /// Pings a node that is not known to be live, requesting its member record and telling it if it is marked suspect
    /// or dead.
    ///
    /// The packet is padded, since a response may not be larger than its request.
    mutating func sendDiscoveryPing(to address: PeerAddress, target: Ping.Target, suspectOrDeadRecord: MemberRecord?) {
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        let ping = Ping(sequence: nextPingSequence(), target: target, wantsMemberRecord: true)
        if target == .anyNode { lastSeedPing = (ping.sequence, address) }
        writer.writePing(ping)
        if let suspectOrDeadRecord { writer.writeMember(suspectOrDeadRecord) }
        if nameConflict == nil { writer.writeMember(localRecord) }
        writer.pad(to: settings.maxUDPPayloadBytes)
        send(writer, to: address)
    }

    /// Announces a change in this node's metadata.
    mutating func setLocalMetadata(_ metadata: MemberMetadata) {
        guard nameConflict == nil, lifecycle != .left, metadata != memberTable.entries[0].metadata else { return }
        var record = localRecord
        record.metadata = metadata
        if lifecycle == .running { record.incarnation = nextIncarnation }
        memberTable.update(0, to: record, now: time)
        isClusterViewStale = true
        announceSelf()
    }

    /// Broadcasts that this node is leaving.
    mutating func leave() {
        guard lifecycle == .running else {
            lifecycle = .left
            return
        }
        if nameConflict == nil {
            var record = localRecord
            record.incarnation = nextIncarnation
            record.state = .left
            memberTable.update(0, to: record, now: time)
            isClusterViewStale = true
            announceSelf(bypassesRateLimit: true)
        }
        lifecycle = .left
    }
}
