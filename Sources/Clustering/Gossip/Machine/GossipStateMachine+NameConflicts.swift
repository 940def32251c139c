import Base

/// The state of a node whose name was taken by a newer node.
struct NodeNameConflictState: Sendable {
    /// Whether this node has asked to restart gossip with a later start time, which wins its name back from the other node.
    var isGossipRestartRequested: Bool
}

extension GossipStateMachine {
    /// How long the node that took this node's name must be dead before this node reclaims the name.
    private static let nameReclaimDelay = Duration.seconds(30)

    /// Handles a record with this node's name, which may describe this node or another.
    mutating func handleRecordWithLocalName(_ record: MemberRecord) {
        guard lifecycle != .left else { return }
        if nameConflict != nil { return updateNameConflictWinner(record) }
        guard record.identity.epoch >= localIdentity.epoch else { return }
        if record.identity.epoch > localIdentity.epoch { return yieldNodeName(to: record) }
        let incarnation = memberTable.entries[0].incarnation
        // A current record with this node's name and start time (epoch) but another address means that two nodes with
        // the same name started in the same millisecond.
        if record.state == .alive, record.incarnation >= incarnation,
            !record.address.isSameEndpoint(as: memberTable.entries[0].advertisedAddress)
        {
            return pendingEffects.append(.nameConflict(by: record.identity, at: record.address))
        }
        let isAccused = record.state != .alive && record.incarnation >= incarnation
        if isAccused || record.incarnation > incarnation {
            refute(incarnation: record.incarnation, accuserHash: record.accuserHash)
        }
    }

    /// Gives up this node's name to a more recently started node with the same name.
    ///
    /// All members prefer the later start time, so this node stops announcing itself.
    private mutating func yieldNodeName(to record: MemberRecord) {
        // This node may reclaim its name if the other holder is no longer live or has this node's address. In the
        // latter case it is a previous run of this node, which only looks newer because the clock was set back.
        let canReclaimName = !record.state.isLive || record.address.isSameEndpoint(as: memberTable.entries[0].address)
        nameConflict = NodeNameConflictState(isGossipRestartRequested: canReclaimName)
        memberTable.update(0, to: record, now: time)
        isClusterViewStale = true
        rebroadcasts = []
        enqueueUpdate(aboutMemberAt: 0)
        if canReclaimName {
            pendingEffects.append(.staleEpoch(by: record.identity))
        } else {
            pendingEffects.append(.nameConflict(by: record.identity, at: record.address))
        }
    }

    /// Updates the record of the conflicting node that currently holds this node's name.
    private mutating func updateNameConflictWinner(_ record: MemberRecord) {
        let entry = memberTable.entries[0]
        let isLater = record.identity.epoch > entry.identity.epoch
        let isWorse = record.incarnation == entry.incarnation && record.state.rawValue > entry.state.rawValue
        guard isLater || record.identity == entry.identity && (record.incarnation > entry.incarnation || isWorse) else {
            return
        }
        memberTable.update(0, to: record, now: time)
        isClusterViewStale = true
        reclaimNameIfFree()
    }

    /// Requests a gossip restart to reclaim this node's name once the node that took it has left or been dead for a while.
    mutating func reclaimNameIfFree() {
        guard let nameConflict, !nameConflict.isGossipRestartRequested else { return }
        let holder = memberTable.entries[0]
        guard holder.state == .left || holder.state == .dead && time - holder.stateChangedAt >= Self.nameReclaimDelay
        else {
            return
        }
        self.nameConflict?.isGossipRestartRequested = true
        pendingEffects.append(.staleEpoch(by: holder.identity))
    }

    /// Handles a packet sent under this node's name, either by itself through a seed address or by a conflicting node.
    mutating func receivePacketWithLocalName(_ payload: [UInt8], sender: MemberIdentity, source: PeerAddress) {
        guard lifecycle == .running, var reader = PayloadReader(payload) else { return }
        if sender == localIdentity {
            while let kind = reader.nextMessageKind() {
                guard kind == MessageKind.ping.rawValue, let ping = reader.readPing(), let lastSeedPing else {
                    continue
                }
                if ping.sequence == lastSeedPing.sequence {
                    seeds.recordContact(with: lastSeedPing.address, reachedSelf: true)
                }
            }
            return
        }
        if sender.epoch < localIdentity.epoch, nameConflict == nil {
            guard memberRecordExchangeLimiter.tryAcquire(at: time) else { return }
            var writer = PayloadWriter(maxBytes: min(settings.maxUDPPayloadBytes, payload.count))
            writer.writeMember(localRecord)
            return send(writer, to: source)
        }
        var isRecordMissing = nameConflict == nil
        while let kind = reader.nextMessageKind() {
            guard kind == MessageKind.member.rawValue, let head = reader.readMemberHead(),
                head.identity.name == localIdentity.name,
                let record = reader.readMember(after: head)
            else { continue }
            isRecordMissing = false
            handleRecordWithLocalName(record)
        }
        if isRecordMissing { exchangeMemberRecords(with: source, maxPacketSize: payload.count) }
    }
}
