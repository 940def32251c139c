extension GossipMachine {
    /// The number of confirmations that reduce the suspicion timeout to its minimum, capped at the number of possible
    /// accusers.
    private var requiredConfirmations: Int {
        let others = table.live.count { table.entries[$0].state == .alive }
        return min(settings.suspicionConfirmations, others)
    }

    /// Marks a live member as suspect at an incarnation, or confirms the suspicion.
    ///
    /// `accuser` is a name hash.
    mutating func accuse(_ slot: Int, incarnation: UInt64, accuser: UInt64) {
        guard slot > 0, table.entries[slot].isLive, incarnation >= table.entries[slot].incarnation else { return }
        if incarnation == table.entries[slot].incarnation, table.entries[slot].state == .suspect,
            let index = suspicions.firstIndex(where: { $0.memberSlot == slot })
        {
            guard suspicions[index].confirm(by: accuser, max: settings.suspicionConfirmations) else { return }
            table.entries[slot].accuserHash = accuser
        } else {
            let identity = table.entries[slot].identity
            var record = table.entries[slot].record(now: time)
            record.state = .suspect
            if incarnation != record.incarnation { record.alternateAddresses = nil }
            record.incarnation = incarnation
            record.accuser = accuser
            updateMember(slot, to: record)
            suspicions.removeAll { $0.memberSlot == slot }
            suspicions.append(
                Suspicion(
                    memberSlot: slot,
                    epoch: identity.epoch,
                    incarnation: incarnation,
                    accuser: accuser,
                    now: time
                )
            )
            log(.memberSuspect(identity, accuser: name(ofHash: accuser)))
        }
        enqueueUpdate(slot)
        rescheduleSuspicions()
    }

    /// Recomputes the suspects' deadlines after accusations, or the number of members that could accuse, have changed.
    mutating func rescheduleSuspicions() {
        let enough = requiredConfirmations
        for index in suspicions.indices {
            let timeout = Suspicion.timeout(
                confirmations: suspicions[index].accuserHashes.count - 1,
                requiredCount: enough,
                range: settings.suspicionTimeout
            )
            suspicions[index].deadline = suspicions[index].startedAt + timeout
        }
    }

    /// Declares suspects dead once their timeout expires, unless they were seen recently.
    mutating func expireSuspicions() {
        while let index = suspicions.firstIndex(where: { $0.deadline <= time }) {
            let suspicion = suspicions.remove(at: index)
            let entry = table.entries[suspicion.memberSlot]
            guard entry.state == .suspect, entry.identity.epoch == suspicion.epoch else { continue }
            var record = entry.record(now: time)
            if entry.wasSeen(stateChangedAt: time - settings.probePeriod) {
                record.state = .alive
                record.accuser = 0
                updateMember(suspicion.memberSlot, to: record)
            } else {
                record.state = .dead
                record.accuser = localNameHash
                updateMember(suspicion.memberSlot, to: record)
                enqueueUpdate(suspicion.memberSlot)
            }
        }
    }

    /// Refutes an accusation against this node by broadcasting a higher incarnation.
    ///
    /// `accuser` is a name hash.
    mutating func refute(incarnation: UInt64, accuser: UInt64) {
        var record = localRecord
        record.incarnation = min(max(nextIncarnation, incarnation + 1), PayloadFormat.maxIncarnation)
        table.update(0, to: record, now: time)
        localHealth.recordFailure()
        log(.refuted(accuser: name(ofHash: accuser)))
        announceSelf()
    }

    /// The incarnation for this node's next announcement.
    var nextIncarnation: UInt64 { min(table.entries[0].incarnation + 1, PayloadFormat.maxIncarnation) }

    /// Returns the name of the member with this name hash, or an empty string if there is none.
    func name(ofHash hash: UInt64) -> String {
        table.slot(ofHash: hash).map { table.entries[$0].identity.name } ?? ""
    }
}
