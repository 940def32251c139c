/// Determines which jobs are due and which member runs them.
extension CertificateStateMachine {
    /// Whether a job is due.
    ///
    /// A started job may turn out not to be, once the ACME server's response has corrected the clock.
    func isDue(_ job: CertificateJob) -> Bool { dueAt(job).map { $0 <= wall } ?? false }

    /// When a job is due, in seconds since 1970; nil when it is not needed, or needs the account first.
    func dueAt(_ job: CertificateJob) -> Int? {
        guard let wish, wish.authority == job.authority else { return nil }
        let course = courses[job] ?? ACMEOrderState()
        if job.isAccount { return accounts[job.authority] == nil && !wish.names.isEmpty ? pauseEnd(course) : nil }
        guard accounts[job.authority] != nil else { return nil }
        var due = 0
        if let renewal = renewals[job], course.isRequested != true { due = course.renewAt ?? renewal }
        return max(due, pauseEnd(course))
    }

    /// Returns the end of the backoff in Unix seconds.
    ///
    /// It applies only while this node has settings that failed.
    private func pauseEnd(_ course: ACMEOrderState) -> Int {
        isUntried(course) ? 0 : course.retryAt ?? 0
    }

    /// Whether all failed attempts used settings different from this node's.
    private func isUntried(_ course: ACMEOrderState) -> Bool {
        guard let tried = course.tried, let wish, tried.count < Self.triedMax else { return false }
        return !tried.contains(wish.settings)
    }

    /// Checks the jobs if one may be due by now or something has changed.
    ///
    /// Members exchange messages all the time, and most of these change nothing.
    mutating func reviewWhenDue() {
        if isUnreviewed || reviewAt.map({ $0 <= now }) ?? false {
            isUnreviewed = false
            review()
            reviewAt = nextWake
        } else if let reviewAt {
            wake(at: reviewAt)
        }
    }

    /// Checks all jobs and starts those that fall to this node.
    private mutating func review() {
        guard let wish, isSynchronized else { return }
        tellEmail(wish)
        for name in [""] + wish.names {
            let job = CertificateJob(authority: wish.authority, name: name)
            guard underWay[job] == nil else { continue }
            guard let due = dueAt(job) else {
                forgetTurn(job)
                continue
            }
            if due <= wall {
                consider(job)
            } else {
                forgetTurn(job)
                // Wake at least hourly, since the wall clock may be adjusted.
                wake(at: now + min(.seconds(due - wall), .seconds(3_600)))
            }
            if !name.isEmpty { inquire(job) }
        }
    }

    /// Sends the configured email address to the ACME server, once after each change.
    ///
    /// Sending it whenever it differs would make members with different configurations overwrite each other forever.
    private mutating func tellEmail(_ wish: DesiredState) {
        let job = CertificateJob(authority: wish.authority, name: "")
        guard isEmailNews, let account = accounts[wish.authority], underWay[job] == nil else { return }
        isEmailNews = false
        guard account.email != wish.email else { return }
        underWay[job] = wish.settings
        effects.append(.begin(Assignment(job: job, account: account)))
    }

    private mutating func forgetTurn(_ job: CertificateJob) {
        waiting[job] = nil
        guard claims.removeValue(forKey: job) != nil else { return }
        // Another job may be claimed now.
        isUnreviewed = true
        if courses[job]?.owner == own { change(job) { $0.owner = nil } }
    }

    /// Claims a job that is due when it is this node's turn.
    private mutating func consider(_ job: CertificateJob) {
        let course = courses[job] ?? ACMEOrderState()
        if let claimedAt = claims[job] {
            guard course.owner == own else {
                // The claim of another member won.
                claims[job] = nil
                waiting[job] = nil
                isUnreviewed = true
                return consider(job)
            }
            if isSiblingBusy(job) { return giveWay(job, claimedAt: claimedAt) }
            return beginWhenSettled(job, claimedAt: claimedAt)
        }
        guard !isSiblingBusy(job) else {
            waiting[job] = nil
            return
        }
        if let owner = course.owner, owner != own, others.contains(owner) {
            let end = (changedAt[job] ?? now) + Self.patience
            if now < end {
                waiting[job] = nil
                return wake(at: end)
            }
        }
        let since = waiting[job] ?? now
        waiting[job] = since
        let turn = since + Self.turn * rank(for: job)
        guard now >= turn else { return wake(at: turn) }
        guard claims.count + underWay.count < Self.parallelMax else { return }
        let own = own
        change(job) { $0.owner = own }
        claims[job] = now
        beginWhenSettled(job, claimedAt: now)
    }

    /// Whether any member is ordering a certificate that uses the same DNS-01 record.
    ///
    /// Hooks may overwrite the record, and CAs may cache it.
    private mutating func isSiblingBusy(_ job: CertificateJob) -> Bool {
        guard let wish, wish.challenges == [.dns], !job.isAccount else { return false }
        return siblings(of: job, wish).contains { sibling in
            if underWay[sibling] != nil || claims[sibling] != nil { return true }
            guard let owner = courses[sibling]?.owner, others.contains(owner) else { return false }
            let end = (changedAt[sibling] ?? now) + Self.patience
            if now < end { wake(at: end) }
            return now < end
        }
    }

