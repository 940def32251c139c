import Health

/// A simulated node's health state for one backend, under this release's rule or the previous one's.
protocol SimulatedHealthState {
    /// The number of checker candidates that a node needs per backend.
    static var candidateCount: Int { get }

    var state: CheckHistory.State { get }
    var isChecking: Bool { get }
    var isDoubtful: Bool { get }
    var nextEvent: Duration? { get }
    func ownObservation(now: Duration) -> ClusterHealthState.Observation?

    mutating func assigned(to: [String], without: Set<String>, now: Duration) -> ClusterHealthState.Change
    mutating func heard(from: String, _: ClusterHealthState.Observation, now: Duration) -> ClusterHealthState.Change
    mutating func checked(_: CheckHistory, now: Duration) -> ClusterHealthState.Change
    mutating func served(now: Duration)
    mutating func failed(now: Duration) -> ClusterHealthState.Change
    mutating func needed(_: Bool, now: Duration) -> ClusterHealthState.Change
    mutating func gone(_: String, now: Duration) -> ClusterHealthState.Change
    mutating func tick(now: Duration) -> ClusterHealthState.Change
    func tell(_ members: inout FaultyMemberDetector)
}

extension ClusterHealthState: SimulatedHealthState {
    static var candidateCount: Int { CheckerAssignment.candidateCount }

    func tell(_ members: inout FaultyMemberDetector) { members.count(self) }
}
