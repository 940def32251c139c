/// Finds out which jobs are due, and which member does them.
extension CertificateMachine {
    /// Whether a job is due.
    ///
    /// A job that has begun may turn out not to be, once the authority's answer has corrected the clock.
    func isDue(_ job: CertificateJob) -> Bool { dueAt(job).map { $0 <= wall } ?? false }

    /// When a job is due, in seconds since 1970; nil when it is not needed, or needs the account first.
    func dueAt(_ job: CertificateJob) -> Int? {
        guard let wish, wish.authority == job.authority else { return nil }
        let course = courses[job] ?? Course()
        if job.isAccount { return accounts[job.authority] == nil && !wish.names.isEmpty ? pauseEnd(course) : nil }
        guard accounts[job.authority] != nil else { return nil }
        var due = 0
        if let renewal = renewals[job], course.isRequested != true { due = course.renewAt ?? renewal }
        return max(due, pauseEnd(course))
    }

    /// Until when failures keep this node from another attempt, in seconds since 1970: only while it has settings that failed.
    private func pauseEnd(_ course: Course) -> Int {
        isUntried(course) ? 0 : course.retryAt ?? 0
    }

    /// Whether attempts have failed with other settings only than this node has.
    private func isUntried(_ course: Course) -> Bool {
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

    /// Checks all jobs, and begins those whose turn is this node's.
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
                // At least once an hour, since the clock may be set.
                wake(at: now + min(.seconds(due - wall), .seconds(3_600)))
            }
            if !name.isEmpty { inquire(job) }
        }
    }

    /// Has the authority told the configuration's email address, once after each change of it.
    ///
    /// Not whenever the two differ: members with different configurations would correct one another for ever.
    private mutating func tellEmail(_ wish: Wish) {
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
        let course = courses[job] ?? Course()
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

    /// Whether a certificate that is proved at the same DNS record is being ordered, by this member or another.
    ///
    /// Programs that set the record may replace what is there, and authorities may remember it for a while.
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

    /// The other jobs that are proved at one of the job's DNS records.
    private mutating func siblings(of job: CertificateJob, _ wish: Wish) -> [CertificateJob] {
        if sharers == nil {
            var all: [String: [CertificateJob]] = [:]
            for other in wish.names.map({ CertificateJob(authority: wish.authority, name: $0) }) {
                for place in other.places { all[place, default: []].append(other) }
            }
            sharers = all
        }
        return job.places.flatMap { sharers?[$0] ?? [] }.filter { $0 != job }
    }

    /// Two members have claimed certificates that are proved at one DNS record: the last one by name goes first.
    ///
    /// It gives way too when the other one does not, since that order has begun then.
    private mutating func giveWay(_ job: CertificateJob, claimedAt: Duration) {
        let end = claimedAt + Self.objecting
        let isLast = wish.map { siblings(of: job, $0).allSatisfy { $0 < job } } ?? true
        if isLast, now < end { return wake(at: end) }
        forgetTurn(job)
    }

    /// How many living members come before this one in the order for the job.
    private mutating func rank(for job: CertificateJob) -> Int {
        if let rank = ranks[job] { return rank }
        let mine = (Spread.number("\(own) \(job.name)"), own)
        let rank = others.count { (Spread.number("\($0) \(job.name)"), $0) < mine }
        ranks[job] = rank
        return rank
    }

    /// Begins a claimed job once no other member can have a claim of its own.
    private mutating func beginWhenSettled(_ job: CertificateJob, claimedAt: Duration) {
        let isAlone = others.isEmpty
        let end = isAlone ? joinedAt + Self.settling : claimedAt + Self.objecting
        guard !isShared || !isAlone && isKnown(job) || now >= end else { return wake(at: end) }
        claims[job] = nil
        underWay[job] = wish?.settings ?? ""
        let (course, account, before) = (courses[job] ?? Course(), accounts[job.authority], certificates[job])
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

    /// The ways to prove a name, in their order: the one by which it was proved last goes first.
    ///
    /// After a failure each attempt has one way, in turn, since authorities limit refused proofs; the first attempt after a request
    /// or a correction has both again.
    func challenges(for job: CertificateJob) -> [OrderMachine.Challenge] {
        let last = certificates[job]?.proof
        let possible = wish?.challenges ?? []
        let sorted = possible.filter { $0.rawValue == last } + possible.filter { $0.rawValue != last }
        guard let course = courses[job], course.failures > 0, course.retryAt != nil, !isUntried(course) else {
            return sorted
        }
        return [course.failures.isMultiple(of: 2) ? sorted.last : sorted.first].compactMap(\.self)
    }

    /// Has the authority asked when to renew, if this node is the first in the order for the job.
    private mutating func inquire(_ job: CertificateJob) {
        guard renewals[job] != nil else { return }
        // Within the first minute, and later at the intervals that the authority names.
        let due = askAt[job] ?? joinedAt + .seconds(10 + Int64(Spread.number(job.name) % 50))
        askAt[job] = due
        guard now >= due else { return wake(at: due) }
        // The answer replaces this time. Without one it is this node's turn after an hour, if the member that asks is gone by
        // then.
        askAt[job] = now + .seconds(3_600)
        wake(at: now + .seconds(3_600))
        if rank(for: job) == 0, let certificate = certificates[job] { effects.append(.ask(job, certificate)) }
    }
}

/// The state of a name's certificate, for operators.
package struct CertificateStatus: Sendable, Equatable {
    package var name: String
    /// Who issued the certificate in use; nil without one.
    package var issuer: String?
    /// Until when it is valid, in seconds since 1970.
    package var notAfter: Int?
    /// When the next order is due, which is never in the past.
    package var nextAt: Int?
    package var orderedBy: String?
    /// Attempts that failed since the last certificate.
    package var failures: Int
    /// Why the last attempt failed.
    package var error: String?
    /// The way in which the name is proved, as ACME calls it.
    package var proof: String
}

extension CertificateMachine {
    /// What the configuration asks for.
    var wished: Wish? { wish }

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

    /// All names that the configuration wants, in its order.
    var statuses: [CertificateStatus] {
        guard let wish else { return [] }
        let accountJob = CertificateJob(authority: wish.authority, name: "")
        let account = courses[accountJob]
        return wish.names.map { name in
            let job = CertificateJob(authority: wish.authority, name: name)
            let (course, certificate) = (courses[job] ?? Course(), published?.certificates[name])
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
