extension ClusterHealthState {
    /// Sets the ordered ``CheckerAssignment`` candidates, which may include this node, and the ``FaultyMemberDetector``
    /// exclusions.
    package mutating func setCandidates(
        to candidates: [String],
        without faulty: Set<String> = [],
        now: Duration
    ) -> Change {
        self.checkerCandidates = candidates
        self.faultyMembers = faulty
        chooseCheckers()
        return evaluate(now: now)
    }

    /// Replaces a peer's health report, whose ages must be relative to `now`.
    ///
    /// A report from this node is ignored.
    package mutating func receiveReport(from member: String, _ observation: Observation, now: Duration) -> Change {
        guard member != nodeName else { return .none }
        let earlier = index(of: member).map { records[$0] }
        var record = Record(
            member: member,
            result: .init(isUp: observation.isUp, lastCheckPassed: observation.isUp == (observation.streak > 0)),
            streak: observation.streak,
            checkedAt: now - max(.zero, observation.age),
            upSince: observation.isUp ? observation.upFor.map { now - max(.zero, $0) } : nil
        )
        record.isContradictedLocally =
            earlier?.isContradictedLocally == true && earlier?.result.isUp == observation.isUp
        record.isChecker = checkers.contains(member)
        guard store(record) else { return .none }
        if earlier?.isContradictedLocally == true, !record.isContradictedLocally { chooseCheckers() }
        return evaluate(now: now)
    }

    /// Records a local check, which `history` must include.
    ///
    /// Call it after every check, since it also refreshes the report's age.
    package mutating func recordCheck(_ history: CheckHistory, now: Duration) -> Change {
        guard isCheckingLocally, history.state != .unchecked else { return .none }
        let isUp = history.state == .up
        let finding = HealthConsensusRule.CheckResult(isUp: isUp, lastCheckPassed: history.lastCheckPassed)
        let previous = index(of: nodeName).map { records[$0] }
        let start: Duration? =
            switch (isUp, previous?.result.isUp) {
            case (false, _): nil
            case (true, true): isDownOnlyByPeers && finding.lastCheckPassed ? now : previous?.upSince
            case (true, false): now
            case (true, nil): firstUpSince(now: now)
            }
        let isFound = isUp && start == nil
        let record = Record(
            member: nodeName,
            result: finding,
            streak: history.confirmingResultCount,
            checkedAt: now,
            upSince: start,
            firstSeenUpAt: isFound ? previous?.firstSeenUpAt ?? now : nil,
            isChecker: checkers.contains(nodeName)
        )
        guard store(record) else { return .none }
        lastCheckAt = now
        pendingCheckCount = max(0, pendingCheckCount - 1)
        wasReachedLocally = wasReachedLocally || finding.lastCheckPassed
        hasRequestFailures = false
        markContradictedReports(by: finding)
        return evaluate(now: now)
    }

    /// Records that requests to the backend succeeded.
    ///
    /// Call it before all other events.
    package mutating func recordRequestSuccess(now: Duration) {
        lastRequestSuccessAt = now
    }

    /// Records that consecutive request failures reached the threshold.
    ///
    /// This may trigger a check but never changes the state.
    package mutating func recordRequestFailures(now: Duration) -> Change {
        // No extra check is needed if this node already runs periodic health checks on the backend.
        guard !isCheckingLocally else { return .none }
        hasRequestFailures = true
        return Change(checkAction: updateLocalChecks(now: now))
    }

    /// Sets whether no backend in the pool is up.
    ///
    /// This may change local checking but never the state.
    package mutating func setPoolDown(_ isPoolDown: Bool, now: Duration) -> Change {
        guard isPoolDown != self.isPoolDown else { return .none }
        self.isPoolDown = isPoolDown
        // The pool has recovered, perhaps because the network did, so recheck this backend, which may be reachable
        // again from this node. Check twice, since the first result may come from a check that started before the
        // recovery.
        pendingCheckCount = isPoolDown || state != .down ? 0 : 2
        return Change(checkAction: updateLocalChecks(now: now))
    }

    /// Drops the health report of a member that died, left or restarted.
    package mutating func removeMember(_ member: String, now: Duration) -> Change {
        guard member != nodeName, let index = index(of: member) else { return .none }
        records.remove(at: index)
        chooseCheckers()
        return evaluate(now: now)
    }

    /// Expires stale reports and re-evaluates the state.
    package mutating func tick(now: Duration) -> Change {
        evaluate(now: now)
    }

    /// When the backend came up, if this node's first result finds it up.
    private func firstUpSince(now: Duration) -> Duration? {
        switch state {
        case .up: upSince
        case .down: now
        case .unchecked: isAddedAtRuntime ? now : nil
        }
    }
}
