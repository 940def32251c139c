/// Resolves host names through peers when this node's DNS servers do not respond.
///
/// Lookups tend to fail together, so all pending names are sent to a few members at once and the freshest answer wins.
/// Names that remain unresolved are sent to other members.
struct PeerResolver: Sendable {
    /// The number of members queried concurrently.
    static let concurrentMembers = 3
    /// The maximum number of members queried for one name.
    private static let membersMax = 9
    /// The maximum number of names per request.
    private static let questionsMax = 1_024
    /// How long names are collected before the first member is asked.
    private static let batchDelay = Duration.milliseconds(10)
    /// How long to wait before querying other members.
    ///
    /// If none are left, outstanding answers are still awaited.
    private static let timeout = Duration.seconds(1)

    /// The questions of the current search, each with the most recent answer so far.
    private var open: [(question: PeerLookupResult.Question, best: PeerLookupResult?)] = []
    private var waiting: [PeerLookupResult.Question] = []
    /// Hashes of the names of the members that were asked in the current search.
    private var queried: Set<UInt64> = []
    /// The queried members that have not responded yet.
    private var pending: Set<UInt64> = []
    /// The number of the current search, by which late answers to earlier ones are recognized.
    private(set) var searchID = 0
    /// When the next step is due; nil when there is nothing to do, or only an answer to wait for.
    private(set) var dueAt: Duration?

    var questions: [PeerLookupResult.Question] { open.map(\.question) }

    /// Adds a question for the next search, unless it is being asked already.
    mutating func add(_ question: PeerLookupResult.Question, now: Duration) {
        guard !waiting.contains(question), !open.contains(where: { $0.question == question }) else { return }
        waiting.append(question)
        if dueAt == nil { dueAt = now + Self.batchDelay }
    }

    /// Removes the questions that have an answer; when none is left, begins the next search.
    ///
    /// - Returns: These questions, each with its most recent answer.
    mutating func takeResolved() -> [(question: PeerLookupResult.Question, list: PeerLookupResult)] {
        let found = open.compactMap { item in item.best.map { (question: item.question, list: $0) } }
        open.removeAll { $0.best != nil }
        if open.isEmpty {
            open = waiting.prefix(Self.questionsMax).map { ($0, nil) }
            waiting.removeFirst(open.count)
            (queried, pending) = ([], [])
            searchID += 1
        }
        dueAt = nil
        return found
    }

    func canQuery(_ member: UInt64) -> Bool { queried.count < Self.membersMax && !queried.contains(member) }

    /// Records that a member was asked in the current search.
    mutating func markQueried(_ member: UInt64, now: Duration) {
        queried.insert(member)
        pending.insert(member)
        dueAt = now + Self.timeout
    }

    /// Records a member's answers to a search.
    ///
    /// `member` is a name hash, and `lists` is empty if the request failed.
    mutating func receive(
        _ lists: [PeerLookupResult.Question: PeerLookupResult],
        of member: UInt64,
        in searchID: Int,
        now: Duration
    ) {
        guard searchID == self.searchID, pending.remove(member) != nil else { return }
        for index in open.indices {
            guard let list = lists[open[index].question] else { continue }
            if open[index].best.map({ list.age < $0.age }) ?? true { open[index].best = list }
        }
        // After the timeout, any late answer triggers the next step.
        if pending.isEmpty || dueAt == nil { dueAt = now }
    }

    /// Ends the current search if no answer is awaited any more; for when there is no other member to ask.
    ///
    /// - Returns: The questions that remain without an answer.
    mutating func giveUp(now: Duration) -> [PeerLookupResult.Question] {
        guard pending.isEmpty else { return [] }
        let questions = questions
        open = []
        dueAt = waiting.isEmpty ? nil : now
        return questions
    }
}
