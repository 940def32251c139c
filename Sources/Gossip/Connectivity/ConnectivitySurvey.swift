/// Starts a connectivity check on every member and polls until all have finished.
struct ConnectivitySurvey: Sendable {
    struct Member: Sendable {
        let peer: ConnectivityPeer
        /// The member's response status, or nil while undecided.
        var status: ConnectivitySurveyResult.ResponseStatus?
        /// The member's results so far, keyed by name hash.
        var results: [UInt64: ConnectivityResult] = [:]
        /// Whether a response is awaited.
        var isPollInFlight = false
        /// The number of requests without a response.
        var failureCount = 0
        var nextPollAt: Duration
    }

    private static let maxConcurrentPolls = 4
    /// The delay after the first request, about the duration of a successful check.
    private static let firstPollDelay = Duration.milliseconds(1_500)
    /// The interval between later polls.
    private static let pollInterval = Duration.milliseconds(500)
    /// The number of failed requests after which a member is no longer polled.
    private static let maxFailures = 2
    /// The interval at which the survey looks for members that are due to be polled.
    private static let stepInterval = Duration.milliseconds(50)
    /// The overall timeout, after which unfinished checks are abandoned.
    private static let timeout = Duration.seconds(15)

    let request: ConnectivityRequest
    private(set) var members: [Member]
    private let deadline: Duration
    /// When the survey next polls members for their results.
    private(set) var nextStepAt: Duration

    /// Starts a survey of `members` with the given ID.
    init(_ survey: UInt64, of members: [ConnectivityPeer], now: Duration) {
        self.members = members.map {
            Member(peer: $0, status: $0.supportsSurveys ? nil : .unsupported, nextPollAt: now)
        }
        request = ConnectivityRequest(survey: survey, names: members.map(\.nameHash))
        deadline = now + Self.timeout
        nextStepAt = now
    }

    /// The index of the next member to poll, or nil if none is due or the concurrency limit is reached.
    func nextMemberToPoll(now: Duration) -> Int? {
        guard members.count(where: \.isPollInFlight) < Self.maxConcurrentPolls else { return nil }
        return members.firstIndex { $0.status == nil && !$0.isPollInFlight && $0.nextPollAt <= now }
    }

    mutating func markPending(_ index: Int) { members[index].isPollInFlight = true }

    /// Records the response of the member with this name hash.
    ///
    /// Nil means that the request failed.
    mutating func receive(_ response: ConnectivityResponse?, of name: UInt64, now: Duration) {
        guard let index = members.firstIndex(where: { $0.peer.nameHash == name && $0.isPollInFlight }) else { return }
        members[index].isPollInFlight = false
        members[index].nextPollAt = now + (members[index].results.isEmpty ? Self.firstPollDelay : Self.pollInterval)
        if let response {
            for entry in response.entries { members[index].results[entry.name] = entry.result }
            if response.isFinished { members[index].status = .responded }
        } else {
            members[index].failureCount += 1
            // A member that counts as dead is not asked again.
            let shouldStopPolling = members[index].failureCount >= Self.maxFailures || !members[index].peer.isLive
            if shouldStopPolling { members[index].status = .unreachable }
        }
    }

    /// Schedules the next step.
    ///
    /// - Returns: The results once the survey is over; nil before.
    mutating func endStep(now: Duration) -> ConnectivitySurveyResult? {
        nextStepAt = now + Self.stepInterval
        return now >= deadline || members.allSatisfy { $0.status != nil } ? result : nil
    }

    private var result: ConnectivitySurveyResult {
        var (passing, failedPaths) = (0, [ConnectivitySurveyResult.Path]())
        let sorted = members.sorted { $0.peer.name < $1.peer.name }
        for from in sorted where from.status == .responded || !from.results.isEmpty {
            for to in sorted where to.peer.name != from.peer.name {
                let result = from.results[to.peer.nameHash] ?? ConnectivityResult()
                if result == ConnectivityResult(udp: true, tcp: true) {
                    passing += 1
                } else {
                    failedPaths.append(.init(from: from.peer.name, to: to.peer.name, udp: result.udp, tcp: result.tcp))
                }
            }
        }
        let surveyed = sorted.map { member in
            ConnectivitySurveyResult.Member(
                name: member.peer.name,
                address: member.peer.address,
                isLive: member.peer.isLive,
                status: member.status ?? (member.results.isEmpty ? .unreachable : .responded)
            )
        }
        return ConnectivitySurveyResult(members: surveyed, workingPathCount: passing, failedPaths: failedPaths)
    }
}
