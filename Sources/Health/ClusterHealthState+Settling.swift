/// Derives the state, the need for local checks and the slow start origin from the health reports.
extension ClusterHealthState {
    /// Re-evaluates all derived state.
    mutating func evaluate(now: Duration) -> Change {
        let before = records.count
        records.removeAll { now - $0.checkedAt >= timing.reportTTL }
        // A member whose contradicted health report has expired can be a checker again.
        if records.count < before { chooseCheckers() }
        let reports = self.peerReports
        let verdict = updateState(Self.votingRecords(reports), now: now)
        if state == .up { updateUpSince(reports) } else { upSince = nil }
        return Change(transition: verdict, checkAction: updateLocalChecks(now: now))
    }

    private mutating func updateState(_ votes: [Record], now: Duration) -> CheckHistory.Transition {
        let next = HealthConsensusRule.state(
            before: state,
            local: localResult,
            hasServed: lastRequestSuccessAt.map { now - $0 < timing.successGracePeriod } ?? false,
            peers: votes.lazy.map(\.result),
            checkerCount: votes.count + (checkers.contains(nodeName) ? 1 : 0)
        )
        guard next != state else { return .unchanged }
        state = next
        cameUpAt = next == .up ? now : nil
        return next == .up ? .becameUp : .becameDown
    }

    // MARK: Local checks

    /// Decides whether this node has to check the backend itself.
    mutating func updateLocalChecks(now: Duration) -> CheckAction {
        let reports = self.peerReports
        noPeerReportsSince = reports.contains(where: mayRelyOn) ? nil : noPeerReportsSince ?? now
        let relevant = state == .down ? reports : Self.votingRecords(reports)
        let isInDoubt =
            hasRequestFailures || HealthConsensusRule.needsImmediateCheck(state, peers: relevant.lazy.map(\.result))
        defer { neededImmediateCheck = isInDoubt }
        let wasChecking = isCheckingLocally
        isCheckingLocally = isInDoubt || isLocalCheckDue(now: now)
        // A recheck is not urgent if the latest local health check already agrees with the peers' reports.
        let isConfirmed = localResult.map { $0.lastCheckPassed != (state == .up) } ?? false
        if isInDoubt, !neededImmediateCheck, !isConfirmed { return .checkNow }
        guard isCheckingLocally != wasChecking else { return isDownOnlyByPeers ? .checkSoon : .unchanged }
        if !isCheckingLocally { records.removeAll { $0.member == nodeName } }
        return isCheckingLocally ? .startChecking : .stopChecking
    }

    /// Whether this node can rely on a member's checks: the member is a checker or ranks ahead of this node.
    ///
    /// If no checker has a report, the highest-ranked member with one keeps checking. Otherwise all members would rely
    /// on each other and none would check.
    private func mayRelyOn(_ record: Record) -> Bool {
        if record.isChecker { return true }
        func rank(_ member: String) -> Int { checkerCandidates.firstIndex(of: member) ?? checkerCandidates.count }
        return (rank(record.member), record.member) < (rank(nodeName), nodeName)
    }

    /// Whether this node must check the backend even though the peers' reports do not call for it.
    private func isLocalCheckDue(now: Duration) -> Bool {
        // Peers on other releases rely on the top-ranked members for health checks, even on those that this node
        // considers faulty.
        if checkers.contains(nodeName) || checkerCandidates.prefix(CheckerAssignment.checkerCount).contains(nodeName) {
            return true
        }
        guard let lastCheckAt else { return true }
        if state == .down, isPoolDown || pendingCheckCount > 0 || now - lastCheckAt >= timing.downRecheckInterval {
            return true
        }
        if let localResult, !localResult.lastCheckMatchesState || localResult.isUp != (state == .up) { return true }
        return noPeerReportsSince.map { isCheckingLocally || now - $0 >= timing.reportTimeout } ?? false
    }

    // MARK: Slow start origin

    private mutating func updateUpSince(_ reports: [Record]) {
        adoptUpSince(reports)
        let own = records.filter { $0.member == self.nodeName }
        let votes = Self.votingRecords(reports + own).filter { !isLateRecovery($0) }
        if votes.contains(where: \.result.isUp) {
            upSince = Self.majorityUpSince(votes)
        } else if let own = own.first {
            upSince = own.upSince
        }
    }

    /// Whether a member saw the backend come up long after this node did, meaning that only that member had lost
    /// connectivity.
    private func isLateRecovery(_ record: Record) -> Bool {
        guard let start = record.upSince, let cameUpAt else { return false }
        return start > cameUpAt + timing.reportTTL
    }

    /// Adopts the peers' `upSince` if this node found the backend up before their reports arrived.
    ///
    /// Otherwise nodes that join or restart during a slow start would become the majority and treat the backend as
    /// warm. If peers saw it come up after this node found it up, the local report counts as a separate vote.
    private mutating func adoptUpSince(_ reports: [Record]) {
        guard let index = index(of: nodeName), records[index].result.isUp, records[index].upSince == nil,
            let found = records[index].firstSeenUpAt, let start = Self.majorityUpSince(Self.votingRecords(reports)),
            start <= found
        else { return }
        records[index].upSince = start
    }

    /// The time from which a majority of the votes considered the backend up.
    ///
    /// Members that did not see it come up sort first, so the result is nil if they are the majority.
    private static func majorityUpSince(_ votes: [Record]) -> Duration? {
        let up = votes.filter(\.result.isUp)
        let starts = up.compactMap(\.upSince).sorted()
        // Without a majority for up, use the latest start among the up votes.
        let position = min(votes.count / 2, up.count - 1) - (up.count - starts.count)
        return starts.indices.contains(position) ? starts[position] : nil
    }
}
