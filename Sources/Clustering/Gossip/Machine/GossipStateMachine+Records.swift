/// The changes made by merging another member's state.
struct StateMergeChanges: Sendable {
    /// Members whose records changed.
    var changedMemberSlots: [Int] = []
    /// The backend overrides that the merge added or updated.
    var overrides: [BackendOverride] = []
}

extension GossipStateMachine {
    /// Whether a member record's identity, incarnation and state may hold new information, so the rest must be decoded.
    func mayHaveNewInformation(_ head: MemberRecordLeadingFields, from sender: MemberIdentity) -> Bool {
        guard head.identity.name != localIdentity.name, let slot = memberTable.slot(ofMemberNamed: head.identity.name)
        else {
            return true
        }
        let entry = memberTable.entries[slot]
        guard head.identity.epoch == entry.identity.epoch else { return head.identity.epoch > entry.identity.epoch }
        if head.incarnation != entry.incarnation { return head.incarnation > entry.incarnation }
        // With an unchanged incarnation number, the record matters only if it reports a worse state, may confirm a
        // suspicion, or is a peer's claim that a dead member is alive.
        return head.state.rawValue > entry.state.rawValue
            || head.state == .suspect && entry.state == .suspect
            || head.state.isLive && entry.state == .dead && head.identity != sender
    }

    /// Merges a member record.
    ///
    /// `isStateTransfer` is true if it came in a state transfer, which may be stale.
    ///
    /// Records are ordered by (epoch, incarnation, state), so members that receive the same records agree. The one
    /// exception is that a second-hand record never revives a dead member, which is pinged instead.
    mutating func receive(_ record: MemberRecord, from sender: MemberIdentity, isStateTransfer: Bool) {
        guard record.identity.name != localIdentity.name else {
            if record.isTCPBlocked, record.identity == localIdentity { receiveTCPBlockedNotice(from: sender) }
            return handleRecordWithLocalName(record)
        }
        let isFirstHand = record.identity == sender
        guard let slot = memberTable.slot(ofMemberNamed: record.identity.name) else {
            return addMember(record, isStateTransfer: isStateTransfer)
        }
        let entry = memberTable.entries[slot]
        if record.identity.epoch < entry.identity.epoch { return }
        if record.identity.epoch > entry.identity.epoch {
            return replaceMember(at: slot, with: record, isFromMemberItself: isFirstHand)
        }
        switch record.state {
        case .alive:
            if entry.isLive
                ? record.incarnation > entry.incarnation
                : isFirstHand && record.incarnation > entry.incarnation
            {
                updateMember(slot, to: record)
                enqueueUpdate(aboutMemberAt: slot)
            } else if !isFirstHand {
                scheduleDeadMemberRecheck(peerRecord: record, localEntry: entry)
            }
        case .suspect: handleSuspect(record, memberSlot: slot)
        case .dead: handleDead(record, memberSlot: slot, isStateTransfer: isStateTransfer)
        case .left:
            guard record.incarnation >= entry.incarnation, entry.state != .left else { return }
            // An operator removed this member via another node, perhaps across a partition. This node still sees the
            // member as alive, so notify it and let it refute the removal.
            if entry.isLive, isDepartedMemberNearPurge(record) { return notifyMember(at: slot, of: record) }
            updateMember(slot, to: record)
            enqueueUpdate(aboutMemberAt: slot)
        }
    }

    /// Adds a member whose name is not in the table.
    private mutating func addMember(_ record: MemberRecord, isStateTransfer: Bool) {
        if mayBePurgedByPeers(record) { return }
        if memberTable.count >= settings.maxMembers {
            // The table is full, so a live member evicts the member that died or left earliest.
            guard record.state.isLive, let oldest = memberTable.oldestDeadOrLeftSlot else {
                return log(.limitReached(.members))
            }
            purgeMember(oldest)
        }
        var first = record
        if record.state == .suspect {
            first.state = .alive
            first.accuserHash = 0
        }
        let slot = memberTable.add(first, now: time)
        isClusterViewStale = true
        if record.state.isLive { logArrival(ofMemberAt: slot) }
        if record.state == .suspect {
            markSuspect(memberSlot: slot, incarnation: record.incarnation, accuserHash: record.accuserHash)
        } else {
            enqueueUpdate(aboutMemberAt: slot)
        }
    }

    /// Handles a record with a known member's name and a later epoch, caused by a restart or a name conflict.
    private mutating func replaceMember(at slot: Int, with record: MemberRecord, isFromMemberItself: Bool) {
        let entry = memberTable.entries[slot]
        if record.state.isLive, !entry.isLive, !isFromMemberItself {
            return scheduleDeadMemberRecheck(peerRecord: record, localEntry: entry)
        }
        var next = record
        if record.state == .suspect {
            next.state = .alive
            next.accuserHash = 0
        }
        updateMember(slot, to: next)
        enqueueUpdate(aboutMemberAt: slot)
        if record.state == .suspect {
            markSuspect(memberSlot: slot, incarnation: record.incarnation, accuserHash: record.accuserHash)
        }
    }

