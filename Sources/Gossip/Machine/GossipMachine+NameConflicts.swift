import Base

/// The state of a node whose name was taken by a newer node.
struct NameConflictState: Sendable {
    /// Whether the runner was asked to restart gossip under the same node name with a later epoch.
    var isRestartRequested: Bool
}

extension GossipMachine {
    /// How long the name's holder must be dead before this node reclaims the name.
    private static let nameReclaimDelay = Duration.seconds(30)

    /// Handles a record with this node's name, which may describe this node or another.
    mutating func handleLocalRecord(_ record: MemberRecord) {
        guard lifecycle != .left else { return }
        if nameConflict != nil { return updateNameHolder(record) }
        guard record.identity.epoch >= localIdentity.epoch else { return }
        if record.identity.epoch > localIdentity.epoch { return yieldNodeName(to: record) }
        let incarnation = table.entries[0].incarnation
        // This node's own record at the current or a later incarnation would have its current address. So this record
        // describes another node with the same name that started in the same millisecond.
        if record.state == .alive, record.incarnation >= incarnation,
            !record.address.isSameEndpoint(as: table.entries[0].advertisedAddress)
        {
            return effects.append(.nameConflict(by: record.identity, at: record.address))
        }
        let isAccused = record.state != .alive && record.incarnation >= incarnation
        if isAccused || record.incarnation > incarnation {
            refute(incarnation: record.incarnation, accuser: record.accuser)
        }
    }

    /// Yields the name to a newer node.
    ///
    /// All members prefer the later epoch, so this node stops announcing itself.
    private mutating func yieldNodeName(to record: MemberRecord) {
        // A record with this node's own address must come from an earlier process of this node, after which the clock was set
        // back. In that case, and when no live node has the name, this node may take it again.
        let canReclaimName = !record.state.isLive || record.address.isSameEndpoint(as: table.entries[0].address)
        nameConflict = NameConflictState(isRestartRequested: canReclaimName)
        table.update(0, to: record, now: time)
        isViewStale = true
        rebroadcasts = []
        enqueueUpdate(0)
        if canReclaimName {
            effects.append(.staleEpoch(by: record.identity))
        } else {
            effects.append(.nameConflict(by: record.identity, at: record.address))
        }
    }

    /// Updates the record of the conflicting node that currently holds this node's name.
    private mutating func updateNameHolder(_ record: MemberRecord) {
        let entry = table.entries[0]
        let isLater = record.identity.epoch > entry.identity.epoch
        let isWorse = record.incarnation == entry.incarnation && record.state.rawValue > entry.state.rawValue
        guard isLater || record.identity == entry.identity && (record.incarnation > entry.incarnation || isWorse) else {
            return
        }
        table.update(0, to: record, now: time)
        isViewStale = true
        reclaimNameIfFree()
    }

    /// Reports that the name is free once the node that had it has left, or has been dead for a while.
    mutating func reclaimNameIfFree() {
        guard let nameConflict, !nameConflict.isRestartRequested else { return }
        let holder = table.entries[0]
        guard holder.state == .left || holder.state == .dead && time - holder.stateChangedAt >= Self.nameReclaimDelay
        else {
            return
        }
        self.nameConflict?.isRestartRequested = true
        effects.append(.staleEpoch(by: holder.identity))
    }

    /// Handles a packet sent under this node's name, either by itself through a seed address or by a conflicting node.
    mutating func receiveFromSameName(_ payload: [UInt8], sender: MemberIdentity, source: PeerAddress) {
        guard lifecycle == .running, var reader = PayloadReader(payload) else { return }
        if sender == localIdentity {
            while let kind = reader.nextMessageKind() {
                guard kind == MessageKind.ping.rawValue, let ping = reader.ping(), let seedPing else { continue }
                if ping.sequence == seedPing.sequence { seeds.record(seedPing.address, isLocal: true) }
            }
            return
        }
        if sender.epoch < localIdentity.epoch, nameConflict == nil {
            guard introductionLimiter.allow(at: time) else { return }
            var writer = PayloadWriter(limit: min(settings.maxPayload, payload.count))
            writer.member(localRecord)
            return send(writer, to: source)
        }
        var isRecordMissing = nameConflict == nil
        while let kind = reader.nextMessageKind() {
            guard kind == MessageKind.member.rawValue, let head = reader.memberHead(),
                head.identity.name == localIdentity.name,
                let record = reader.member(after: head)
            else { continue }
            isRecordMissing = false
            handleLocalRecord(record)
        }
        if isRecordMissing { exchangeRecords(to: source, size: payload.count) }
    }
}
