import DequeModule
import HeapModule
import SharedTables

/// The state of an on-demand name, as reports count it.
package enum DomainPhase: String, Sendable, CaseIterable {
    case valid
    /// The first order has not ended.
    case pending
    /// No order has succeeded yet.
    case failed
    /// The certificate is valid, but its renewal has failed.
    case retrying
    /// The name is not denied, and has less than a tenth of the lifetime left or has recently expired.
    case overdue
    /// The certificate is valid, but the permission URL has denied its renewal.
    case denied
    case expired
}

/// Reviews each name when it changes or becomes due, and schedules its renewal and its polls.
extension DomainStateMachine {
    struct Schedule: Sendable {
        var phase: DomainPhase
        var reviewAt: Int?
        /// The expiry of the certificate that the polls concern.
        var notAfter: Int?
        var pollAt: Int = 0
        var pollErrorCount: Int = 0
        var isPollPending: Bool = false
    }

    private static let maxReviewsPerStep: Int = 200
    private static let pollSeconds: Int = Int(ACMERenewalInfo.defaultPollInterval.components.seconds)

    /// Makes all names be reviewed again.
    mutating func forgetSchedules() {
        (cursor, schedules, reviewQueue, dueNames, counts, pollQueue) = (SharedTableCursor(), [:], [], [], [:], [])
    }

    mutating func reviewChangedAndDueNames() {
        let page: SharedTablePage = table.shared.page(after: cursor)
        (cursor, hasUnreadChanges) = (page.cursor, page.hasMore)
        for name in Set(page.records.compactMap(DomainTable.name)).sorted() { review(name) }
        for _ in 0..<Self.maxReviewsPerStep {
            guard let entry = reviewQueue.min, entry.time <= time else { break }
            reviewQueue.removeMin()
            guard schedules[entry.name]?.reviewAt == entry.time else { continue }
            schedules[entry.name]?.reviewAt = nil
            review(entry.name)
        }
    }

    mutating func reviewDueNames() { for name in dueNames { scheduleReview(of: name, at: time) } }

    /// Reviews a name at this time or earlier.
    mutating func scheduleReview(of name: String, at time: Int) {
        guard let schedule = schedules[name], time < schedule.reviewAt ?? .max else { return }
        schedules[name]?.reviewAt = time
        reviewQueue.insert(Entry(time: time, name: name))
    }

    private mutating func review(_ name: String) {
        var record: DomainRecord = table.record(of: name, at: time)
        // A claim without a job is left from before a restart.
        if jobs[name] == nil, isReady { releaseClaim(&record) }
        finishVisitIfSettled(record)
        dueNames.remove(name)
        if let schedule = schedules[name] { counts[schedule.phase, default: 0] -= 1 }
        guard let retainedUntil = record.retainedUntil else { return schedules[name] = nil }
        let phase: DomainPhase = phase(of: record)
        schedules[name, default: Schedule(phase: phase)].phase = phase
        counts[phase, default: 0] += 1
        guard let certificate = record.validCertificate(at: time), let due = renewalTime(of: record) else {
            if phase == .overdue { scheduleReview(of: name, at: endOfOverdue(record)) }
            // The table deletes the name, and a later review notices that.
            return scheduleReview(of: name, at: min(max(retainedUntil, time) + 60, time + Self.pollSeconds))
        }
        var times: [Int] = [
            due, certificate.latestRenewalTime + 1, certificate.notAfter, schedulePoll(of: certificate),
        ]
        if due <= time, let turn = turn(toRenew: record) {
            dueNames.insert(name)
            if turn <= time { queueRenewal(of: record, dueAt: due) } else { times.append(turn) }
        }
        scheduleReview(of: name, at: times.filter { $0 > time }.min() ?? certificate.notAfter)
    }

    func phase(of record: DomainRecord) -> DomainPhase {
        let hasFailed: Bool = record.state.order.error != nil
        guard let certificate = record.certificate else { return hasFailed ? .failed : .pending }
        if certificate.notAfter <= time {
            return record.state.deniedUntil == nil && time < endOfOverdue(record) ? .overdue : .expired
        }
        if record.state.deniedUntil != nil { return .denied }
        return time > certificate.latestRenewalTime ? .overdue : hasFailed ? .retrying : .valid
    }

    /// When an expired name stops being a problem: a day after its expiry or its last order, whichever is later.
    ///
    /// Only visits cause orders after the expiry, so the problem lasts while clients come, and ends if they have left.
    private func endOfOverdue(_ record: DomainRecord) -> Int {
        max(record.certificate?.notAfter ?? 0, plausible(record.state.claimedAt)) + 86_400
    }

