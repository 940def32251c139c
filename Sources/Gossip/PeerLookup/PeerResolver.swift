/// Resolves host names through peers when this node's DNS servers do not respond.
///
/// Lookups tend to fail together, so all pending names are sent to a few members at once and the freshest answer wins.
/// Names that remain unresolved are sent to other members.
struct PeerResolver: Sendable {
    /// The number of members queried concurrently.
    static let concurrentMembers = 3
    /// The maximum number of members queried for one name.
    private static let maxMembers = 9
    /// The maximum number of names per request.
    private static let maxQuestions = 1_024
    /// How long names are collected before the first member is asked.
    private static let batchDelay = Duration.milliseconds(10)
    /// How long to wait before querying other members.
    ///
    /// If none are left, outstanding answers are still awaited.
    private static let timeout = Duration.seconds(1)

    /// The questions of the current search, each with the most recent answer so far.
    private var activeLookups: [(question: PeerLookupResult.Question, best: PeerLookupResult?)] = []
    private var queuedQuestions: [PeerLookupResult.Question] = []
    /// Hashes of the names of the members that were asked in the current search.
    private var queriedMembers: Set<UInt64> = []
    /// The queried members that have not responded yet.
    private var pendingMembers: Set<UInt64> = []
    /// The number of the current search, by which late answers to earlier ones are recognized.
    private(set) var searchID = 0
    /// When the next step is due; nil when there is nothing to do, or only an answer to wait for.
    private(set) var dueAt: Duration?

    var questions: [PeerLookupResult.Question] { activeLookups.map(\.question) }

    /// Adds a question for the next search, unless it is being asked already.
    mutating func add(_ question: PeerLookupResult.Question, now: Duration) {
        guard !queuedQuestions.contains(question), !activeLookups.contains(where: { $0.question == question }) else {
            return
        }
        queuedQuestions.append(question)
        if dueAt == nil { dueAt = now + Self.batchDelay }
    }

    /// Removes the questions that have an answer; when none is left, begins the next search.
    ///
    /// - Returns: These questions, each with its most recent answer.
    mutating func takeResolved() -> [(question: PeerLookupResult.Question, list: PeerLookupResult)] {
        let found = activeLookups.compactMap { item in item.best.map { (question: item.question, list: $0) } }
        activeLookups.removeAll { $0.best != nil }
        if activeLookups.isEmpty {
            activeLookups = queuedQuestions.prefix(Self.maxQuestions).map { ($0, nil) }
            queuedQuestions.removeFirst(activeLookups.count)
            (queriedMembers, pendingMembers) = ([], [])
            searchID += 1
        }
        dueAt = nil
        return found
    }

    func canQuery(_ member: UInt64) -> Bool {
        queriedMembers.count < Self.maxMembers && !queriedMembers.contains(member)
    }

    /// Records that a member was asked in the current search.
    mutating func markQueried(_ member: UInt64, now: Duration) {
        queriedMembers.insert(member)
        pendingMembers.insert(member)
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
        guard searchID == self.searchID, pendingMembers.remove(member) != nil else { return }
        for index in activeLookups.indices {
            guard let list = lists[activeLookups[index].question] else { continue }
            if activeLookups[index].best.map({ list.age < $0.age }) ?? true { activeLookups[index].best = list }
        }
        // After the timeout, any late answer triggers the next step.
        if pendingMembers.isEmpty || dueAt == nil { dueAt = now }
    }

    /// Ends the current search if no answer is awaited any more; for when there is no other member to ask.
    ///
    /// - Returns: The questions that remain without an answer.
    mutating func abandonSearch(now: Duration) -> [PeerLookupResult.Question] {
        guard pendingMembers.isEmpty else { return [] }
        let questions = questions
        activeLookups = []
        dueAt = queuedQuestions.isEmpty ? nil : now
        return questions
    }
}
