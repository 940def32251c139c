/// Schedules certificate orders and decides which member places each one.
extension CertificateStateMachine {
    /// Whether a job is due.
    ///
    /// A started job may turn out not to be, once the ACME server's response has corrected the clock.
    func isDue(_ job: CertificateJob) -> Bool { dueAt(job).map { $0 <= wallClockSeconds } ?? false }

    /// Returns the Unix time at which a certificate job is due, or nil if it is not needed or the ACME account must be
    /// registered first.
    func dueAt(_ job: CertificateJob) -> Int? {
        guard let desired, desired.authority == job.authority else { return nil }
        let orderState = orderStates[job] ?? ACMEOrderState()
        if job.isAccountJob {
            return accounts[job.authority] == nil && !desired.names.isEmpty ? backoffEnd(orderState) : nil
        }
        guard accounts[job.authority] != nil else { return nil }
        var due = 0
        if let renewal = defaultRenewalTimes[job], orderState.isRenewalRequested != true {
            due = orderState.renewAt ?? renewal
        }
        return max(due, backoffEnd(orderState))
    }

    /// Returns the end of the retry backoff in Unix seconds.
    ///
    /// It applies only if this node's ACME settings have already failed.
    private func backoffEnd(_ orderState: ACMEOrderState) -> Int {
        hasUntriedSettings(orderState) ? 0 : orderState.retryAt ?? 0
    }

    /// Whether all failed attempts used settings different from this node's.
    private func hasUntriedSettings(_ orderState: ACMEOrderState) -> Bool {
        guard let tried = orderState.failedSettings, let desired, tried.count < Self.maxFailedSettingsHashes else {
            return false
        }
        return !tried.contains(desired.settings)
    }

    /// Runs the job scheduler only if a certificate job may be due or relevant state has changed.
    ///
    /// Most messages from other members change nothing.
    mutating func scheduleJobsIfNeeded() {
        if needsScheduling || nextSchedulingAt.map({ $0 <= now }) ?? false {
            needsScheduling = false
            scheduleJobs()
            nextSchedulingAt = nextTimerAt
        } else if let nextSchedulingAt {
            wake(at: nextSchedulingAt)
        }
    }

    /// Checks all jobs and starts those that this node is responsible for.
    private mutating func scheduleJobs() {
        guard let desired, isSynchronized else { return }
        updateContact(desired)
        for name in [""] + desired.names {
            let job = CertificateJob(authority: desired.authority, name: name)
            guard runningJobs[job] == nil else { continue }
            guard let due = dueAt(job) else {
                releaseClaim(job)
                continue
            }
            if due <= wallClockSeconds {
                claimJobIfEligible(job)
            } else {
                releaseClaim(job)
                // Wake at least hourly, since the wall clock may be adjusted.
                wake(at: now + min(.seconds(due - wallClockSeconds), .seconds(3_600)))
            }
            if !name.isEmpty { pollRenewalInfo(job) }
        }
    }

    /// Sends the configured email address to the ACME server, once after each change.
    ///
    /// Sending it whenever it differs would make members with different configurations overwrite each other forever.
    private mutating func updateContact(_ desired: DesiredState) {
        let job = CertificateJob(authority: desired.authority, name: "")
        guard needsContactUpdate, let account = accounts[desired.authority], runningJobs[job] == nil else { return }
        needsContactUpdate = false
        guard account.email != desired.email else { return }
        runningJobs[job] = desired.settings
        effects.append(.begin(Assignment(job: job, account: account)))
    }

    private mutating func releaseClaim(_ job: CertificateJob) {
        dueSinceByJob[job] = nil
        guard claimTimeByJob.removeValue(forKey: job) != nil else { return }
        // Releasing the claim lets this node claim another certificate job.
        needsScheduling = true
        if orderStates[job]?.owner == localMemberName { updateOrderState(job) { $0.owner = nil } }
    }

