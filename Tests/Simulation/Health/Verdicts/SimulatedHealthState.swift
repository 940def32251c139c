import Health

/// A simulated node's health state for one backend, under this release's rule or the previous one's.
protocol SimulatedHealthState {
    /// The number of checker candidates that a node needs per backend.
    static var candidateCount: Int { get }

    var state: CheckHistory.State { get }
    var isCheckingLocally: Bool { get }
    var isDownOnlyByPeers: Bool { get }
    var nextEvaluationAt: Duration? { get }
    func localObservation(now: Duration) -> ClusterHealthState.Observation?

    mutating func setCandidates(to: [String], without: Set<String>, now: Duration) -> ClusterHealthState.Change
    mutating func receiveReport(from: String, _: ClusterHealthState.Observation, now: Duration)
        -> ClusterHealthState.Change
    mutating func recordCheck(_: CheckHistory, now: Duration) -> ClusterHealthState.Change
    mutating func recordRequestSuccess(now: Duration)
    mutating func recordRequestFailures(now: Duration) -> ClusterHealthState.Change
    mutating func setPoolDown(_: Bool, now: Duration) -> ClusterHealthState.Change
    mutating func removeMember(_: String, now: Duration) -> ClusterHealthState.Change
    mutating func tick(now: Duration) -> ClusterHealthState.Change
    func report(_ members: inout FaultyMemberDetector)
}

extension ClusterHealthState: SimulatedHealthState {
    static var candidateCount: Int { CheckerAssignment.candidateCount }

    func report(_ members: inout FaultyMemberDetector) { members.countReports(self) }
}
