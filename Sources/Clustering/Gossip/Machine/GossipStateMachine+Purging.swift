/// Purges dead and departed members by age, so that all nodes purge them at about the same time.
extension GossipStateMachine {
    /// How long before it is purged from the member table a dead member is already omitted from the cluster view.
    private var deadMemberHiddenTimeBeforePurge: Duration { min(.seconds(60), settings.deadMemberRetention / 2) }

    /// The number of seconds after which a dead or departed member is omitted from the cluster view.
    private var hideDeadMemberAfterSeconds: UInt64 {
        ((settings.deadMemberRetention - deadMemberHiddenTimeBeforePurge).wholeMilliseconds + 999) / 1_000
    }

    /// Removes a dead or departed member from the whole cluster at an operator's request.
    ///
    /// Broadcasts a record saying that the member left so long ago that it is about to be purged, so a late
    /// state transfer cannot resurrect the member. If it is alive across a partition, it also receives the record and
    /// refutes it.
    mutating func forgetMember(named name: String) {
        guard lifecycle == .running, nameConflict == nil, let slot = memberTable.slot(ofMemberNamed: name), slot > 0,
            !memberTable.entries[slot].isLive, !isHiddenFromClusterView(memberSlot: slot)
        else { return }
        var record = memberTable.entries[slot].memberRecord(now: time)
        if record.state == .left {
            // Make the record appear to describe a later process (epoch) of the member. Peers that know that a process
            // has left ignore further records about it.
            record.identity.epoch += 1
            record.incarnation = 0
        }
        record.state = .left
        record.accuserHash = 0
        record.ageSeconds = hideDeadMemberAfterSeconds
        updateMember(slot, to: record)
        enqueueUpdate(aboutMemberAt: slot)
        broadcast(Self.encodeMessage { $0.writeMember(record) }, bypassesRateLimit: true)
    }

    /// Whether a dead or departed member is about to be purged and is therefore omitted from the cluster view.
    func isHiddenFromClusterView(memberSlot: Int) -> Bool {
        let entry = memberTable.entries[memberSlot]
        return memberSlot > 0 && !entry.isLive
            && time - entry.stateChangedAt >= settings.deadMemberRetention - deadMemberHiddenTimeBeforePurge
    }

    /// Whether a record says that a member left so long ago that it is about to be purged from the member table.
    func isDepartedMemberNearPurge(_ record: MemberRecord) -> Bool {
        record.state == .left && record.ageSeconds >= hideDeadMemberAfterSeconds
    }

    /// Whether other nodes may already have purged the record's dead or departed member.
    ///
    /// Nodes purge at slightly different times and could otherwise relearn the member from each other forever. Such
    /// records are therefore ignored in the last ten seconds of the retention period.
    func mayBePurgedByPeers(_ record: MemberRecord) -> Bool {
        !record.state.isLive
            && .seconds(Int64(clamping: record.ageSeconds) + 1) > settings.deadMemberRetention
                - deadMemberHiddenTimeBeforePurge
                / 6
    }
}