    /// When the top-ranked member renews a certificate, or nil if there is no valid one.
    func renewalTime(of record: DomainRecord) -> Int? {
        guard let certificate = record.validCertificate(at: time) else { return nil }
        let order: ACMEOrderState = record.state.order
        let due: Int =
            order.isRenewalRequested == true
            ? 0 : certificate.clampedRenewalTime(order.renewAt ?? certificate.defaultRenewalTime)
        return max(due, plausible(order.retryAt), plausible(record.state.deniedUntil))
    }

    /// When this node renews a certificate unless another member has done so, or nil if there is no valid one.
    func turn(toRenew record: DomainRecord) -> Int? {
        guard let due = renewalTime(of: record), let certificate = record.certificate else { return nil }
        let rank: Int = rank(for: record.name, failures: record.state.order.failures)
        let turn: Int = rank == 0 ? due : max(due, certificate.latestRenewalTime) + rank * Self.stallSeconds
        return max(turn, endOfOtherClaim(record))
    }

    private func rank(for name: String, failures: Int) -> Int {
        let others: [String] = otherMembers.filter { !idleMembers.contains($0) }
        let rank: Int = OwnerRanking.rank(of: localName, among: others, for: name)
        return OwnerRanking.rotate(rank, count: others.count + 1, failures: failures)
    }

    // MARK: Renewal information

    /// Queues a poll if it is due and this node ranks first, and returns the time of the next one.
    private mutating func schedulePoll(of certificate: IssuedCertificate) -> Int {
        let name: String = certificate.name
        guard var schedule = schedules[name] else { return time }
        if schedule.notAfter != certificate.notAfter {
            // After a start, the polls are spread out.
            let isNew: Bool = time - (certificate.obtainedAt ?? 0) < 60
            schedule.pollAt = isNew ? time : time + (10 + 2 * schedules.count) % Self.pollSeconds
            (schedule.notAfter, schedule.pollErrorCount) = (certificate.notAfter, 0)
        }
        if schedule.pollAt <= time {
            schedule.pollAt = time + Self.pollSeconds
            if !schedule.isPollPending, rank(for: name, failures: 0) == 0 {
                schedule.isPollPending = true
                pollQueue.append(name)
            }
        }
        schedules[name] = schedule
        return schedule.pollAt
    }

    mutating func startPoll(_ name: String) {
        schedules[name]?.isPollPending = false
        guard let baseURL = directory?.renewalInfo,
            let certificate = table.record(of: name, at: time).validCertificate(at: time)
        else { return }
        runningRenewalCount += 1
        effects.append(.fetchRenewalInfo(certificate, baseURL: baseURL))
    }

    mutating func apply(_ info: ACMERenewalInfo, of name: String, certificateID: String) {
        runningRenewalCount -= 1
        var record: DomainRecord = table.record(of: name, at: time)
        guard let certificate = record.certificate, certificate.identifier == certificateID,
            var schedule = schedules[name]
        else { return }
        schedule.pollAt = time + Int(info.pollDelay(afterRetries: schedule.pollErrorCount).components.seconds)
        schedule.pollErrorCount = info.isTemporaryError ? schedule.pollErrorCount + 1 : 0
        schedules[name] = schedule
        scheduleReview(of: name, at: schedule.pollAt)
        // A write could undo an owner's update.
        guard let window = info.window, endOfOtherClaim(record) <= time else { return }
        let renewAt: Int = certificate.renewalTime(in: window)
        if let known = record.state.order.renewAt, known == renewAt || max(known, renewAt) <= time { return }
        record.state.order.renewAt = renewAt
        table.writeState(of: record, at: time)
    }

    // MARK: Reports

    /// Returns the status of a name, or nil if nothing is stored about it.
    func status(of name: String) -> (status: CertificateStatus, phase: DomainPhase)? {
        let record: DomainRecord = table.record(of: name, at: time)
        guard let settings, record.retainedUntil != nil else { return nil }
        let order: ACMEOrderState = record.state.order
        let phase: DomainPhase = phase(of: record)
        let rejection: String? = record.validCertificate(at: time) == nil ? rejectedNames[name]?.reason : nil
        let errors: [String] = [order.error, rejection].compactMap(\.self)
        let error: String? = errors.isEmpty ? nil : errors.joined(separator: "; at the last visit, ")
        let status: CertificateStatus = CertificateStatus(
            name: name,
            issuer: record.certificate?.issuer,
            notAfter: record.certificate?.notAfter,
            nextOrderAt: (renewalTime(of: record) ?? order.retryAt).map { max($0, time) },
            orderingMember: order.owner.flatMap { $0 == localName || otherMembers.contains($0) ? $0 : nil },
            failures: order.failures,
            error: error ?? (phase == .valid || phase == .denied ? nil : orderError),
            challengeType: (order.challengeTypes(among: settings.challenges, renewing: record.certificate).first
                ?? .http).rawValue
        )
        return (status, phase)
    }
}
