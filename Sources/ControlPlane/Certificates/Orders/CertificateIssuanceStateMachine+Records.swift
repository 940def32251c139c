/// Writes and decodes the replicated records.
extension CertificateIssuanceStateMachine {
    mutating func write(_ account: ClusterACMEAccount, at directoryURL: String) {
        guard accountsByDirectoryURL[directoryURL] != account else { return }
        writeRecord(account, key: ClusterACMEAccount.recordKey(directoryURL))
    }

    /// Updates the replicated order state of a certificate job.
    mutating func updateOrderState(_ job: ACMEJob, _ edit: (inout ACMEOrderState) -> Void) {
        var orderState = orderStates[job] ?? ACMEOrderState()
        edit(&orderState)
        orderState.certificateID = certificateID(of: job)
        writeRecord(orderState, key: job.orderStateRecordKey)
    }

    /// Returns the identifier of a job's certificate, or an empty string if there is none.
    func certificateID(of job: ACMEJob) -> String { certificates[job]?.identifier ?? "" }

    /// Writes a new version of the replicated record with the key `key`.
    mutating func writeRecord(_ value: some Encodable, key: String, tieBreaker: UInt64 = 0) {
        let generation = (store.records[key]?.generation ?? 0) + 1
        let text = String(decoding: CanonicalJSON.encode(value), as: UTF8.self)
        _ = write(ReplicatedACMERecord(subject: key, generation: generation, tieBreaker: tieBreaker, text: text))
    }

    private mutating func write(_ record: ReplicatedACMERecord) -> Bool {
        guard applyIfNewer(record) else { return false }
        needsSaving = true
        if isSharedWithCluster { needsDigestBroadcast = true }
        return true
    }

    /// Merges a record from a disk or a member, and returns whether the store changed.
    ///
    /// Generations of unrelated histories say nothing about age. If the better certificate would lose, it is written
    /// again with a higher generation, which all members accept.
    mutating func merge(_ record: ReplicatedACMERecord) -> Bool {
        guard record.subject.hasPrefix("certificate "), let stored = store.records[record.subject],
            record.generation < CertificateRecordStore.maxGeneration
        else { return applyIfNewer(record) }
        let winner: ReplicatedACMERecord = record.supersedes(stored) ? record : stored
        var loser: ReplicatedACMERecord = record.supersedes(stored) ? stored : record
        guard shouldReinstate(loser, over: winner) else { return applyIfNewer(record) }
        loser.generation = winner.generation + 1
        return write(loser)
    }

    /// Only the certificate that expires later is ever reinstated, so members converge even if their clocks differ.
    private mutating func shouldReinstate(_ loser: ReplicatedACMERecord, over winner: ReplicatedACMERecord) -> Bool {
        guard let losing = IssuedCertificate(record: Array(loser.text.utf8)), losing.hasBegun(at: wallClockSeconds),
            let winning = IssuedCertificate(record: Array(winner.text.utf8))
        else { return false }
        if losing.isNewer(than: winning) { return true }
        // A short-lived successor may only seem expired because the local clock is ahead. Undoing each renewal would
        // cause endless orders, so an older certificate is reinstated once.
        return winning.notAfter <= wallClockSeconds && losing.isValid(at: wallClockSeconds)
            && reinstatedCertificateIDs.updateValue(losing.identifier, forKey: loser.subject) != losing.identifier
    }

    /// Stores and applies a record, unless the stored record with the same subject supersedes it.
    ///
    /// - Returns: Whether the record was stored.
    private mutating func applyIfNewer(_ record: ReplicatedACMERecord) -> Bool {
        guard store.storeIfNewer(record) else { return false }
        needsListenerUpdate = true
        needsScheduling = true
        let parts = record.subject.split(separator: " ", maxSplits: 2, omittingEmptySubsequences: false).map(
            String.init
        )
        guard parts.count >= 2 else { return true }
        let text = Array(record.text.utf8)
        let job = ACMEJob(acmeDirectoryURL: parts[1], name: parts.count > 2 ? parts[2] : "")
        switch parts[0] {
        case "account": accountsByDirectoryURL[parts[1]] = ClusterACMEAccount(record: text)
        case "certificate":
            certificates[job] = IssuedCertificate(record: text)
            defaultRenewalTimes[job] = certificates[job]?.defaultRenewalTime
            if hasCompletedInitialSync { (renewalInfoDueAt[job], renewalInfoErrorCounts[job]) = (now, nil) }
            decodeOrderState(of: job)
        case "course":
            decodeOrderState(of: job)
            lastChangeTimeByJob[job] = now
            acknowledgingMembers[job] = nil
        // Ignore record types introduced by newer releases.
        default: break
        }
        return true
    }

    /// Decodes a job's order state, unless an old disk or a paused member wrote it for another certificate.
    private mutating func decodeOrderState(of job: ACMEJob) {
        let orderState: ACMEOrderState? = store.records[job.orderStateRecordKey].flatMap {
            ACMEOrderState(record: Array($0.text.utf8))
        }
        orderStates[job] = orderState?.applies(to: certificates[job]) == true ? orderState : nil
    }
}
