import DequeModule

/// Gets permission for a missing certificate, and finds the member that orders it.
extension DomainStateMachine {
    struct Visit: Sendable {
        enum Stage: Sendable, Equatable {
            case queued
            case asking(Question)
            /// Waits for a member's response; the listed members are next.
            case requesting(remaining: [String])
            /// Waits for the order, and repeats the request at this time in case the owner has died.
            case waiting(until: Duration)
        }

        var stage: Stage = .queued
        var deadline: Duration
        /// Whether an operator waits for a member to accept the order.
        var isForced: Bool
    }

    /// How long a denial or a missing result applies to further visits.
    private static let rejectionLifetime: Duration = .seconds(10)
    /// How long reports show it.
    private static let rejectionRetention: Duration = .seconds(3_600)
    private static let requestInterval: Duration = .seconds(5)
    private static let sweepInterval: Duration = .seconds(1)

    mutating func beginVisit(_ name: String, isForced: Bool) {
        expireRejections()
        let deadline: Duration = now + HeldHandshakes.timeout
        if let visit = visits[name] {
            visits[name] = Visit(stage: visit.stage, deadline: deadline, isForced: visit.isForced || isForced)
            // An earlier permission does not count for a forced order.
            switch visit.stage {
            case .requesting, .waiting: if !isForced || visit.isForced { return }
            case .queued, .asking: return
            }
        } else if !isForced {
            let isRejected: Bool = rejectedNames[name].map { now < $0.at + Self.rejectionLifetime } ?? false
            guard visits.count < limits.visits, !isRejected,
                needsFirstOrder(table.record(of: name, at: time))
            else { return effects.append(.release(name)) }
        }
        visits[name] = Visit(deadline: deadline, isForced: isForced)
        if isForced { visitQueue.prepend(name) } else { visitQueue.append(name) }
    }

    mutating func finishVisit(_ name: String, _ result: DomainVisitResult) {
        if visits.removeValue(forKey: name)?.isForced == true { effects.append(.respond(name, result)) }
        effects.append(.release(name))
    }

    /// Drops an unforced visit that has not asked for permission yet.
    mutating func dropQueuedVisit(_ name: String) {
        if let visit = visits[name], visit.stage == .queued, !visit.isForced { visits[name] = nil }
    }

    /// Ends a visit whose name has got a certificate or a backoff.
    mutating func finishVisitIfSettled(_ record: DomainRecord) {
        if visits[record.name]?.isForced == false, !needsFirstOrder(record) { finishVisit(record.name, .done) }
    }

    mutating func adopt(_ certificate: IssuedCertificate) {
        guard certificate.notAfter > time,
            table.record(of: certificate.name, at: time).validCertificate(at: time) == nil
        else { return }
        effects.append(.save(table.write(certificate, at: time)))
    }

    /// Ends the visits that have timed out, and repeats the requests that are due.
    mutating func sweepVisits() {
        guard now >= nextVisitSweepAt else { return }
        nextVisitSweepAt = now + Self.sweepInterval
        expireRejections()
        for (name, visit) in visits.filter({ $0.value.stage != .queued || $0.value.deadline <= now }).sorted(by: {
            $0.key < $1.key
        }) {
            if visit.deadline <= now {
                finishVisit(name, .unavailable("no member accepted the order in time"))
            } else if case .waiting(let time) = visit.stage, time <= now {
                requestOrder(name)
            }
        }
        if visitQueue.count > visits.count { visitQueue.removeAll { [visits] in visits[$0]?.stage != .queued } }
    }

    // MARK: Permission

    mutating func startPermissionRequests() {
        while permissionRequestCount < limits.permissionRequests, let name = visitQueue.popFirst() {
            if visits[name]?.stage == .queued { ask(name, .visit) }
        }
    }

    private mutating func ask(_ name: String, _ question: Question) {
        permissionRequestCount += 1
        visits[name]?.stage = .asking(question)
        effects.append(.ask(name, question))
    }

