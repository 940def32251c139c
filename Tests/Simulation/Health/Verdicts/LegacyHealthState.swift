import Health

/// The first release's rule, which coexists with the current one during upgrades: the majority of checkers decides,
/// regardless of local results.
struct LegacyHealthState: SimulatedHealthState {
    static let candidateCount = HealthCheckerAssignment.checkersPerBackend

    private struct Record {
        var member: String
        var isUp: Bool
        var streak: Int
        var checkedAt: Duration
    }

    private(set) var state = HealthCheckHistory.State.unchecked
    private(set) var isCheckingLocally = false
    private let own: String
    private let timing: BackendHealthConsensus.Timing
    private var records: [Record] = []
    private var checkers: [String] = []
    private var silentSince: Duration?

    init(own: String, timing: BackendHealthConsensus.Timing, now: Duration) {
        self.own = own
        self.timing = timing
        silentSince = now
    }

    var nextEvaluationAt: Duration? {
        let stale = records.map { $0.checkedAt + timing.reportTTL }.min()
        let silence = isCheckingLocally ? nil : silentSince.map { $0 + timing.peerReportTimeout }
        return [stale, silence].compactMap { $0 }.min()
    }

    func localObservation(now: Duration) -> BackendHealthConsensus.Observation? {
        records.first { $0.member == own }.map {
            .init(isUp: $0.isUp, consecutiveResults: $0.streak, age: now - $0.checkedAt)
        }
    }

    mutating func setCheckerCandidates(to candidates: [String], excludingFaulty faulty: Set<String>, now: Duration)
        -> BackendHealthConsensus.Change
    {
        self.checkers = candidates
        return settle(now: now)
    }

    mutating func receiveReport(
        from member: String,
        _ observation: BackendHealthConsensus.Observation,
        now: Duration
    ) -> BackendHealthConsensus.Change {
        store(
            Record(
                member: member,
                isUp: observation.isUp,
                streak: observation.consecutiveResults,
                checkedAt: now - observation.age
            )
        )
        return settle(now: now)
    }

    mutating func recordCheck(_ history: HealthCheckHistory, now: Duration) -> BackendHealthConsensus.Change {
        guard isCheckingLocally else { return .none }
        store(
            Record(
                member: own,
                isUp: history.state == .up,
                streak: history.consecutiveResultsMatchingState,
                checkedAt: now
            )
        )
        return settle(now: now)
    }

    mutating func removeMember(_ member: String, now: Duration) -> BackendHealthConsensus.Change {
        records.removeAll { $0.member == member }
        return settle(now: now)
    }

    mutating func expireReportsAndReevaluate(now: Duration) -> BackendHealthConsensus.Change { settle(now: now) }

    private mutating func store(_ record: Record) {
        records.removeAll { $0.member == record.member }
        records.append(record)
    }

    private mutating func settle(now: Duration) -> BackendHealthConsensus.Change {
        records.removeAll { now - $0.checkedAt >= timing.reportTTL }
        silentSince = records.contains { $0.member != own } ? nil : silentSince ?? now
        let wasChecking = isCheckingLocally
        isCheckingLocally = checkers.contains(own) || silentSince.map { now - $0 >= timing.peerReportTimeout } ?? false
        if wasChecking, !isCheckingLocally { records.removeAll { $0.member == own } }
        let before = state
        state = majorityState()
        return .init(
            transition: state == before ? .unchanged : state == .up ? .becameUp : .becameDown,
            checkAction: isCheckingLocally == wasChecking
                ? .unchanged : isCheckingLocally ? .startChecking : .stopChecking
        )
    }

    private func majorityState() -> HealthCheckHistory.State {
        let ownSays = records.first { $0.member == own }?.isUp
        if ownSays == false { return .down }
        let assigned = records.filter { checkers.contains($0.member) }
        let votes = assigned.isEmpty ? records : assigned
        guard !votes.isEmpty else { return state }
        let up = votes.count(where: \.isUp)
        if up * 2 != votes.count { return up * 2 > votes.count ? .up : .down }
        return ownSays == true || state == .unchecked ? .up : state
    }

    // Features that the first release lacked.
    var isDownOnlyByPeerReports: Bool { false }
    mutating func recordRequestSuccess(now: Duration) {}
    mutating func recordFailureThresholdReached(now: Duration) -> BackendHealthConsensus.Change { .none }
    mutating func setPoolDown(_ isPoolDown: Bool, now: Duration) -> BackendHealthConsensus.Change { .none }
    func report(_ members: inout FaultyMemberDetector) {}
}
