/// This node's check of which members it reaches: over UDP by pings, over TCP by stream probes.
struct PathCheck: Sendable {
    /// The network path to one member.
    struct Way: Sendable {
        /// The progress of the stream probe.
        enum Stream: Sendable {
            /// It was not sent yet. Can become open.
            case none
            /// Its answer is awaited. Can become over.
            case open
            /// It was answered, or has failed. Final.
            case over
        }

        let end: PathEnd
        var result = PathResult()
        /// The numbers of the pings that were sent.
        var pings: [UInt64] = []
        /// When the next ping is due, or the last one has had no answer for long enough.
        var nextPing = Duration.zero
        var stream = Stream.none
    }

    /// Pings without an answer after which UDP counts as blocked: packet loss alone sometimes causes three in a row.
    private static let pingsMax = 4
    /// Between two pings to one member, and after the last one.
    private static let pingPause = Duration.milliseconds(300)
    /// The most pings sent in one step.
    private static let pingsAtOnce = 32
    /// Stream probes under way at a time.
    private static let streamsMax = 6
    /// The time between two steps.
    private static let pace = Duration.milliseconds(50)
    /// The time after which the check ends; what was not found out by then stays unknown.
    private static let patience = Duration.seconds(10)
    /// Questions that one check answers, at most.
    private static let surveysMax = 16

    /// The numbers of the surveys (operators' questions) that it answers.
    private var surveys: [UInt64]
    /// The paths to the members.
    var ways: [Way]
    private let deadline: Duration
    /// When the next step is due; nil once the check is over.
    private(set) var dueAt: Duration?

    /// Begins a check.
    ///
    /// - Parameters:
    ///   - survey: The number of the survey that it is for.
    ///   - members: The members to reach.
    ///   - now: The monotonic time.
    init(for survey: UInt64, of members: [PathEnd], now: Duration) {
        surveys = [survey]
        ways = members.map { Way(end: $0) }
        deadline = now + Self.patience
        dueAt = now
    }

    /// The results so far.
    var answer: PathAnswer {
        PathAnswer(isOver: dueAt == nil, entries: ways.map { .init(name: $0.end.nameHash, result: $0.result) })
    }

    /// Whether this check answers a survey; as long as it is not over, it answers every survey that comes.
    mutating func answers(_ survey: UInt64) -> Bool {
        if surveys.contains(survey) { return true }
        guard dueAt != nil else { return false }
        if surveys.count < Self.surveysMax { surveys.append(survey) }
        return true
    }

    /// Marks members as unreachable over UDP after enough pings without an answer, and returns those whose next ping is due.
    ///
    /// - Returns: Indices of ``ways``.
    mutating func takePings(now: Duration) -> [Int] {
        var due: [Int] = []
        for index in ways.indices where ways[index].result.udp == nil && ways[index].nextPing <= now {
            if ways[index].pings.count >= Self.pingsMax {
                ways[index].result.udp = false
            } else if due.count < Self.pingsAtOnce {
                ways[index].nextPing = now + Self.pingPause
                due.append(index)
            }
        }
        return due
    }

    /// The index of the next path to send a stream probe on; nil while enough are in progress.
    var nextStream: Int? {
        guard ways.count(where: { $0.stream == .open }) < Self.streamsMax else { return nil }
        return ways.firstIndex { $0.stream == .none }
    }

    /// Schedules the next step, or ends the check.
    mutating func endTurn(now: Duration) {
        let isKnown = ways.allSatisfy { $0.result.udp != nil && $0.result.tcp != nil }
        dueAt = isKnown || now >= deadline ? nil : min(now + Self.pace, deadline)
    }

    /// Takes in the answer to a ping.
    ///
    /// - Returns: Whether it was a ping of this check.
    mutating func takeAck(_ sequence: UInt64, of sender: MemberIdentity) -> Bool {
        let index = ways.firstIndex { $0.end.name == sender.name && $0.pings.contains(sequence) }
        guard let index else { return false }
        ways[index].result.udp = true
        return true
    }

    mutating func endStream(to name: UInt64, passes: Bool) {
        guard let index = ways.firstIndex(where: { $0.end.nameHash == name && $0.stream == .open }) else { return }
        ways[index].stream = .over
        ways[index].result.tcp = passes
    }
}
