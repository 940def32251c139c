/// Starts a connectivity check on every member and polls until all have finished.
struct ClusterWideConnectivitySurvey: Sendable {
    struct Member: Sendable {
        let peer: ConnectivityCheckTarget
        /// The final outcome of polling the member for its connectivity results, or nil while polling continues.
        var status: ConnectivitySurveyResult.ResponseStatus?
        /// The member's results so far, keyed by name hash.
        var resultsByNameHash: [UInt64: ConnectivityResult] = [:]
        /// Whether a request for the member's results is awaiting its response.
        var isPollInFlight = false
        /// The number of polls to which the member did not respond.
        var failureCount = 0
        var nextPollAt: Duration
    }

    private static let maxConcurrentPolls = 4
    /// The delay between the request that starts a member's connectivity check and the next request for its results.
    ///
    /// A successful check takes about this long.
    private static let firstPollDelay = Duration.milliseconds(1_500)
    /// The interval between polls for a member's connectivity results, after the second poll.
    private static let pollInterval = Duration.milliseconds(500)
    /// The number of failed requests after which a member is no longer polled.
    private static let maxFailedPolls = 2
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
    init(_ survey: UInt64, of members: [ConnectivityCheckTarget], now: Duration) {
        self.members = members.map { Member(peer: $0, nextPollAt: now) }
        request = ConnectivityRequest(surveyID: survey, memberNameHashes: members.map(\.nameHash))
        deadline = now + Self.timeout
        nextStepAt = now
    }

    /// The index of the next member to poll, or nil if none is due or the concurrency limit is reached.
    func nextMemberToPoll(now: Duration) -> Int? {
        guard members.count(where: \.isPollInFlight) < Self.maxConcurrentPolls else { return nil }
        return members.firstIndex { $0.status == nil && !$0.isPollInFlight && $0.nextPollAt <= now }
    }

    mutating func markPollInFlight(memberIndex: Int) { members[memberIndex].isPollInFlight = true }

    /// Records the response of the member with this name hash.
    ///
    /// Nil means that the request failed.
    mutating func receive(_ response: ConnectivityResponse?, senderNameHash: UInt64, now: Duration) {
        guard let index = members.firstIndex(where: { $0.peer.nameHash == senderNameHash && $0.isPollInFlight }) else {
            return
        }
        members[index].isPollInFlight = false
        members[index].nextPollAt =
            now + (members[index].resultsByNameHash.isEmpty ? Self.firstPollDelay : Self.pollInterval)
        if let response {
            for entry in response.entries { members[index].resultsByNameHash[entry.nameHash] = entry.result }
            if response.isFinished { members[index].status = .responded }
        } else {
            members[index].failureCount += 1
            // Stop polling a member that is marked dead or has failed too many polls.
            let shouldStopPolling = members[index].failureCount >= Self.maxFailedPolls || !members[index].peer.isLive
            if shouldStopPolling { members[index].status = .unreachable }
        }
    }

    /// Schedules the next poll of the connectivity survey, or ends the survey.
    ///
    /// - Returns: The results if the survey has ended, otherwise nil.
    mutating func rescheduleOrFinish(now: Duration) -> ConnectivitySurveyResult? {
        nextStepAt = now + Self.stepInterval
        return now >= deadline || members.allSatisfy { $0.status != nil } ? result : nil
    }

    private var result: ConnectivitySurveyResult {
        var (passing, failedPaths) = (0, [ConnectivitySurveyResult.Path]())
        let sorted = members.sorted { $0.peer.name < $1.peer.name }
        for from in sorted where from.status == .responded || !from.resultsByNameHash.isEmpty {
            for to in sorted where to.peer.name != from.peer.name {
                let result = from.resultsByNameHash[to.peer.nameHash] ?? ConnectivityResult()
                if result == ConnectivityResult(isUDPReachable: true, isTCPReachable: true) {
                    passing += 1
                } else {
                    failedPaths.append(
                        .init(
                            from: from.peer.name,
                            to: to.peer.name,
                            isUDPReachable: result.isUDPReachable,
                            isTCPReachable: result.isTCPReachable
                        )
                    )
                }
            }
        }
        let surveyed = sorted.map { member in
            ConnectivitySurveyResult.Member(
                name: member.peer.name,
                address: member.peer.address,
                isLive: member.peer.isLive,
                status: member.status ?? (member.resultsByNameHash.isEmpty ? .unreachable : .responded)
            )
        }
        return ConnectivitySurveyResult(members: surveyed, workingNetworkPathCount: passing, failedPaths: failedPaths)
    }
}