    /// Returns the other jobs that use one of this job's DNS-01 records.
    private mutating func siblings(of job: CertificateJob, _ wish: DesiredState) -> [CertificateJob] {
        if sharers == nil {
            var all: [String: [CertificateJob]] = [:]
            for other in wish.names.map({ CertificateJob(authority: wish.authority, name: $0) }) {
                for place in other.places { all[place, default: []].append(other) }
            }
            sharers = all
        }
        return job.places.flatMap { sharers?[$0] ?? [] }.filter { $0 != job }
    }

    /// Resolves claims on two certificates that share a DNS-01 record: the name that sorts last wins.
    ///
    /// The winner yields too if the other claim is not withdrawn, since that order has then started.
    private mutating func giveWay(_ job: CertificateJob, claimedAt: Duration) {
        let end = claimedAt + Self.objecting
        let isLast = wish.map { siblings(of: job, $0).allSatisfy { $0 < job } } ?? true
        if isLast, now < end { return wake(at: end) }
        forgetTurn(job)
    }

    /// Returns the number of live members ranked ahead of this node for the job.
    private mutating func rank(for job: CertificateJob) -> Int {
        if let rank = ranks[job] { return rank }
        let mine = (StableHash.number("\(own) \(job.name)"), own)
        let rank = others.count { (StableHash.number("\($0) \(job.name)"), $0) < mine }
        ranks[job] = rank
        return rank
    }

    /// Starts a claimed job once no competing claim is possible.
    private mutating func beginWhenSettled(_ job: CertificateJob, claimedAt: Duration) {
        let isAlone = others.isEmpty
        let end = isAlone ? joinedAt + Self.settling : claimedAt + Self.objecting
        guard !isShared || !isAlone && isKnown(job) || now >= end else { return wake(at: end) }
        claims[job] = nil
        underWay[job] = wish?.settings ?? ""
        let (course, account, before) = (courses[job] ?? ACMEOrderState(), accounts[job.authority], certificates[job])
        effects.append(
            .begin(
                Assignment(
                    job: job,
                    account: account,
                    key: course.key,
                    order: course.key == nil ? nil : course.order,
                    challenges: challenges(for: job),
                    replaces: before?.account == account?.url ? before?.identifier : nil
                )
            )
        )
    }

    /// Returns the challenge types to try, starting with the one that last succeeded.
    ///
    /// After a failure, attempts alternate between single types, because CAs rate-limit failed validations. A forced
    /// renewal or a settings change enables both again.
    func challenges(for job: CertificateJob) -> [ACMEOrderMachine.ChallengeType] {
        let last = certificates[job]?.proof
        let possible = wish?.challenges ?? []
        let sorted = possible.filter { $0.rawValue == last } + possible.filter { $0.rawValue != last }
        guard let course = courses[job], course.failures > 0, course.retryAt != nil, !isUntried(course) else {
            return sorted
        }
        return [course.failures.isMultiple(of: 2) ? sorted.last : sorted.first].compactMap(\.self)
    }

    /// Polls the ACME server for renewal information if this node ranks first for the job.
    private mutating func inquire(_ job: CertificateJob) {
        guard renewals[job] != nil else { return }
        // Poll within the first minute, then at the interval that the server specifies.
        let due = askAt[job] ?? joinedAt + .seconds(10 + Int64(StableHash.number(job.name) % 50))
        askAt[job] = due
        guard now >= due else { return wake(at: due) }
        // The response replaces this time. Otherwise check again in an hour, in case the polling member is gone.
        askAt[job] = now + .seconds(3_600)
        wake(at: now + .seconds(3_600))
        if rank(for: job) == 0, let certificate = certificates[job] { effects.append(.ask(job, certificate)) }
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
    package var nextAt: Int?
    package var orderedBy: String?
    /// Attempts that failed since the last certificate.
    package var failures: Int
    /// Why the last attempt failed.
    package var error: String?
    /// The ACME challenge type, such as `http-01`.
    package var proof: String
}

extension CertificateStateMachine {
    /// The certificates that the configuration requires.
    var wished: DesiredState? { wish }

    /// Names that have no certificate yet; nil where none are wanted.
    var pendingNames: [String]? {
        wish.flatMap { wish in wish.names.isEmpty ? nil : wish.names.filter { published?.certificates[$0] == nil } }
    }

    /// Names whose last order failed.
    var failingNames: [String] {
        wish.map { wish in
            wish.names.filter { courses[CertificateJob(authority: wish.authority, name: $0)]?.error != nil }
        } ?? []
    }

    /// The status of every configured name, in configuration order.
    var statuses: [CertificateStatus] {
        guard let wish else { return [] }
        let accountJob = CertificateJob(authority: wish.authority, name: "")
        let account = courses[accountJob]
        return wish.names.map { name in
            let job = CertificateJob(authority: wish.authority, name: name)
            let (course, certificate) = (courses[job] ?? ACMEOrderState(), published?.certificates[name])
            let due = dueAt(job) ?? dueAt(accountJob)
            return CertificateStatus(
                name: name,
                issuer: certificate?.issuer,
                notAfter: certificate?.notAfter,
                nextAt: due.map { max($0, wall) },
                orderedBy: course.owner,
                failures: max(course.failures, accounts[wish.authority] == nil ? account?.failures ?? 0 : 0),
                error: course.error ?? (accounts[wish.authority] == nil ? account?.error : nil),
                proof: (challenges(for: job).first ?? .http).rawValue
            )
        }
    }
}
