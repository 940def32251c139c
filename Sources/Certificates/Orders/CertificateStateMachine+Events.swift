extension CertificateStateMachine {
    mutating func handle(_ event: Event) {
        switch event {
        case .restored(let records):
            for record in records { _ = apply(record) }
        case .configured(let desired):
            if desired != self.desired { (needsPublishing, jobsByDomain) = (true, nil) }
            if desired?.email != self.desired?.email { needsContactUpdate = true }
            let before = self.desired?.settings
            self.desired = desired
            if let before, let settings = desired?.settings, before != settings { clearBackoff(to: settings) }
        case .members(let members, let own):
            self.localMemberName = own
            apply(members)
        case .joined:
            guard !isJoined else { return }
            isJoined = true
            joinedAt = now
            if otherMembers.isEmpty { markSynchronized() } else { pullFromAllMembers() }
        case .announced(let digest, let member): compareDigest(digest, of: member)
        case .pulled(let records, let member): receive(records, from: member)
        case .timer: break
        case .clock(let time): correctClock(time)
        case .progress(let job, let progress): apply(progress, of: job)
        case .ended(let job, let outcome): end(job, outcome)
        case .account(let account, let authority):
            // Another member may have replaced a closed account meanwhile.
            if accounts[authority]?.key == account.key { write(account, at: authority) }
        case .renewalInfoReceived(let job, let advice, let pause): apply(advice, about: job, again: pause)
        case .renewalRequested(let name): requestRenewal(name)
        }
    }

    private mutating func correctClock(_ time: Int) {
        let offset = time - (wallClockSeconds - clockOffset)
        let new = abs(offset) > Self.maxClockSkewSeconds ? offset : 0
        // Ignore small changes, which are caused by varying response latency.
        guard abs(new - clockOffset) > Self.maxClockSkewSeconds || new == 0 && clockOffset != 0 else { return }
        wallClockSeconds += new - clockOffset
        clockOffset = new
        effects.append(.clockSkew(new))
    }

    private mutating func apply(_ progress: Progress, of job: CertificateJob) {
        guard runningJobs[job] != nil else { return }
        let own = localMemberName
        updateOrderState(job) { orderState in
            orderState.owner = own
            orderState.key = progress.key
            orderState.order = progress.order
            orderState.keyAuthorizations = progress.keyAuthorizations.isEmpty ? nil : progress.keyAuthorizations
        }
        if !progress.keyAuthorizations.isEmpty { pendingReplications[job] = now }
    }

    private mutating func end(_ job: CertificateJob, _ outcome: Outcome) {
        let settings = runningJobs.removeValue(forKey: job) ?? ""
        pendingReplications[job] = nil
        dueSinceByJob[job] = nil
        switch outcome {
        case .account(let account):
            write(account, at: job.authority)
            updateOrderState(job) { $0 = ACMEOrderState() }
        case .issued(let certificate):
            write(certificate, about: job.certificateRecordKey, tieBreaker: UInt64(max(0, certificate.notAfter)))
            updateOrderState(job) { $0 = ACMEOrderState() }
            renewalInfoDueAt[job] = now
        case .failed(let failure):
            let (wall, certificate) = (wallClockSeconds, certificateInUse(for: job))
            if let url = failure.closedAccountURL, accounts[job.authority]?.url == url {
                write(SharedAccount.tombstone, about: SharedAccount.recordKey(job.authority))
            }
            updateOrderState(job) { orderState in
                orderState.owner = nil
                orderState.keyAuthorizations = nil
                orderState.failures += 1
                let isOrderOver = !failure.isTemporary || orderState.failures.isMultiple(of: Self.maxFailuresPerOrder)
                if isOrderOver { (orderState.order, orderState.key) = (nil, nil) }
                orderState.error = failure.text
                let asked = failure.retryAfter.map { Int($0.components.seconds) + 1 } ?? 0
                let pause = Self.retryDelay(after: orderState.failures, with: certificate, at: wall)
                orderState.retryAt =
                    wall + max(failure.isTemporary ? min(pause, Self.maxTemporaryBackoff) : pause, asked)
                orderState.failedSettings =
                    (orderState.failedSettings ?? []).filter { $0 != settings }.suffix(Self.maxFailedSettingsHashes - 1)
                    + [
                        settings
                    ]
            }
        case .dropped:
            updateOrderState(job) { $0.owner = nil }
        }
    }

    /// Returns the backoff in seconds: one minute, quadrupling with each failure up to 12 hours.
    ///
    /// This stays within public CAs' hourly failure limits. The cap shrinks as the current certificate nears expiry,
    /// and grows again afterwards.
    static func retryDelay(after failures: Int, with certificate: IssuedCertificate?, at time: Int) -> Int {
        let pause = min(43_200, 60 << (2 * min(max(0, failures - 1), 5)))
        guard let certificate else { return pause }
        // CAs with short-lived certificates expect more frequent requests.
        let shortest = min(max((certificate.notAfter - certificate.notBefore) / 96, 60), 900)
        return min(pause, max(abs(certificate.notAfter - time) / 8, shortest))
    }

    /// Returns the certificate that a job must renew.
    ///
    /// For an account job, that is the one that expires first.
    private func certificateInUse(for job: CertificateJob) -> IssuedCertificate? {
        job.isAccountJob
            ? published?.certificates.values.min { $0.notAfter < $1.notAfter } : published?.certificates[job.name]
    }

    /// Clears the retry backoff when the configuration reverts to ACME settings that failed earlier.
    ///
    /// The backoff remains if they caused the latest failure, as happens when members are reconfigured one by one.
    private mutating func clearBackoff(to settings: String) {
        for (job, orderState) in orderStates where orderState.failedSettings?.dropLast().contains(settings) ?? false {
            updateOrderState(job) { $0.failedSettings?.removeAll { $0 == settings } }
        }
    }

    private mutating func apply(_ advice: RenewalWindow?, about job: CertificateJob, again pause: Duration) {
        renewalInfoDueAt[job] = now + min(max(pause, .seconds(60)), .seconds(86_400))
        guard let window = advice?.window, let certificate = certificates[job] else { return }
        let length = UInt64(window.upperBound - window.lowerBound) + 1
        let moment = window.lowerBound + Int(StableHash.hash(job.name, certificate.notAfter) % length)
        if orderStates[job]?.renewAt != moment { updateOrderState(job) { $0.renewAt = moment } }
    }

    private mutating func requestRenewal(_ name: String) {
        guard let desired,
            let name = desired.names.first(where: { $0 == name || CertificateJob.names(of: $0).contains(name) })
        else { return }
        updateOrderState(CertificateJob(authority: desired.authority, name: name)) { orderState in
            orderState.isRenewalRequested = true
            orderState.retryAt = nil
        }
        // The certificate may be missing because account registration failed, so retry the registration too.
        let account = CertificateJob(authority: desired.authority, name: "")
        if orderStates[account]?.retryAt != nil { updateOrderState(account) { $0.retryAt = nil } }
    }

    // MARK: Records

    private mutating func write(_ account: SharedAccount, at authority: String) {
        guard accounts[authority] != account else { return }
        write(account, about: SharedAccount.recordKey(authority))
    }

    /// Updates the replicated order state of a certificate job.
    mutating func updateOrderState(_ job: CertificateJob, _ edit: (inout ACMEOrderState) -> Void) {
        var orderState = orderStates[job] ?? ACMEOrderState()
        edit(&orderState)
        write(orderState, about: job.orderStateRecordKey)
    }

    /// Writes a new version of the replicated record with the key `subject`.
    private mutating func write(_ value: some Encodable, about subject: String, tieBreaker: UInt64 = 0) {
        let generation = (store.records[subject]?.generation ?? 0) + 1
        let text = String(decoding: CanonicalJSON.encode(value), as: UTF8.self)
        let record = SharedRecord(subject: subject, generation: generation, tieBreaker: tieBreaker, text: text)
        guard apply(record) else { return }
        needsSaving = true
        if isSharedWithCluster { needsDigestBroadcast = true }
    }

    /// Stores and applies a record, unless the stored record with the same subject supersedes it.
    ///
    /// - Returns: Whether the record was stored.
    mutating func apply(_ record: SharedRecord) -> Bool {
        guard store.store(record) else { return false }
        needsPublishing = true
        needsScheduling = true
        let parts = record.subject.split(separator: " ", maxSplits: 2, omittingEmptySubsequences: false).map(
            String.init
        )
        guard parts.count >= 2 else { return true }
        let text = Array(record.text.utf8)
        let job = CertificateJob(authority: parts[1], name: parts.count > 2 ? parts[2] : "")
        switch parts[0] {
        case "account": accounts[parts[1]] = SharedAccount(record: text)
        case "certificate":
            certificates[job] = IssuedCertificate(record: text)
            defaultRenewalTimes[job] = certificates[job]?.defaultRenewalTime
        case "course":
            orderStates[job] = ACMEOrderState(record: text)
            lastChangeByJob[job] = now
            acknowledgingMembers[job] = nil
        // Ignore record types introduced by newer releases.
        default: break
        }
        return true
    }
}
