/// Checks this node's UDP and TCP connectivity to other members.
struct ConnectivityCheck: Sendable {
    /// The network path to one member.
    struct Path: Sendable {
        /// The progress of the TCP probe.
        enum TCPProbeState: Sendable {
            /// The TCP probe has not been sent yet.
            case none
            /// The TCP probe has been sent and awaits a response.
            case open
            /// The TCP probe has succeeded or failed.
            case finished
        }

        let peer: ConnectivityCheckTarget
        var result = ConnectivityResult()
        /// The sequence numbers of the pings sent.
        var pingSequences: [UInt64] = []
        /// When the next ping is due, or when the last one times out.
        var nextPingAt = Duration.zero
        var tcpProbeState = TCPProbeState.none
    }

    /// Pings without a response after which UDP counts as blocked: packet loss alone sometimes causes three in a row.
    private static let maxPings = 4
    /// The interval between pings to one member, and the timeout of the last one.
    private static let pingInterval = Duration.milliseconds(300)
    /// The maximum number of UDP pings sent per ``stepInterval``.
    private static let maxPingsPerTimerTick = 32
    /// The maximum number of concurrent TCP probes.
    private static let maxTCPProbes = 6
    /// The interval at which the check sends the pings and TCP probes that are due.
    private static let stepInterval = Duration.milliseconds(50)
    /// The timeout of the whole connectivity check.
    ///
    /// Members without a result by then stay unknown.
    private static let timeout = Duration.seconds(10)
    /// The maximum number of concurrent connectivity surveys that reuse this node's probe results.
    private static let maxSurveysSharingResults = 16

    /// The IDs of the cluster-wide connectivity surveys that share these probe results.
    private var surveyIDsSharingResults: [UInt64]
    /// The probe state of the network path to each member.
    var paths: [Path]
    private let deadline: Duration
    /// When the check next sends probes, or nil once it has finished.
    private(set) var nextStepAt: Duration?

    /// Starts probing `members` for the survey with the given ID.
    init(for survey: UInt64, of members: [ConnectivityCheckTarget], now: Duration) {
        surveyIDsSharingResults = [survey]
        paths = members.map { Path(peer: $0) }
        deadline = now + Self.timeout
        nextStepAt = now
    }

    /// The reachability results so far, as sent to the member that runs the survey.
    var response: ConnectivityResponse {
        ConnectivityResponse(
            isFinished: nextStepAt == nil,
            entries: paths.map { .init(nameHash: $0.peer.nameHash, result: $0.result) }
        )
    }

    /// Attaches a cluster-wide survey to this node's connectivity check, and returns whether the survey can use its results.
    ///
    /// Surveys that start while the probes are still running share the results instead of probing again.
    mutating func tryShareResults(withSurvey surveyID: UInt64) -> Bool {
        if surveyIDsSharingResults.contains(surveyID) { return true }
        guard nextStepAt != nil else { return false }
        if surveyIDsSharingResults.count < Self.maxSurveysSharingResults { surveyIDsSharingResults.append(surveyID) }
        return true
    }

    /// Marks members unreachable over UDP after too many lost pings, and returns the indices of the paths due for a
    /// ping.
    mutating func takePathIndicesToPing(now: Duration) -> [Int] {
        var due: [Int] = []
        for index in paths.indices where paths[index].result.isUDPReachable == nil && paths[index].nextPingAt <= now {
            if paths[index].pingSequences.count >= Self.maxPings {
                paths[index].result.isUDPReachable = false
            } else if due.count < Self.maxPingsPerTimerTick {
                paths[index].nextPingAt = now + Self.pingInterval
                due.append(index)
            }
        }
        return due
    }

    /// The index of the next path to probe over TCP, or nil if none remains or the concurrency limit is reached.
    var nextTCPProbeIndex: Int? {
        guard paths.count(where: { $0.tcpProbeState == .open }) < Self.maxTCPProbes else { return nil }
        return paths.firstIndex { $0.tcpProbeState == .none }
    }

    /// Schedules the next batch of probes, or ends the connectivity check.
    mutating func scheduleNextStep(now: Duration) {
        let isKnown = paths.allSatisfy { $0.result.isUDPReachable != nil && $0.result.isTCPReachable != nil }
        nextStepAt = isKnown || now >= deadline ? nil : min(now + Self.stepInterval, deadline)
    }

    /// Handles an ack and returns whether it belongs to this check.
    mutating func handleAck(sequence: UInt64, from sender: MemberIdentity) -> Bool {
        let index = paths.firstIndex { $0.peer.name == sender.name && $0.pingSequences.contains(sequence) }
        guard let index else { return false }
        paths[index].result.isUDPReachable = true
        return true
    }

    mutating func finishTCPProbe(peerNameHash: UInt64, succeeded: Bool) {
        guard let index = paths.firstIndex(where: { $0.peer.nameHash == peerNameHash && $0.tcpProbeState == .open })
        else {
            return
        }
        paths[index].tcpProbeState = .finished
        paths[index].result.isTCPReachable = succeeded
    }
}
