import Health

/// A simulated node's health state for one backend, under this release's rule or the previous one's.
protocol SimulatedVerdict {
    /// The number of checker candidates that a node needs per backend.
    static var candidateCount: Int { get }

    var state: CheckHistory.State { get }
    var isChecking: Bool { get }
    var isDoubtful: Bool { get }
    var nextEvent: Duration? { get }
    func ownObservation(now: Duration) -> ClusterVerdict.Observation?

    mutating func assigned(to: [String], without: Set<String>, now: Duration) -> ClusterVerdict.Change
    mutating func heard(from: String, _: ClusterVerdict.Observation, now: Duration) -> ClusterVerdict.Change
    mutating func checked(_: CheckHistory, now: Duration) -> ClusterVerdict.Change
    mutating func served(now: Duration)
    mutating func failed(now: Duration) -> ClusterVerdict.Change
    mutating func needed(_: Bool, now: Duration) -> ClusterVerdict.Change
    mutating func gone(_: String, now: Duration) -> ClusterVerdict.Change
    mutating func tick(now: Duration) -> ClusterVerdict.Change
    func tell(_ members: inout FaultyMembers)
}

extension ClusterVerdict: SimulatedVerdict {
    static var candidateCount: Int { CheckerAssignment.candidateCount }

    func tell(_ members: inout FaultyMembers) { members.count(self) }
}
