/// Starts a connectivity check on every member and polls until all have finished.
struct ConnectivitySurvey: Sendable {
    struct Member: Sendable {
        let end: ConnectivityPeer
        /// The member's response status, or nil while undecided.
        var answer: ConnectivitySurveyResult.ResponseStatus?
        /// The member's results so far, keyed by name hash.
        var found: [UInt64: ConnectivityResult] = [:]
        /// Whether a response is awaited.
        var isAsked = false
        /// The number of requests without a response.
        var failures = 0
        var nextQuestion: Duration
    }

    private static let questionsMax = 4
    /// The delay after the first request, about the duration of a successful check.
    private static let firstPause = Duration.milliseconds(1_500)
    /// The interval between later polls.
    private static let pause = Duration.milliseconds(500)
    /// The number of failed requests after which a member is no longer polled.
    private static let failuresMax = 2
    /// The time between two steps.
    private static let pace = Duration.milliseconds(50)
    /// The overall timeout, after which unfinished checks are abandoned.
    private static let patience = Duration.seconds(15)

    let request: ConnectivityRequest
    private(set) var members: [Member]
    private let deadline: Duration
    /// When the next step is due.
    private(set) var dueAt: Duration

    /// Starts a survey of `members` with the given ID.
    init(_ survey: UInt64, of members: [ConnectivityPeer], now: Duration) {
        self.members = members.map { Member(end: $0, answer: $0.canTell ? nil : .older, nextQuestion: now) }
        request = ConnectivityRequest(survey: survey, names: members.map(\.nameHash))
        deadline = now + Self.patience
        dueAt = now
    }

    /// The index of the next member to ask; nil while enough are being asked, or none is due.
    func nextQuestion(now: Duration) -> Int? {
        guard members.count(where: \.isAsked) < Self.questionsMax else { return nil }
        return members.firstIndex { $0.answer == nil && !$0.isAsked && $0.nextQuestion <= now }
    }

    mutating func ask(_ index: Int) { members[index].isAsked = true }

    /// Records the response of the member with this name hash.
    ///
    /// Nil means that the request failed.
    mutating func receive(_ answer: ConnectivityResponse?, of name: UInt64, now: Duration) {
        guard let index = members.firstIndex(where: { $0.end.nameHash == name && $0.isAsked }) else { return }
        members[index].isAsked = false
        members[index].nextQuestion = now + (members[index].found.isEmpty ? Self.firstPause : Self.pause)
        if let answer {
            for entry in answer.entries { members[index].found[entry.name] = entry.result }
            if answer.isOver { members[index].answer = .told }
        } else {
            members[index].failures += 1
            // A member that counts as dead is not asked again.
            let isEnough = members[index].failures >= Self.failuresMax || !members[index].end.isLiving
            if isEnough { members[index].answer = .silent }
        }
    }

    /// Schedules the next step.
    ///
    /// - Returns: The results once the survey is over; nil before.
    mutating func endTurn(now: Duration) -> ConnectivitySurveyResult? {
        dueAt = now + Self.pace
        return now >= deadline || members.allSatisfy { $0.answer != nil } ? findings : nil
    }

    private var findings: ConnectivitySurveyResult {
        var (passing, faults) = (0, [ConnectivitySurveyResult.Path]())
        let sorted = members.sorted { $0.end.name < $1.end.name }
        for from in sorted where from.answer == .told || !from.found.isEmpty {
            for to in sorted where to.end.name != from.end.name {
                let result = from.found[to.end.nameHash] ?? ConnectivityResult()
                if result == ConnectivityResult(udp: true, tcp: true) {
                    passing += 1
                } else {
                    faults.append(.init(from: from.end.name, to: to.end.name, udp: result.udp, tcp: result.tcp))
                }
            }
        }
        let told = sorted.map { member in
            ConnectivitySurveyResult.Member(
                name: member.end.name,
                address: member.end.address,
                isLiving: member.end.isLiving,
                answer: member.answer ?? (member.found.isEmpty ? .silent : .told)
            )
        }
        return ConnectivitySurveyResult(members: told, passing: passing, faults: faults)
    }
}
