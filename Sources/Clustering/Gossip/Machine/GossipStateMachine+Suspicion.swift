extension GossipStateMachine {
    /// The number of other members that must confirm a suspicion for its timeout to shrink to the minimum.
    ///
    /// It is capped at the number of alive peers.
    private var requiredSuspicionConfirmations: Int {
        let others = memberTable.liveMemberSlots.count { memberTable.entries[$0].state == .alive }
        return min(settings.suspicionConfirmations, others)
    }

    /// Marks a live member as suspected of having failed or, if it already is, counts another member's confirmation.
    ///
    /// `accuserHash` is the hash of the reporting member's name.
    mutating func markSuspect(memberSlot: Int, incarnation: UInt64, accuserHash: UInt64) {
        guard memberSlot > 0, memberTable.entries[memberSlot].isLive,
            incarnation >= memberTable.entries[memberSlot].incarnation
        else {
            return
        }
        if incarnation == memberTable.entries[memberSlot].incarnation,
            memberTable.entries[memberSlot].state == .suspect,
            let index = suspicions.firstIndex(where: { $0.memberSlot == memberSlot })
        {
            guard
                suspicions[index].addConfirmation(
                    accuserHash: accuserHash,
                    maxConfirmations: settings.suspicionConfirmations
                )
            else { return }
            memberTable.entries[memberSlot].accuserHash = accuserHash
        } else {
            let identity = memberTable.entries[memberSlot].identity
            var record = memberTable.entries[memberSlot].memberRecord(now: time)
            record.state = .suspect
            record.incarnation = incarnation
            record.accuserHash = accuserHash
            updateMember(memberSlot, to: record)
            suspicions.removeAll { $0.memberSlot == memberSlot }
            suspicions.append(
                Suspicion(
                    memberSlot: memberSlot,
                    memberEpoch: identity.epoch,
                    incarnation: incarnation,
                    accuser: accuserHash,
                    now: time
                )
            )
            log(.memberSuspect(identity, accuser: memberName(forHash: accuserHash)))
        }
        enqueueUpdate(aboutMemberAt: memberSlot)
        rescheduleSuspicions()
    }

    /// Recomputes the suspects' deadlines after accusations, or the number of members that could accuse, have changed.
    mutating func rescheduleSuspicions() {
        let enough = requiredSuspicionConfirmations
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
            let entry = memberTable.entries[suspicion.memberSlot]
            guard entry.state == .suspect, entry.identity.epoch == suspicion.memberEpoch else { continue }
            var record = entry.memberRecord(now: time)
            if entry.wasSeen(since: time - settings.probePeriod) {
                record.state = .alive
                record.accuserHash = 0
                updateMember(suspicion.memberSlot, to: record)
            } else {
                record.state = .dead
                record.accuserHash = localNameHash
                updateMember(suspicion.memberSlot, to: record)
                enqueueUpdate(aboutMemberAt: suspicion.memberSlot)
            }
        }
    }

    /// Refutes a report that this node is suspect or dead by broadcasting its record with a higher SWIM incarnation number.
    ///
    /// `accuserHash` is the hash of the reporting member's name.
    mutating func refute(incarnation: UInt64, accuserHash: UInt64) {
        var record = localRecord
        record.incarnation = min(max(nextIncarnation, incarnation + 1), GossipWireFormat.maxIncarnation)
        memberTable.update(0, to: record, now: time)
        localHealth.recordFailure()
        log(.refuted(accuser: memberName(forHash: accuserHash)))
        announceSelf()
    }

    /// The incarnation for this node's next announcement.
    var nextIncarnation: UInt64 { min(memberTable.entries[0].incarnation + 1, GossipWireFormat.maxIncarnation) }

    /// Returns the name of the member with this name hash, or an empty string if there is none.
    func memberName(forHash hash: UInt64) -> String {
        memberTable.slot(forNameHash: hash).map { memberTable.entries[$0].identity.name } ?? ""
    }
}
