/// Replicates ACME account, certificate and order records between cluster members.
extension CertificateIssuanceStateMachine {
    mutating func updateMembers(_ members: [String]) {
        let known = Set(otherMembers)
        otherMembers = members.filter { $0 != localMemberName }.sorted()
        claimRankByJob = [:]
        for member in known.subtracting(otherMembers) {
            membersToPullAgain.remove(member)
            receive(nil, from: member)
        }
        let new = otherMembers.filter { !known.contains($0) }
        guard !new.isEmpty else { return }
        // After a partition each side may have records that the other one lacks.
        for member in new { pullRecords(from: member) }
        if isSharedWithCluster, !store.records.isEmpty { needsDigestBroadcast = true }
    }

    mutating func copyRecords(from member: String) {
        guard otherMembers.contains(member) else { return effects.append(.copied(from: member, isComplete: false)) }
        pullRecords(from: member)
    }

    /// Compares another member's record digest with the local one, and pulls if they differ.
    mutating func compareDigest(_ digest: UInt64, of member: String) {
        guard otherMembers.contains(member) else { return }
        guard digest == store.digest else { return pullRecords(from: member) }
        recordAcknowledgment(from: member, recordHashes: nil)
        // Announce this node's matching digest of certificate records, since the member may be waiting for it as
        // confirmation that its records arrived.
        if announcedDigest != digest { needsDigestBroadcast = true }
    }

    /// Records that a member has the certificate records with these hashes, or all local records if `hashes` is nil.
    mutating func recordAcknowledgment(from member: String, recordHashes hashes: Set<UInt64>?) {
        for job in Set(claimTimeByJob.keys).union(challengeReplicationStartByJob.keys) {
            guard let hash = store.hash(ofRecord: job.orderStateRecordKey), hashes?.contains(hash) ?? true else {
                continue
            }
            if acknowledgingMembers[job, default: []].insert(member).inserted { needsScheduling = true }
        }
    }

    private mutating func pullRecords(from member: String) {
        guard membersWithPullInProgress.insert(member).inserted else {
            membersToPullAgain.insert(member)
            return
        }
        effects.append(.pull(from: member, having: store.recordHashes))
    }

    mutating func receive(_ records: [ReplicatedACMERecord]?, from member: String) {
        guard membersWithPullInProgress.remove(member) != nil else { return }
        var isNew = false
        for record in records ?? [] where merge(record) { isNew = true }
        if isNew { needsSaving = true }
        if membersToPullAgain.remove(member) != nil || isNew {
            // Responses are size-limited, so the member may have more certificate records. Requesting them also
            // acknowledges the records just received.
            pullRecords(from: member)
        } else {
            effects.append(.copied(from: member, isComplete: records != nil))
        }
    }

    /// Whether all other members have acknowledged this node's claim on a certificate order, so that none can claim it
    /// too.
    func isClaimAcknowledgedByAll(for job: ACMEJob) -> Bool {
        let holders = acknowledgingMembers[job] ?? []
        return otherMembers.allSatisfy { holders.contains($0) }
    }

    /// Resumes the certificate orders whose ACME challenge responses have reached all members, or whose wait for that
    /// has timed out.
    mutating func completeChallengeReplications() {
        for (job, since) in challengeReplicationStartByJob.sorted(by: { $0.key < $1.key }) {
            let end = since + Self.challengeReplicationTimeout
            if isClaimAcknowledgedByAll(for: job) || now >= end {
                challengeReplicationStartByJob[job] = nil
                effects.append(.replicated(job))
            } else {
                requestTimer(at: end)
            }
        }
    }
}
