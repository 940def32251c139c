/// Purges dead and departed members by age, so that all nodes purge them at about the same time.
extension GossipMachine {
    /// The final part of ``GossipSettings/deadRetention``, during which a member is retained but hidden.
    private var hiddenPeriod: Duration { min(.seconds(60), settings.deadRetention / 2) }

    /// The age at which a dead or departed member is hidden.
    private var hideAfterSeconds: UInt64 { ((settings.deadRetention - hiddenPeriod).wholeMilliseconds + 999) / 1_000 }

    /// Removes a dead or departed member from the whole cluster at an operator's request.
    ///
    /// Broadcasts a record saying that the member left so long ago that it is about to be purged. Older releases
    /// understand this, and a late state transfer cannot resurrect the member. If it is alive across a partition, it
    /// also receives the record and refutes it.
    mutating func forgetMember(named name: String) {
        guard lifecycle == .running, nameConflict == nil, let slot = table.slot(of: name), slot > 0,
            !table.entries[slot].isLive, !isHidden(slot)
        else { return }
        var record = table.entries[slot].record(now: time)
        if record.state == .left {
            // Raise the epoch, because peers that already know that the member left ignore further records with the
            // same epoch.
            record.identity.epoch += 1
            record.incarnation = 0
        }
        record.state = .left
        record.accuser = 0
        record.ageSeconds = hideAfterSeconds
        updateMember(slot, to: record)
        enqueueUpdate(slot)
        broadcast(Self.encoded { $0.member(record) }, isForced: true)
    }

    /// Whether a dead or departed member is about to be purged and is therefore omitted from the cluster view.
    func isHidden(_ slot: Int) -> Bool {
        let entry = table.entries[slot]
        return slot > 0 && !entry.isLive && time - entry.stateChangedAt >= settings.deadRetention - hiddenPeriod
    }

    /// Whether a record says that a member left so long ago that it is about to be purged from the member table.
    func isRemovalRecord(_ record: MemberRecord) -> Bool {
        record.state == .left && record.ageSeconds >= hideAfterSeconds
    }

    /// Whether other nodes may already have purged the record's dead or departed member.
    ///
    /// Nodes purge at slightly different times and could otherwise relearn the member from each other forever. Such
    /// records are therefore ignored in the last ten seconds of the retention period.
    func mayBePurgedByPeers(_ record: MemberRecord) -> Bool {
        !record.state.isLive
            && .seconds(Int64(clamping: record.ageSeconds) + 1) > settings.deadRetention - hiddenPeriod / 6
    }
}
