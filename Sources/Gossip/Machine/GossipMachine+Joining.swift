import Base

extension GossipMachine {
    /// Starts the machine: asks the seeds for the cluster's state.
    mutating func start(seeds addresses: [PeerAddress]) {
        guard life == .idle else { return }
        life = .running
        startedAt = time
        isViewStale = true
        seeds.replace(addresses)
        agenda.probe = time + settings.probePeriod * random.fraction()
        agenda.digest = time + settings.digestInterval * (0.5 + 0.5 * random.fraction())
        agenda.revive = time + settings.reviveInterval * (0.5 + 0.5 * random.fraction())
        joinNext()
    }

    mutating func replaceSeeds(_ addresses: [PeerAddress]) {
        seeds.replace(addresses)
        joinNext()
    }

    /// The number of seeds contacted concurrently.
    private static let seedsAtOnce = 3
    /// How long to wait for a response before also contacting the next seeds.
    private static let joinPatience = Duration.milliseconds(100)
    /// The delay before retrying seeds that led back to this node.
    ///
    /// A shared address may reach another node next time.
    private static let returnPause = Duration.milliseconds(500)
    /// How long a loopback-only node waits for its seeds, which may all be starting at the same time.
    private static let hostPatience = Duration.seconds(1)

    /// How long the node waits for any response before it considers itself alone.
    private var patience: Duration {
        let isOfHost = table.entries[0].address.isLoopback && !seeds.others.isEmpty && !seeds.allReturn
        return isOfHost ? min(Self.hostPatience, settings.findTime) : settings.findTime
    }

    /// Asks the next seeds for the cluster's state without waiting for those that have not responded yet, so that dead ones cost
    /// little time.
    mutating func joinNext() {
        agenda.join = nil
        guard life == .running, !isJoined else { return }
        if seeds.others.isEmpty { return awaitMember() }
        // The protocol numbers of the seeds are not known yet.
        let request = state(.stateRequest, sections: .all, for: GossipProtocol.first)
        for address in seeds.next(Self.seedsAtOnce) { _ = openExchange(.join, to: address, request: request) }
        if seeds.isRoundOver { endJoinRound() } else { agenda.join = time + Self.joinPatience }
    }

    /// When no seed has responded, asks a member that was met in another way, since all seeds may be down; if that fails, starts a
    /// new round after a pause.
    mutating func endJoinRound() {
        guard life == .running, !isJoined, seeds.isRoundOver, !exchanges.contains(.join) else { return }
        if seeds.allReturn {
            seeds.beginRound()
            return awaitMember()
        }
        if !agenda.isMemberAsked, let slot = randomLiving(1).first {
            agenda.isMemberAsked = true
            let request = state(.stateRequest, sections: .all, for: understood(by: slot))
            if openExchange(.join, to: table.entries[slot].address, request: request) != nil { return }
        }
        agenda.isMemberAsked = false
        if table.living.isEmpty, time - startedAt >= patience { becomeAlone() }
        seeds.beginRound()
        agenda.join = time + settings.reviveInterval * (0.5 + 0.5 * random.fraction())
    }

    /// Waits to be contacted when no seed leads to another node.
    ///
    /// After a restart, members find this node and it fetches their state. A node that is never contacted starts a new
    /// cluster.
    private mutating func awaitMember() {
        if table.living.isEmpty, time - startedAt >= patience { return becomeJoined() }
        agenda.join = time + (seeds.others.isEmpty ? Self.joinPatience : Self.returnPause)
        guard !exchanges.contains(.join), let slot = randomLiving(1).first else { return }
        let request = state(.stateRequest, sections: .all, for: understood(by: slot))
        _ = openExchange(.join, to: table.entries[slot].address, request: request)
    }

    /// Reports once that no member responds.
    ///
    /// Discovery continues.
    private mutating func becomeAlone() {
        guard !isAlone else { return }
        isAlone = true
        effects.append(.alone)
    }

    /// The cluster's state was fetched, or there is no other node to fetch it from.
    mutating func becomeJoined() {
        guard !isJoined, life == .running else { return }
        isJoined = true
        agenda.join = nil
        effects.append(.joined)
        if table.living.isEmpty, !seeds.others.isEmpty { becomeAlone() }
        if !table.living.isEmpty { announce(isForced: true) }
    }

    /// Pings members that are locally marked dead but that peers report as alive.
    mutating func verify() {
        let table = self.table
        let items = verifications.takeDue(now: time) { item in
            guard let slot = table.slot(of: item.identity.name) else { return false }
            let entry = table.entries[slot]
            return !entry.isLiving && item.identity.epoch >= entry.identity.epoch
        }
        for item in items {
            guard let slot = table.slot(of: item.identity.name) else { continue }
            let entry = table.entries[slot]
            let target = Ping.Target(nameHash: entry.nameHash, epoch: item.identity.epoch)
            sendQuestion(to: item.address, target: target, accusation: entry.record(now: time))
        }
    }

    /// Pings a node that is not known to be live, requesting its record and including any accusation against it.
    ///
    /// The packet is padded, since the response must not be longer.
    mutating func sendQuestion(to address: PeerAddress, target: Ping.Target, accusation: MemberRecord?) {
        var writer = PayloadWriter(limit: settings.payloadMax)
        let ping = Ping(sequence: nextSequence(), target: target, wantsRecord: true)
        if target == .anyone { seedPing = (ping.sequence, address) }
        writer.ping(ping)
        if let accusation { writer.member(accusation) }
        if taken == nil { writer.member(ownRecord) }
        writer.pad(to: settings.payloadMax)
        send(writer, to: address)
    }

    /// Announces a change in this node's metadata.
    mutating func setOwn(_ facts: MemberMetadata) {
        guard taken == nil, life != .left, facts != table.entries[0].facts else { return }
        var record = ownRecord
        record.facts = facts
        if life == .running { record.incarnation = nextIncarnation }
        table.update(0, to: record, now: time)
        isViewStale = true
        announce()
    }

    /// Broadcasts that this node is leaving.
    mutating func leave() {
        guard life == .running else {
            life = .left
            return
        }
        if taken == nil {
            var record = ownRecord
            record.incarnation = nextIncarnation
            record.state = .left
            table.update(0, to: record, now: time)
            isViewStale = true
            announce(isForced: true)
        }
        life = .left
    }
}
