/// Replicates records between members.
extension CertificateStateMachine {
    mutating func apply(_ members: [String]) {
        let known = Set(otherMembers)
        otherMembers = members.filter { $0 != localMemberName }.sorted()
        claimRankByJob = [:]
        for member in known.subtracting(otherMembers) {
            pullsInProgress.remove(member)
            membersToPullAgain.remove(member)
        }
        if isJoined, pullsInProgress.isEmpty { markSynchronized() }
        let new = otherMembers.filter { !known.contains($0) }
        guard !new.isEmpty else { return }
        // After a partition each side may have records that the other one lacks.
        for member in new { pull(from: member) }
        if isSharedWithCluster, !store.records.isEmpty { needsDigestBroadcast = true }
    }

    mutating func pullFromAllMembers() {
        for member in otherMembers { pull(from: member) }
    }

    /// Compares another member's record digest with the local one, and pulls if they differ.
    mutating func compareDigest(_ digest: UInt64, of member: String) {
        guard otherMembers.contains(member) else { return }
        guard digest == store.digest else { return pull(from: member) }
        recordAcknowledgment(member, having: nil)
        // The member may be waiting to hear that this node has the same records.
        if announcedDigest != digest { needsDigestBroadcast = true }
    }

    /// Records that a member has the certificate records with these hashes, or all local records if `hashes` is nil.
    mutating func recordAcknowledgment(_ member: String, having hashes: Set<UInt64>?) {
        for job in Set(claimTimeByJob.keys).union(pendingReplications.keys) {
            guard let hash = store.hash(of: job.orderStateRecordKey), hashes?.contains(hash) ?? true else { continue }
            if acknowledgingMembers[job, default: []].insert(member).inserted { needsScheduling = true }
        }
    }

    private mutating func pull(from member: String) {
        guard pullsInProgress.insert(member).inserted else {
            membersToPullAgain.insert(member)
            return
        }
        effects.append(.pull(from: member, having: store.recordHashes))
    }

    mutating func receive(_ records: [SharedRecord]?, from member: String) {
        guard pullsInProgress.remove(member) != nil else { return }
        var isNew = false
        for record in records ?? [] where apply(record) { isNew = true }
        if isNew { needsSaving = true }
        if membersToPullAgain.remove(member) != nil || isNew {
            // Responses are size-limited, so there may be more. The next request also acknowledges these records.
            pull(from: member)
        } else if isJoined, pullsInProgress.isEmpty || records != nil {
            // One response is enough, since the members have the same records.
            markSynchronized()
        }
    }

    mutating func markSynchronized() {
        guard !isSynchronized else { return }
        isSynchronized = true
        needsScheduling = true
        effects.append(.synchronized)
    }

    /// Whether all other members have acknowledged this node's order state for a job, which rules out a competing
    /// claim.
    func isReplicated(_ job: CertificateJob) -> Bool {
        let holders = acknowledgingMembers[job] ?? []
        return otherMembers.allSatisfy { holders.contains($0) }
    }

    /// Resumes the jobs whose challenge responses have reached all members.
    mutating func completeReplications() {
        for (job, since) in pendingReplications.sorted(by: { $0.key < $1.key }) {
            let end = since + Self.replicationTimeout
            if isReplicated(job) || now >= end {
                pendingReplications[job] = nil
                effects.append(.replicated(job))
            } else {
                wake(at: end)
            }
        }
    }
}
