extension BackendHealthConsensus {
    /// Sets the members that may health-check the backend, in order of preference, and the faulty members to skip.
    ///
    /// The candidates may include this node.
    package mutating func setCheckerCandidates(
        to candidates: [String],
        excludingFaulty faulty: Set<String> = [],
        now: Duration
    ) -> Change {
        self.membersEligibleToHealthCheck = candidates
        self.faultyMembers = faulty
        chooseHealthCheckingMembers()
        return recomputeHealthState(now: now)
    }

    /// Stores a peer's latest health report on the backend, replacing its previous one.
    ///
    /// The durations in `observation` are measured back from `now`. A report from this node is ignored.
    package mutating func receiveReport(from member: String, _ observation: Observation, now: Duration) -> Change {
        guard member != nodeName else { return .none }
        let earlier = indexOfReport(fromMember: member).map { storedReports[$0] }
        var record = StoredReport(
            member: member,
            result: .init(
                isUp: observation.isUp,
                lastCheckPassed: observation.isUp == (observation.consecutiveResults > 0)
            ),
            streak: observation.consecutiveResults,
            checkedAt: now - max(.zero, observation.age),
            upSince: observation.isUp ? observation.upFor.map { now - max(.zero, $0) } : nil
        )
        record.isContradictedLocally =
            earlier?.isContradictedLocally == true && earlier?.result.isUp == observation.isUp
        if observation.isUp { record.drainingSince = observation.drainingFor.map { now - max(.zero, $0) } }
        record.isFromAssignedChecker = healthCheckingMemberNames.contains(member)
        guard storeIfNotFull(record) else { return .none }
        if earlier?.isContradictedLocally == true, !record.isContradictedLocally { chooseHealthCheckingMembers() }
        let isCheckTriggered: Bool = triggerDrainCheck(for: record, replacing: earlier, now: now)
        var change: Change = recomputeHealthState(now: now)
        if isCheckTriggered, isCheckingLocally { change.checkAction = .checkNow }
        return change
    }

    /// Records the result of this node's latest health check, which must already have been added to `history`.
    ///
    /// Call it after every check, even if the result is unchanged, so that this node's health report does not expire.
    package mutating func recordCheck(_ history: HealthCheckHistory, now: Duration) -> Change {
        guard isCheckingLocally, history.state != .unchecked else { return .none }
        let isUp = history.state == .up
        let finding = HealthConsensusRule.CheckResult(isUp: isUp, lastCheckPassed: history.lastCheckPassed)
        let previous = indexOfReport(fromMember: nodeName).map { storedReports[$0] }
        let start: Duration? =
            switch (isUp, previous?.result.isUp) {
            case (false, _): nil
            case (true, true): isDownOnlyByPeerReports && finding.lastCheckPassed ? now : previous?.upSince
            case (true, false): now
            case (true, nil): uptimeStartForFirstPassingCheck(now: now)
            }
        let isFound = isUp && start == nil
        let record = StoredReport(
            member: nodeName,
            result: finding,
            streak: history.consecutiveResultsMatchingState,
            checkedAt: now,
            upSince: start,
            firstSeenUpAt: isFound ? previous?.firstSeenUpAt ?? now : nil,
            isFromAssignedChecker: healthCheckingMemberNames.contains(nodeName)
        )
        guard storeIfNotFull(record) else { return .none }
        recordDrainResult(history, now: now)
        lastCheckAt = now
        isRechecking = false
        remainingExtraHealthChecks = max(0, remainingExtraHealthChecks - 1)
        hasLocalNodeReachedBackend = hasLocalNodeReachedBackend || finding.lastCheckPassed
        hasRequestFailedSinceLastCheck = false
        markContradictedReports(by: finding)
        return recomputeHealthState(now: now)
    }

    /// Discards all results, because another process may now serve at the backend's address.
    ///
    /// The caller must first stop its checker, whose history and running check concern the previous process.
    package mutating func recheck() -> Change {
        let wasDown: Bool = state == .down
        if !isRechecking { drainTracker?.wasDownBeforeRecheck = wasDown }
        (state, upSince, lastCheckAt, storedReports) = (.unchecked, nil, nil, [])
        (isRechecking, isCheckingLocally) = (true, true)
        chooseHealthCheckingMembers()
        return Change(checkAction: .checkNow)
    }

    /// Records that requests to the backend succeeded, which briefly keeps peers' reports from marking it down.
    ///
    /// Call it before delivering other pending events, so that they take the success into account.
    package mutating func recordRequestSuccess(now: Duration) {
        lastRequestSuccessAt = now
    }

    /// Records that consecutive failed requests to the backend reached the failure threshold.
    ///
    /// This may trigger a health check, but does not itself mark the backend down.
    package mutating func recordFailureThresholdReached(now: Duration) -> Change {
        // No extra check is needed if this node already runs periodic health checks on the backend.
        guard !isCheckingLocally else { return .none }
        hasRequestFailedSinceLastCheck = true
        return Change(checkAction: updateLocalHealthCheckDecision(now: now))
    }

    /// Records whether the whole pool is down.
    ///
    /// This may start or stop local health checks, but never marks the backend up or down.
    package mutating func setPoolDown(_ isPoolDown: Bool, now: Duration) -> Change {
        guard isPoolDown != self.isPoolDown else { return .none }
        self.isPoolDown = isPoolDown
        // The pool has recovered, perhaps because the network did, so recheck this backend, which may be reachable
        // again from this node. Check twice, since the first result may come from a check that started before the
        // recovery.
        remainingExtraHealthChecks = isPoolDown || state != .down ? 0 : 2
        return Change(checkAction: updateLocalHealthCheckDecision(now: now))
    }

    /// Drops the health report of a member that died, left or restarted.
    package mutating func removeMember(_ member: String, now: Duration) -> Change {
        guard member != nodeName, let index = indexOfReport(fromMember: member) else { return .none }
        storedReports.remove(at: index)
        chooseHealthCheckingMembers()
        return recomputeHealthState(now: now)
    }

    /// Expires stale health reports and re-evaluates whether the backend is up.
    package mutating func expireReportsAndReevaluate(now: Duration) -> Change {
        recomputeHealthState(now: now)
    }

    /// Returns the time to record as the start of the backend's uptime when this node's first health check passes.
    private func uptimeStartForFirstPassingCheck(now: Duration) -> Duration? {
        switch state {
        case .up: upSince
        case .down: now
        case .unchecked: isAddedAtRuntime || isRechecking ? now : nil
        }
    }
}