    mutating func continueVisit(_ name: String, _ question: Question, _ permission: Permission) {
        permissionRequestCount -= 1
        guard visits[name]?.stage == .asking(question) else { return }
        let record: DomainRecord = table.record(of: name, at: time)
        let isRenewal: Bool = record.validCertificate(at: time) != nil
        switch (question, permission) {
        case (.probe, .allowed):
            rejectAllowed(name, "the permission URL also allows a random name; it must deny unknown domains")
        case (.probe, _): requestOrder(name)
        case (_, .denied): reject(name, .denied("the permission URL denies this name"))
        case (_, _) where isRenewal: requestOrder(name)
        case (_, .unknown(let reason)): reject(name, .unavailable("no result from the permission URL: \(reason)"))
        case (_, .allowed):
            if let reason = limitError(for: record) { rejectAllowed(name, reason) } else { ask(name, .probe) }
        }
    }

    /// Returns the limit that a new name would exceed, if any.
    private func limitError(for record: DomainRecord) -> String? {
        guard record.retainedUntil == nil else { return nil }
        if schedules.count >= limits.names { return "the limit of \(limits.names) names is reached" }
        guard counts[.pending, default: 0] + counts[.failed, default: 0] >= limits.namesWithoutCertificate else {
            return nil
        }
        return "the limit of \(limits.namesWithoutCertificate) names without a certificate is reached"
    }

    private mutating func rejectAllowed(_ name: String, _ reason: String) {
        effects.append(.logRejection(name, reason: reason))
        reject(name, .unavailable(reason))
    }

    private mutating func reject(_ name: String, _ result: DomainVisitResult) {
        switch result {
        case .denied(let reason), .unavailable(let reason): rejectedNames[name] = (reason, now)
        case .done: break
        }
        rejectionQueue.append((name, now))
        expireRejections()
        finishVisit(name, result)
    }

    private mutating func expireRejections() {
        while let oldest = rejectionQueue.first,
            oldest.at + Self.rejectionRetention <= now || rejectionQueue.count > limits.rejections
        {
            if rejectedNames[oldest.name]?.at == oldest.at { rejectedNames[oldest.name] = nil }
            rejectionQueue.removeFirst()
        }
    }

    // MARK: Finding the owner

    private mutating func requestOrder(_ name: String) {
        // An application may order ahead just after a denial.
        rejectedNames[name] = nil
        let record: DomainRecord = table.record(of: name, at: time)
        finishVisitIfSettled(record)
        var members: [String] = OwnerRanking.sorted(
            otherMembers + [localName],
            for: name,
            failures: record.state.order.failures
        )
        // The ranks may have changed since an owner accepted the order.
        if let index = members.firstIndex(where: { $0 == record.state.order.owner }) {
            members.insert(members.remove(at: index), at: 0)
        }
        requestOrder(name, from: members)
    }

    private mutating func requestOrder(_ name: String, from members: [String]) {
        guard let visit = visits[name] else { return }
        guard let member = members.first else {
            return rejectAllowed(name, orderError ?? "no member accepted the order")
        }
        var request: DomainOrderRequest = DomainOrderRequest()
        (request.name, request.isForced) = (name, visit.isForced)
        request.certificateID = table.record(of: name, at: time).certificateID
        visits[name]?.stage = .requesting(remaining: Array(members.dropFirst()))
        guard member == localName else { return effects.append(.request(request, member: member)) }
        handleResponse(name, isAccepted: accept(request))
    }

    mutating func handleResponse(_ name: String, isAccepted: Bool) {
        guard let visit = visits[name], case .requesting(let remaining) = visit.stage else { return }
        guard isAccepted else { return requestOrder(name, from: remaining) }
        if visit.isForced { effects.append(.respond(name, .done)) }
        visits[name] = Visit(
            stage: .waiting(until: now + Self.requestInterval),
            deadline: visit.deadline,
            isForced: false
        )
        finishVisitIfSettled(table.record(of: name, at: time))
    }
}
