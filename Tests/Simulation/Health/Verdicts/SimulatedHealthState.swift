import Health

/// A simulated node's health state for one backend, under this release's rule or the previous one's.
protocol SimulatedHealthState {
    /// The number of checker candidates that a node needs per backend.
    static var candidateCount: Int { get }

    var state: HealthCheckHistory.State { get }
    var isCheckingLocally: Bool { get }
    var isDownOnlyByPeerReports: Bool { get }
    var nextEvaluationAt: Duration? { get }
    func localObservation(now: Duration) -> BackendHealthConsensus.Observation?

    mutating func setCheckerCandidates(to candidates: [String], excludingFaulty faulty: Set<String>, now: Duration)
        -> BackendHealthConsensus.Change
    mutating func receiveReport(from: String, _: BackendHealthConsensus.Observation, now: Duration)
        -> BackendHealthConsensus.Change
    mutating func recordCheck(_: HealthCheckHistory, now: Duration) -> BackendHealthConsensus.Change
    mutating func recordRequestSuccess(now: Duration)
    mutating func recordFailureThresholdReached(now: Duration) -> BackendHealthConsensus.Change
    mutating func setPoolDown(_: Bool, now: Duration) -> BackendHealthConsensus.Change
    mutating func removeMember(_: String, now: Duration) -> BackendHealthConsensus.Change
    mutating func expireReportsAndReevaluate(now: Duration) -> BackendHealthConsensus.Change
    func report(_ members: inout FaultyMemberDetector)
}

extension BackendHealthConsensus: SimulatedHealthState {
    static var candidateCount: Int { HealthCheckerAssignment.candidatesPerBackend }

    func report(_ members: inout FaultyMemberDetector) { members.countReports(self) }
}