    private mutating func handleSuspect(_ record: MemberRecord, memberSlot: Int) {
        let entry = memberTable.entries[memberSlot]
        guard entry.isLive else { return scheduleDeadMemberRecheck(peerRecord: record, localEntry: entry) }
        guard record.incarnation >= entry.incarnation else { return }
        if entry.wasSeen(since: time - settings.probePeriod) {
            // Peers suspect the member, but its packets reach this node. Forward the suspicion so that the member can
            // refute it.
            return notifyMember(at: memberSlot, of: record)
        }
        if record.incarnation > entry.incarnation {
            var next = record
            next.state = .alive
            next.accuserHash = 0
            updateMember(memberSlot, to: next)
        }
        markSuspect(memberSlot: memberSlot, incarnation: record.incarnation, accuserHash: record.accuserHash)
        startProbe(ofMemberAt: memberSlot)
    }

    private mutating func handleDead(_ record: MemberRecord, memberSlot: Int, isStateTransfer: Bool) {
        let entry = memberTable.entries[memberSlot]
        guard record.incarnation >= entry.incarnation else { return }
        if !entry.isLive {
            guard entry.state == .dead, record.incarnation > entry.incarnation else { return }
            updateMember(memberSlot, to: record)
            return enqueueUpdate(aboutMemberAt: memberSlot)
        }
        if entry.wasSeen(since: time - settings.probePeriod) { return notifyMember(at: memberSlot, of: record) }
        if isStateTransfer {
            // Only mark the member as suspect, so that it has time to refute: the transferred state may be old or from
            // across a partition.
            markSuspect(memberSlot: memberSlot, incarnation: record.incarnation, accuserHash: record.accuserHash)
            return startProbe(ofMemberAt: memberSlot)
        }
        updateMember(memberSlot, to: record)
        enqueueUpdate(aboutMemberAt: memberSlot)
    }

    /// Sends a member a record about itself, at a bounded rate.
    private mutating func notifyMember(at slot: Int, of record: MemberRecord) {
        guard memberTable.entries[slot].nextSuspicionNoticeAt <= time else { return }
        memberTable.entries[slot].nextSuspicionNoticeAt = time + settings.probePeriod
        var writer = PayloadWriter(maxBytes: settings.maxUDPPayloadBytes)
        writer.writeMember(record)
        send(writer, to: memberTable.entries[slot].address)
    }

    /// Schedules a ping to a member that is locally marked dead but that a peer reports as alive.
    private mutating func scheduleDeadMemberRecheck(peerRecord: MemberRecord, localEntry: MemberEntry) {
        guard !localEntry.isLive, peerRecord.state.isLive else { return }
        let isLater = peerRecord.identity.epoch > localEntry.identity.epoch
        guard
            isLater || peerRecord.incarnation > localEntry.incarnation
                || peerRecord.incarnation == localEntry.incarnation && localEntry.state == .dead
        else { return }
        deadMemberRechecks.add(peerRecord.identity, at: peerRecord.address, now: time)
    }

    /// Replaces a member's record, updates dependent state and emits the resulting effects.
    mutating func updateMember(_ slot: Int, to record: MemberRecord) {
        let old = memberTable.entries[slot]
        memberTable.update(slot, to: record, now: time)
        let isReplaced = old.identity != record.identity
        let isMoved =
            old.advertisedAddress != record.address
            || old.alternateAddresses != memberTable.entries[slot].alternateAddresses
        if isReplaced || old.state != record.state || isMoved || old.metadata != record.metadata {
            isClusterViewStale = true
        }
        if record.state != .suspect || isReplaced {
            let count = suspicions.count
            suspicions.removeAll { $0.memberSlot == slot }
            if suspicions.count < count { rescheduleSuspicions() }
        }
        if old.isLive, isReplaced || !record.state.isLive { pendingEffects.append(.memberGone(old.identity)) }
        if !record.state.isLive {
            if old.isLive { memberTable.entries[slot].lastLiveAt = time }
            memberTable.entries[slot].healthReports = HealthReportTable()
            memberTable.entries[slot].countExpiry = PeerCountExpiry()
            memberTable.entries[slot].lastSeenAt = nil
            memberTable.entries[slot].lastPacketAt = nil
            memberTable.entries[slot].lastLoadReportAt = nil
        }
        switch record.state {
        case .alive, .suspect: if isReplaced || !old.isLive { logArrival(ofMemberAt: slot) }
        case .dead: if old.isLive { log(.memberDead(record.identity)) }
        case .left: if old.isLive { log(.memberLeft(record.identity)) }
        }
        if !old.isLive, record.state.isLive { synchronizeState(withMemberAt: slot) }
    }

    /// Removes a dead or departed member from the member table.
    mutating func purgeMember(_ slot: Int) {
        memberTable.purge(slot)
        probes.removeAll { $0.memberSlot == slot }
        relayedProbes.removeAll { $0.memberSlot == slot }
        isClusterViewStale = true
    }
}
