extension CertificateIssuanceStateMachine {
    mutating func handle(_ event: Event) {
        switch event {
        case .restored(let records):
            for record in records { _ = merge(record) }
        case .configured(let desired):
            if desired != self.desired { (needsListenerUpdate, jobsByDomain) = (true, nil) }
            if desired?.email != self.desired?.email { needsContactUpdate = true }
            let before = self.desired?.settingsHash
            self.desired = desired
            releaseUnwantedClaims()
            if let before, let settings = desired?.settingsHash, before != settings {
                attributeLegacyFailures(toSettingsHash: before)
                clearBackoff(revertingToSettingsHash: settings)
            }
        case .members(let members, let own):
            self.localMemberName = own
            updateMembers(members)
        case .copyRequested(let member): copyRecords(from: member)
        case .synced: finishStartup()
        case .announced(let digest, let member): compareDigest(digest, of: member)
        case .pulled(let records, let member): receive(records, from: member)
        case .timer: break
        case .clock(let time): updateACMEClockOffset(serverTime: time)
        case .progress(let job, let progress): apply(progress, of: job)
        case .ended(let job, let outcome): finishJob(job, outcome)
        case .account(let account, let directoryURL):
            // Ignore the update if another member has replaced the ACME account in the meantime.
            if accountsByDirectoryURL[directoryURL]?.key == account.key { write(account, at: directoryURL) }
        case .renewalInfoReceived(let job, let info, let id): if id == certificateID(of: job) { apply(info, to: job) }
        case .renewalRequested(let name): requestRenewal(of: name)
        }
    }

    private mutating func finishStartup() {
        guard !hasCompletedInitialSync else { return }
        (hasCompletedInitialSync, clusterJoinedAt) = (true, now)
        // Members with other settings would take this for a reason to retry.
        if otherMembers.isEmpty, let desired { attributeLegacyFailures(toSettingsHash: desired.settingsHash) }
    }

    private mutating func updateACMEClockOffset(serverTime time: Int) {
        let offset = time - (wallClockSeconds - acmeServerClockOffset)
        let new = abs(offset) > Self.maxClockSkewSeconds ? offset : 0
        // Ignore small changes in the offset to the ACME server's clock, which come from varying response latency.
        guard abs(new - acmeServerClockOffset) > Self.maxClockSkewSeconds || new == 0 && acmeServerClockOffset != 0
        else { return }
        wallClockSeconds += new - acmeServerClockOffset
        acmeServerClockOffset = new
        effects.append(.clockSkew(new))
    }

    private mutating func apply(_ progress: Progress, of job: ACMEJob) {
        guard settingsHashByRunningJob[job] != nil else { return }
        let own = localMemberName
        updateOrderState(job) { orderState in
            orderState.owner = own
            orderState.key = progress.key
            orderState.order = progress.order
            orderState.keyAuthorizations = progress.keyAuthorizations.isEmpty ? nil : progress.keyAuthorizations
        }
        if !progress.keyAuthorizations.isEmpty { challengeReplicationStartByJob[job] = now }
    }

    private mutating func finishJob(_ job: ACMEJob, _ outcome: Outcome) {
        let settings = settingsHashByRunningJob.removeValue(forKey: job) ?? ""
        challengeReplicationStartByJob[job] = nil
        dueSinceByJob[job] = nil
        // Another member may have obtained the certificate while this node was paused or cut off.
        let isObsolete: Bool =
            certificateIDAtOrderStart.removeValue(forKey: job).map { $0 != certificateID(of: job) } ?? false
        let isResumed: Bool = resumedJobs.remove(job) != nil
        switch outcome {
        case .account(let account):
            write(account, at: job.acmeDirectoryURL)
            updateOrderState(job) { $0 = ACMEOrderState() }
        case .issued(let certificate) where isObsolete && certificate.notAfter <= certificates[job]?.notAfter ?? 0:
            abandonOrder(of: job)
        case .issued(let certificate) where certificate.notAfter <= wallClockSeconds:
            // An order from long ago is no reason to back off.
            if isResumed { return abandonOrder(of: job) }
            recordFailure(.init(text: "ACME server returned an expired certificate"), of: job, settingsHash: settings)
        case .issued(let certificate)
        where !certificate.hasBegun(at: wallClockSeconds)
            && certificateInUse(for: job)?.isValid(at: wallClockSeconds) == true:
            let text: String = "ACME server returned a certificate that is not valid yet"
            recordFailure(.init(text: text, isIssued: true), of: job, settingsHash: settings)
        case .issued(var certificate):
            let isForced: Bool = orderStates[job]?.isRenewalRequested == true
            certificate.recordArrival(at: wallClockSeconds, replacing: certificates[job], isForced: isForced)
            writeRecord(certificate, key: job.certificateRecordKey, tieBreaker: UInt64(max(0, certificate.notAfter)))
            updateOrderState(job) { $0 = ACMEOrderState() }
        case .failed where isObsolete, .dropped where isObsolete: abandonOrder(of: job)
        case .failed(let failure): recordFailure(failure, of: job, settingsHash: settings)
        case .dropped: updateOrderState(job) { $0.owner = nil }
        }
    }

