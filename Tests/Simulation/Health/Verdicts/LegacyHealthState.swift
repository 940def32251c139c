import Health

/// The first release's rule, which coexists with the current one during upgrades: the majority of checkers decides,
/// regardless of local results.
struct LegacyHealthState: SimulatedHealthState {
    static let candidateCount = CheckerAssignment.checkerCount

    private struct Record {
        var member: String
        var isUp: Bool
        var streak: Int
        var checkedAt: Duration
    }

    private(set) var state = CheckHistory.State.unchecked
    private(set) var isCheckingLocally = false
    private let own: String
    private let timing: ClusterHealthState.Timing
    private var records: [Record] = []
    private var checkers: [String] = []
    private var silentSince: Duration?

    init(own: String, timing: ClusterHealthState.Timing, now: Duration) {
        self.own = own
        self.timing = timing
        silentSince = now
    }

    var nextEvaluationAt: Duration? {
        let stale = records.map { $0.checkedAt + timing.reportTTL }.min()
        let silence = isCheckingLocally ? nil : silentSince.map { $0 + timing.reportTimeout }
        return [stale, silence].compactMap { $0 }.min()
    }

    func localObservation(now: Duration) -> ClusterHealthState.Observation? {
        records.first { $0.member == own }.map {
            .init(isUp: $0.isUp, streak: $0.streak, age: now - $0.checkedAt)
        }
    }

    mutating func setCandidates(to checkers: [String], without: Set<String>, now: Duration) -> ClusterHealthState.Change
    {
        self.checkers = checkers
        return settle(now: now)
    }

    mutating func receiveReport(
        from member: String,
        _ observation: ClusterHealthState.Observation,
        now: Duration
    ) -> ClusterHealthState.Change {
        store(
            Record(
                member: member,
                isUp: observation.isUp,
                streak: observation.streak,
                checkedAt: now - observation.age
            )
        )
        return settle(now: now)
    }

    mutating func recordCheck(_ history: CheckHistory, now: Duration) -> ClusterHealthState.Change {
        guard isCheckingLocally else { return .none }
        store(Record(member: own, isUp: history.state == .up, streak: history.confirmingResultCount, checkedAt: now))
        return settle(now: now)
    }

    mutating func removeMember(_ member: String, now: Duration) -> ClusterHealthState.Change {
        records.removeAll { $0.member == member }
        return settle(now: now)
    }

    mutating func tick(now: Duration) -> ClusterHealthState.Change { settle(now: now) }

    private mutating func store(_ record: Record) {
        records.removeAll { $0.member == record.member }
        records.append(record)
    }

    private mutating func settle(now: Duration) -> ClusterHealthState.Change {
        records.removeAll { now - $0.checkedAt >= timing.reportTTL }
        silentSince = records.contains { $0.member != own } ? nil : silentSince ?? now
        let wasChecking = isCheckingLocally
        isCheckingLocally = checkers.contains(own) || silentSince.map { now - $0 >= timing.reportTimeout } ?? false
        if wasChecking, !isCheckingLocally { records.removeAll { $0.member == own } }
        let before = state
        state = majorityState()
        return .init(
            transition: state == before ? .unchanged : state == .up ? .becameUp : .becameDown,
            checkAction: isCheckingLocally == wasChecking
                ? .unchanged : isCheckingLocally ? .startChecking : .stopChecking
        )
    }

    private func majorityState() -> CheckHistory.State {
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
    var isDownOnlyByPeers: Bool { false }
    mutating func recordRequestSuccess(now: Duration) {}
    mutating func recordRequestFailures(now: Duration) -> ClusterHealthState.Change { .none }
    mutating func setPoolDown(_ isPoolDown: Bool, now: Duration) -> ClusterHealthState.Change { .none }
    func report(_ members: inout FaultyMemberDetector) {}
}