    /// Claims a due certificate job once higher-ranked members have had time to claim it.
    private mutating func claimJobIfEligible(_ job: CertificateJob) {
        let orderState = orderStates[job] ?? ACMEOrderState()
        if let claimedAt = claimTimeByJob[job] {
            guard orderState.owner == localMemberName else {
                // Another member claimed the same certificate job and won.
                claimTimeByJob[job] = nil
                dueSinceByJob[job] = nil
                needsScheduling = true
                return claimJobIfEligible(job)
            }
            if hasDNSConflict(job) { return resolveDNSConflict(job, claimedAt: claimedAt) }
            return startJobOnceClaimConfirmed(job, claimedAt: claimedAt)
        }
        guard !hasDNSConflict(job) else {
            dueSinceByJob[job] = nil
            return
        }
        if let owner = orderState.owner, owner != localMemberName, otherMembers.contains(owner) {
            let end = (lastChangeByJob[job] ?? now) + Self.stalledJobTimeout
            if now < end {
                dueSinceByJob[job] = nil
                return wake(at: end)
            }
        }
        let since = dueSinceByJob[job] ?? now
        dueSinceByJob[job] = since
        let turn = since + Self.claimDelayPerRank * claimRank(for: job)
        guard now >= turn else { return wake(at: turn) }
        guard claimTimeByJob.count + runningJobs.count < Self.maxConcurrentJobs else { return }
        let own = localMemberName
        updateOrderState(job) { $0.owner = own }
        claimTimeByJob[job] = now
        startJobOnceClaimConfirmed(job, claimedAt: now)
    }

    /// Whether any member is ordering a certificate that uses the same DNS-01 record.
    ///
    /// Hooks may overwrite the record, and CAs may cache it.
    private mutating func hasDNSConflict(_ job: CertificateJob) -> Bool {
        guard let desired, desired.challenges == [.dns], !job.isAccountJob else { return false }
        return conflictingJobs(of: job, desired).contains { sibling in
            if runningJobs[sibling] != nil || claimTimeByJob[sibling] != nil { return true }
            guard let owner = orderStates[sibling]?.owner, otherMembers.contains(owner) else { return false }
            let end = (lastChangeByJob[sibling] ?? now) + Self.stalledJobTimeout
            if now < end { wake(at: end) }
            return now < end
        }
    }

    /// Returns the other jobs that use one of this job's DNS-01 records.
    private mutating func conflictingJobs(of job: CertificateJob, _ desired: DesiredState) -> [CertificateJob] {
        if jobsByDomain == nil {
            var all: [String: [CertificateJob]] = [:]
            for other in desired.names.map({ CertificateJob(authority: desired.authority, name: $0) }) {
                for domain in other.challengeDomains { all[domain, default: []].append(other) }
            }
            jobsByDomain = all
        }
        return job.challengeDomains.flatMap { jobsByDomain?[$0] ?? [] }.filter { $0 != job }
    }

    /// Resolves claims on two certificates that share a DNS-01 record: the name that sorts last wins.
    ///
    /// The winner yields too if the other claim is not withdrawn, since that order has then started.
    private mutating func resolveDNSConflict(_ job: CertificateJob, claimedAt: Duration) {
        let end = claimedAt + Self.claimTimeout
        let isLast = desired.map { conflictingJobs(of: job, $0).allSatisfy { $0 < job } } ?? true
        if isLast, now < end { return wake(at: end) }
        releaseClaim(job)
    }

    /// Returns the number of live members ranked ahead of this node for the job.
    private mutating func claimRank(for job: CertificateJob) -> Int {
        if let rank = claimRankByJob[job] { return rank }
        let mine = (StableHash.hash("\(localMemberName) \(job.name)"), localMemberName)
        let rank = otherMembers.count { (StableHash.hash("\($0) \(job.name)"), $0) < mine }
        claimRankByJob[job] = rank
        return rank
    }

    /// Starts a claimed job once no competing claim is possible.
    private mutating func startJobOnceClaimConfirmed(_ job: CertificateJob, claimedAt: Duration) {
        let isAlone = otherMembers.isEmpty
        let end = isAlone ? joinedAt + Self.startupDelay : claimedAt + Self.claimTimeout
        guard !isSharedWithCluster || !isAlone && isReplicated(job) || now >= end else { return wake(at: end) }
        claimTimeByJob[job] = nil
        runningJobs[job] = desired?.settings ?? ""
        let (orderState, account, before) = (
            orderStates[job] ?? ACMEOrderState(), accounts[job.authority], certificates[job]
        )
        effects.append(
            .begin(
                Assignment(
                    job: job,
                    account: account,
                    key: orderState.key,
                    order: orderState.key == nil ? nil : orderState.order,
                    challenges: challengeTypes(for: job),
                    replaces: before?.account == account?.url ? before?.identifier : nil
                )
            )
        )
    }

