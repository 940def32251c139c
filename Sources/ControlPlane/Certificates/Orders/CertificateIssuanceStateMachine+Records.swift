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
        writeRecord(orderState, key: job.orderStateRecordKey)
    }

    /// Writes a new version of the replicated record with the key `key`.
    mutating func writeRecord(_ value: some Encodable, key: String, tieBreaker: UInt64 = 0) {
        let generation = (store.records[key]?.generation ?? 0) + 1
        let text = String(decoding: CanonicalJSON.encode(value), as: UTF8.self)
        let record = ReplicatedACMERecord(subject: key, generation: generation, tieBreaker: tieBreaker, text: text)
        guard applyIfNewer(record) else { return }
        needsSaving = true
        if isSharedWithCluster { needsDigestBroadcast = true }
    }

    /// Stores and applies a record, unless the stored record with the same subject supersedes it.
    ///
    /// - Returns: Whether the record was stored.
    mutating func applyIfNewer(_ record: ReplicatedACMERecord) -> Bool {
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
        case "course":
            orderStates[job] = ACMEOrderState(record: text)
            lastChangeTimeByJob[job] = now
            acknowledgingMembers[job] = nil
        // Ignore record types introduced by newer releases.
        default: break
        }
        return true
    }
}
