/// The changes made by merging another member's state.
struct MergedChanges: Sendable {
    /// Members whose records changed.
    var memberSlots: [Int] = []
    /// The backend overrides that the merge added or updated.
    var overrides: [BackendOverride] = []
}

extension GossipMachine {
    /// Whether a member record's identity, incarnation and state may hold new information, so the rest must be decoded.
    func isRelevant(_ head: MemberRecordHead, from sender: MemberIdentity) -> Bool {
        guard head.identity.name != localIdentity.name, let slot = table.slot(of: head.identity.name) else {
            return true
        }
        let entry = table.entries[slot]
        guard head.identity.epoch == entry.identity.epoch else { return head.identity.epoch > entry.identity.epoch }
        if head.incarnation != entry.incarnation { return head.incarnation > entry.incarnation }
        // With the same incarnation only these matter: a worse state, another accusation of a suspect, a claim that a dead
        // member is alive, and addresses that an older release left out.
        return !entry.hasAllAddresses || head.state.rawValue > entry.state.rawValue
            || head.state == .suspect && entry.state == .suspect
            || head.state.isLive && entry.state == .dead && head.identity != sender
    }

    /// Merges a member record.
    ///
    /// `isTransfer` is true if it came in a state transfer, which may be stale.
    ///
    /// Records are ordered by (epoch, incarnation, state), so members that receive the same records agree. The one
    /// exception is that a second-hand record never revives a dead member, which is pinged instead.
    mutating func receive(_ record: MemberRecord, from sender: MemberIdentity, isTransfer: Bool) {
        guard record.identity.name != localIdentity.name else {
            if record.isTCPBlocked, record.identity == localIdentity { receiveTCPBlocked(from: sender) }
            return handleLocalRecord(record)
        }
        let isFirstHand = record.identity == sender
        guard let slot = table.slot(of: record.identity.name) else {
            return addMember(record, isTransfer: isTransfer)
        }
        let entry = table.entries[slot]
        if record.identity.epoch < entry.identity.epoch { return }
        if record.identity.epoch > entry.identity.epoch {
            return replaceMember(slot, by: record, isFirstHand: isFirstHand)
        }
        restoreAlternateAddresses(slot, by: record)
        switch record.state {
        case .alive:
            if entry.isLive
                ? record.incarnation > entry.incarnation
                : isFirstHand && record.incarnation > entry.incarnation
            {
                updateMember(slot, to: record)
                enqueueUpdate(slot)
            } else if !isFirstHand {
                scheduleVerification(record, about: entry)
            }
        case .suspect: handleSuspect(record, slot)
        case .dead: handleDead(record, slot, isTransfer: isTransfer)
        case .left:
            guard record.incarnation >= entry.incarnation, entry.state != .left else { return }
            // An operator removed this member on another node, perhaps a partitioned one. It is alive here, so notify
            // it and let it refute.
            if entry.isLive, isRemovalRecord(record) { return notify(slot, of: record) }
            updateMember(slot, to: record)
            enqueueUpdate(slot)
        }
    }

    /// Adds a member whose name is not in the table.
    private mutating func addMember(_ record: MemberRecord, isTransfer: Bool) {
        if mayBePurgedByPeers(record) { return }
        if table.count >= settings.maxMembers {
            // The table is full, so a live member evicts the member that died or left earliest.
            guard record.state.isLive, let oldest = table.longestGoneSlot else { return log(.limitReached("members")) }
            purgeMember(oldest)
        }
        var first = record
        if record.state == .suspect {
            first.state = .alive
            first.accuser = 0
        }
        let slot = table.add(first, now: time)
        isViewStale = true
        if record.state.isLive { log(.memberUp(record.identity)) }
        if record.state == .suspect {
            accuse(slot, incarnation: record.incarnation, accuser: record.accuser)
        } else {
            enqueueUpdate(slot)
        }
    }

    /// Handles a record with a later epoch for a known member.
    private mutating func replaceMember(_ slot: Int, by record: MemberRecord, isFirstHand: Bool) {
        let entry = table.entries[slot]
        if record.state.isLive, !entry.isLive, !isFirstHand { return scheduleVerification(record, about: entry) }
        var next = record
        if record.state == .suspect {
            next.state = .alive
            next.accuser = 0
        }
        updateMember(slot, to: next)
        enqueueUpdate(slot)
        if record.state == .suspect { accuse(slot, incarnation: record.incarnation, accuser: record.accuser) }
    }

