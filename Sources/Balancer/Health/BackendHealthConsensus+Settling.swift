/// Derives from the members' health reports whether the backend is up, whether this node must check it, and when its
/// slow start began.
extension BackendHealthConsensus {
    /// Recomputes the backend's health state, the need for local checks and the start time of slow start.
    mutating func recomputeHealthState(now: Duration) -> Change {
        let before = storedReports.count
        storedReports.removeAll { now - $0.checkedAt >= timing.reportTTL }
        // Reselect the members that check the backend: one that was excluded for a wrong health report is eligible
        // again once that report expires.
        if storedReports.count < before { chooseHealthCheckingMembers() }
        let reports = self.peerReports
        let verdict = updateState(Self.reportsThatDecideState(among: reports), now: now)
        if state == .up { updateUpSince(reports) } else { upSince = nil }
        updateSelfDrain(reports, now: now)
        return Change(transition: verdict, checkAction: updateLocalHealthCheckDecision(now: now))
    }

    private mutating func updateState(_ votes: [StoredReport], now: Duration) -> HealthCheckHistory.Transition {
        // Peers may still be reporting on the previous process.
        guard !isRechecking else { return .unchanged }
        let next = HealthConsensusRule.nextState(
            from: state,
            localResult: localCheckResult,
            hasServedRequests: lastRequestSuccessAt.map { now - $0 < timing.requestSuccessGracePeriod } ?? false,
            peerResults: votes.lazy.map(\.result),
            checkerCount: checkerCount(with: votes)
        )
        guard next != state else { return .unchanged }
        state = next
        lastTransitionToUpAt = next == .up ? now : nil
        return next == .up ? .becameUp : .becameDown
    }

    // MARK: Local checks

    /// Decides whether this node has to check the backend itself.
    mutating func updateLocalHealthCheckDecision(now: Duration) -> CheckAction {
        let reports = self.peerReports
        noPeerReportsSince = reports.contains(where: mayRelyOnHealthChecks) ? nil : noPeerReportsSince ?? now
        let relevant = state == .down ? reports : Self.reportsThatDecideState(among: reports)
        let needsImmediateCheck =
            hasRequestFailedSinceLastCheck
            || HealthConsensusRule.needsImmediateCheck(state, peers: relevant.lazy.map(\.result))
        defer { didRequestImmediateHealthCheck = needsImmediateCheck }
        let wasChecking = isCheckingLocally
        isCheckingLocally = needsImmediateCheck || isLocalCheckDue(now: now)
        // A recheck is not urgent if the latest local health check already agrees with the peers' reports.
        let isConfirmed = localCheckResult.map { $0.lastCheckPassed != (state == .up) } ?? false
        if needsImmediateCheck, !didRequestImmediateHealthCheck, !isConfirmed { return .checkNow }
        guard isCheckingLocally != wasChecking else { return isDownOnlyByPeerReports ? .checkSoon : .unchanged }
        if !isCheckingLocally { storedReports.removeAll { $0.member == nodeName } }
        return isCheckingLocally ? .startChecking : .stopChecking
    }

    /// Whether this node may skip its own health checks of the backend and rely on the member that sent this report.
    ///
    /// That member must be assigned to check the backend, or precede this node in the list of candidates. The order
    /// keeps unassigned members from all relying on each other, with none checking.
    private func mayRelyOnHealthChecks(bySenderOf report: StoredReport) -> Bool {
        if report.isFromAssignedChecker { return true }
        func rank(_ member: String) -> Int {
            membersEligibleToHealthCheck.firstIndex(of: member) ?? membersEligibleToHealthCheck.count
        }
        return (rank(report.member), report.member) < (rank(nodeName), nodeName)
    }

    /// Whether this node must health-check the backend regardless of what its peers report.
    private func isLocalCheckDue(now: Duration) -> Bool {
        // Run the health check if this node is among the first candidates for the backend, even if it would itself
        // choose other members. Peers rely on the first candidates' results.
        if healthCheckingMemberNames.contains(nodeName)
            || membersEligibleToHealthCheck.prefix(HealthCheckerAssignment.checkersPerBackend).contains(nodeName)
        {
            return true
        }
        guard let lastCheckAt, !alwaysChecks, !isSelfDrainDisputed else { return true }
        if state == .down,
            isPoolDown || remainingExtraHealthChecks > 0 || now - lastCheckAt >= timing.downRecheckInterval
        {
            return true
        }
        if let localCheckResult, !localCheckResult.lastCheckMatchesState || localCheckResult.isUp != (state == .up) {
            return true
        }
        return noPeerReportsSince.map { isCheckingLocally || now - $0 >= timing.peerReportTimeout } ?? false
    }

    // MARK: Slow start origin

    private mutating func updateUpSince(_ reports: [StoredReport]) {
        adoptBackendUpSince(fromPeerReports: reports)
        let own = storedReports.filter { $0.member == self.nodeName }
        let votes = Self.reportsThatDecideState(among: own.isEmpty ? reports : reports + own).keeping {
            !didPeerSeeBackendUpMuchLater($0)
        }
        if votes.contains(where: \.result.isUp) {
            upSince = Self.uptimeStartByMajority(of: votes)
        } else if let own = own.first {
            upSince = own.upSince
        }
    }

    /// Whether a member saw the backend come up long after this node did, which means that the member's own
    /// connectivity recovered rather than the backend.
    private func didPeerSeeBackendUpMuchLater(_ report: StoredReport) -> Bool {
        guard let start = report.upSince, let lastTransitionToUpAt else { return false }
        return start > lastTransitionToUpAt + timing.reportTTL
    }

    /// Copies from peers the time at which the backend came up, if that was before this node's first health check.
    ///
    /// Slow start runs from the time that most members report. Nodes that join or restart during slow start would
    /// otherwise report none, and could end it early.
    private mutating func adoptBackendUpSince(fromPeerReports reports: [StoredReport]) {
        guard let index = indexOfReport(fromMember: nodeName), storedReports[index].result.isUp,
            storedReports[index].upSince == nil,
            let found = storedReports[index].firstSeenUpAt,
            let start = Self.uptimeStartByMajority(of: Self.reportsThatDecideState(among: reports)),
            start <= found
        else { return }
        storedReports[index].upSince = start
    }

    /// Returns the time since which a majority of the reporting members have considered the backend up.
    ///
    /// The result is nil if most of them never saw it come up.
    private static func uptimeStartByMajority(of votes: [StoredReport]) -> Duration? {
        let up = votes.keeping { $0.result.isUp }
        let starts = up.compactMap(\.upSince).sorted()
        // Find the time at which a majority of members had seen the backend come up. Without a majority, use the latest
        // time at which any member did.
        let position = min(votes.count / 2, up.count - 1) - (up.count - starts.count)
        return starts.indices.contains(position) ? starts[position] : nil
    }
}