    /// Removes this node's order from a job's state, so that no member resumes it.
    private mutating func abandonOrder(of job: ACMEJob) {
        guard orderStates[job]?.owner == localMemberName else { return }
        updateOrderState(job) { ($0.owner, $0.order, $0.key, $0.keyAuthorizations) = (nil, nil, nil, nil) }
    }

    private mutating func recordFailure(_ failure: ACMEOrderStateMachine.Failure, of job: ACMEJob, settingsHash: String)
    {
        let (wall, certificate) = (wallClockSeconds, certificateInUse(for: job))
        if let url = failure.closedAccountURL, accountsByDirectoryURL[job.acmeDirectoryURL]?.url == url {
            writeRecord(ClusterACMEAccount.tombstone, key: ClusterACMEAccount.recordKey(job.acmeDirectoryURL))
        }
        let failures: Int = (orderStates[job]?.failures ?? 0) + 1
        var delay: Int = Self.retryDelaySeconds(failureCount: failures, currentCertificate: certificate, at: wall)
        if failure.isTemporary { delay = min(delay, Self.maxTemporaryBackoffSeconds) }
        if let retryAfter = failure.retryAfter {
            // Leave time for another attempt before the certificate expires, but always accept a day.
            let limit: Int = certificate.map { max(86_400, ($0.notAfter - wall) / 2) } ?? .max
            delay = max(delay, min(Int(retryAfter.components.seconds), limit, Self.maxRetryAfterSeconds) + 1)
        }
        let canResume: Bool =
            (failure.isTemporary || failure.isIssued) && !failures.isMultiple(of: Self.maxFailuresPerOrder)
        updateOrderState(job) { orderState in
            (orderState.owner, orderState.keyAuthorizations) = (nil, nil)
            if !canResume { (orderState.order, orderState.key) = (nil, nil) }
            (orderState.failures, orderState.error, orderState.retryAt) = (failures, failure.text, wall + delay)
            let others: [String] = (orderState.failedSettingsHashes ?? []).filter { $0 != settingsHash }
            orderState.failedSettingsHashes = others.suffix(Self.maxFailedSettingsHashes - 1) + [settingsHash]
        }
    }

    /// Returns the backoff in seconds: one minute, quadrupling with each failure up to 12 hours.
    ///
    /// This stays within public CAs' hourly failure limits. The cap shrinks as the current certificate nears expiry,
    /// and grows again afterwards.
    static func retryDelaySeconds(failureCount: Int, currentCertificate certificate: IssuedCertificate?, at time: Int)
        -> Int
    {
        let pause = min(43_200, 60 << (2 * min(max(0, failureCount - 1), 5)))
        guard let certificate else { return pause }
        // Poll ACME renewal information more often for short-lived certificates, as their CAs expect.
        let shortest = min(max((certificate.notAfter - certificate.notBefore) / 96, 60), 900)
        return min(pause, max(abs(certificate.notAfter - time) / 8, shortest))
    }

    /// Returns the current certificate that a job is renewing.
    ///
    /// For an account registration, returns the certificate that expires first.
    private func certificateInUse(for job: ACMEJob) -> IssuedCertificate? {
        job.isAccountJob
            ? publishedCertificateState?.certificates.values.min { $0.notAfter < $1.notAfter }
            : publishedCertificateState?.certificates[job.name]
    }

    /// Adds settings to the backoffs that an earlier release recorded, so that other settings end them.
    private mutating func attributeLegacyFailures(toSettingsHash settingsHash: String) {
        for (job, orderState) in orderStates
        where orderState.failedSettingsHashes == nil && orderState.retryAt ?? 0 > wallClockSeconds {
            updateOrderState(job) { $0.failedSettingsHashes = [settingsHash] }
        }
    }

    /// Allows an immediate retry of failed orders when the configuration reverts to ACME settings that failed earlier.
    ///
    /// An order keeps its backoff if its latest failure was with these settings, since another member may have been
    /// reconfigured first and just tried them.
    private mutating func clearBackoff(revertingToSettingsHash settingsHash: String) {
        for (job, orderState) in orderStates
        where orderState.failedSettingsHashes?.dropLast().contains(settingsHash) ?? false {
            updateOrderState(job) { $0.failedSettingsHashes?.removeAll { $0 == settingsHash } }
        }
    }

    private mutating func requestRenewal(of certificateName: String) {
        guard let desired,
            let certificateName = desired.names.first(where: {
                $0 == certificateName || ACMEJob.splitNames($0).contains(certificateName)
            })
        else { return }
        updateOrderState(ACMEJob(acmeDirectoryURL: desired.acmeDirectoryURL, name: certificateName)) {
            orderState in
            orderState.isRenewalRequested = true
            orderState.retryAt = nil
        }
        // The certificate may be missing because account registration failed, so retry the registration too.
        let account = ACMEJob(acmeDirectoryURL: desired.acmeDirectoryURL, name: "")
        if orderStates[account]?.retryAt != nil { updateOrderState(account) { $0.retryAt = nil } }
    }

}