    private mutating func handleSuspect(_ record: MemberRecord, _ slot: Int) {
        let entry = table.entries[slot]
        guard entry.isLive else { return scheduleVerification(record, about: entry) }
        guard record.incarnation >= entry.incarnation else { return }
        if entry.wasSeen(stateChangedAt: time - settings.probePeriod) {
            // Peers suspect the member, but its packets reach this node. Forward the suspicion so that the member can
            // refute it.
            return notify(slot, of: record)
        }
        if record.incarnation > entry.incarnation {
            var next = record
            next.state = .alive
            next.accuser = 0
            updateMember(slot, to: next)
        }
        accuse(slot, incarnation: record.incarnation, accuser: record.accuser)
        startProbe(slot)
    }

    private mutating func handleDead(_ record: MemberRecord, _ slot: Int, isTransfer: Bool) {
        let entry = table.entries[slot]
        guard record.incarnation >= entry.incarnation else { return }
        if !entry.isLive {
            guard entry.state == .dead, record.incarnation > entry.incarnation else { return }
            updateMember(slot, to: record)
            return enqueueUpdate(slot)
        }
        if entry.wasSeen(stateChangedAt: time - settings.probePeriod) { return notify(slot, of: record) }
        if isTransfer {
            // The transferred state may be old, or from the other side of a partition, so the member gets time to refute.
            accuse(slot, incarnation: record.incarnation, accuser: record.accuser)
            return startProbe(slot)
        }
        updateMember(slot, to: record)
        enqueueUpdate(slot)
    }

    /// Sends a member a record about itself, at a bounded rate.
    private mutating func notify(_ slot: Int, of record: MemberRecord) {
        guard table.entries[slot].nextAccusationAt <= time else { return }
        table.entries[slot].nextAccusationAt = time + settings.probePeriod
        var writer = PayloadWriter(limit: settings.maxPayload)
        writer.member(record)
        send(writer, to: table.entries[slot].address)
    }

    /// Schedules a ping to a member that is locally marked dead but that a peer reports as alive.
    private mutating func scheduleVerification(_ record: MemberRecord, about entry: MemberEntry) {
        guard !entry.isLive, record.state.isLive else { return }
        let isLater = record.identity.epoch > entry.identity.epoch
        guard
            isLater || record.incarnation > entry.incarnation
                || record.incarnation == entry.incarnation && entry.state == .dead
        else { return }
        livenessChecks.add(record.identity, at: record.address, now: time)
    }

    /// Replaces a member's record, updates dependent state and emits the resulting effects.
    mutating func updateMember(_ slot: Int, to record: MemberRecord) {
        let old = table.entries[slot]
        table.update(slot, to: record, now: time)
        let isReplaced = old.identity != record.identity
        let isMoved =
            old.advertisedAddress != record.address || old.alternateAddresses != table.entries[slot].alternateAddresses
        if isReplaced || old.state != record.state || isMoved || old.metadata != record.metadata {
            isViewStale = true
        }
        if record.state != .suspect || isReplaced {
            let count = suspicions.count
            suspicions.removeAll { $0.memberSlot == slot }
            if suspicions.count < count { rescheduleSuspicions() }
        }
        if old.isLive, isReplaced || !record.state.isLive { effects.append(.memberGone(old.identity)) }
        if !record.state.isLive {
            if old.isLive { table.entries[slot].lastLiveAt = time }
            table.entries[slot].healthReports = HealthReportTable()
            table.entries[slot].lastSeenAt = nil
            table.entries[slot].lastPacketAt = nil
            table.entries[slot].lastLoadReportAt = nil
        }
        switch record.state {
        case .alive, .suspect: if isReplaced || !old.isLive { log(.memberUp(record.identity)) }
        case .dead: if old.isLive { log(.memberDead(record.identity)) }
        case .left: if old.isLive { log(.memberLeft(record.identity)) }
        }
        if !old.isLive, record.state.isLive { synchronize(with: slot) }
    }

    /// Removes a dead or departed member from the member table.
    mutating func purgeMember(_ slot: Int) {
        table.purge(slot)
        probes.removeAll { $0.memberSlot == slot }
        relayedProbes.removeAll { $0.memberSlot == slot }
        isViewStale = true
    }
}