    /// Returns the challenge types to try, starting with the one that last succeeded.
    ///
    /// After a failure, attempts alternate between single types, because CAs rate-limit failed validations. A forced
    /// renewal or a settings change enables both again.
    func challengeTypes(for job: CertificateJob) -> [ACMEOrderMachine.ChallengeType] {
        let last = certificates[job]?.challengeType
        let possible = desired?.challenges ?? []
        let sorted = possible.filter { $0.rawValue == last } + possible.filter { $0.rawValue != last }
        guard let orderState = orderStates[job], orderState.failures > 0, orderState.retryAt != nil,
            !hasUntriedSettings(orderState)
        else {
            return sorted
        }
        return [orderState.failures.isMultiple(of: 2) ? sorted.last : sorted.first].compactMap(\.self)
    }

    /// Polls the ACME server for renewal information if this node ranks first for the job.
    private mutating func pollRenewalInfo(_ job: CertificateJob) {
        guard defaultRenewalTimes[job] != nil else { return }
        // Poll within the first minute, then at the interval that the server specifies.
        let due = renewalInfoDueAt[job] ?? joinedAt + .seconds(10 + Int64(StableHash.hash(job.name) % 50))
        renewalInfoDueAt[job] = due
        guard now >= due else { return wake(at: due) }
        // The response replaces this time. Otherwise check again in an hour, in case the polling member is gone.
        renewalInfoDueAt[job] = now + .seconds(3_600)
        wake(at: now + .seconds(3_600))
        if claimRank(for: job) == 0, let certificate = certificates[job] {
            effects.append(.fetchRenewalInfo(job, certificate))
        }
    }
}

/// The state of a name's certificate, for operators.
package struct CertificateStatus: Sendable, Equatable {
    package var name: String
    /// The issuer of the certificate in use, if there is one.
    package var issuer: String?
    /// The certificate's expiry in Unix seconds.
    package var notAfter: Int?
    /// When the next order is due, which is never in the past.
    package var nextOrderAt: Int?
    package var orderingMember: String?
    /// The number of failed orders since a certificate was last issued.
    package var failures: Int
    /// Why the last attempt failed.
    package var error: String?
    /// The ACME challenge type, such as `http-01`.
    package var challengeType: String
}

extension CertificateStateMachine {
    /// The certificates that the configuration requires.
    var desiredState: DesiredState? { desired }

    /// The domain names that have no certificate yet, or nil if ACME is not used.
    var domainsWithoutCertificate: [String]? {
        desired.flatMap { desired in
            desired.names.isEmpty ? nil : desired.names.filter { published?.certificates[$0] == nil }
        }
    }

    /// The domain names whose last ACME order failed.
    var domainsWithFailedOrder: [String] {
        desired.map { desired in
            desired.names.filter { orderStates[CertificateJob(authority: desired.authority, name: $0)]?.error != nil }
        } ?? []
    }

    /// The status of every configured name, in configuration order.
    var statuses: [CertificateStatus] {
        guard let desired else { return [] }
        let accountJob = CertificateJob(authority: desired.authority, name: "")
        let account = orderStates[accountJob]
        return desired.names.map { name in
            let job = CertificateJob(authority: desired.authority, name: name)
            let (orderState, certificate) = (orderStates[job] ?? ACMEOrderState(), published?.certificates[name])
            let due = dueAt(job) ?? dueAt(accountJob)
            return CertificateStatus(
                name: name,
                issuer: certificate?.issuer,
                notAfter: certificate?.notAfter,
                nextOrderAt: due.map { max($0, wallClockSeconds) },
                orderingMember: orderState.owner,
                failures: max(orderState.failures, accounts[desired.authority] == nil ? account?.failures ?? 0 : 0),
                error: orderState.error ?? (accounts[desired.authority] == nil ? account?.error : nil),
                challengeType: (challengeTypes(for: job).first ?? .http).rawValue
            )
        }
    }
}
