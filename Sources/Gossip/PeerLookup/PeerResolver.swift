/// Resolves host names through peers when this node's DNS servers do not respond.
///
/// Lookups tend to fail together, so all pending names are sent to a few members at once and the freshest answer wins.
/// Names that remain unresolved are sent to other members.
struct PeerResolver: Sendable {
    /// The number of members queried concurrently.
    static let concurrentMembers = 3
    /// The maximum number of members queried for one name.
    private static let maxMembersPerName = 9
    /// The maximum number of names per request.
    private static let maxQuestions = 1_024
    /// How long names are collected before the first member is asked.
    private static let batchDelay = Duration.milliseconds(10)
    /// How long to wait before querying other members.
    ///
    /// If none are left, outstanding answers are still awaited.
    private static let timeout = Duration.seconds(1)

    /// The DNS questions in the current batch, each with the freshest answer so far.
    private var activeLookups: [(question: PeerLookupResult.Question, best: PeerLookupResult?)] = []
    private var queuedQuestions: [PeerLookupResult.Question] = []
    /// The name hashes of the members already queried for the current batch of lookups.
    private var queriedMembers: Set<UInt64> = []
    /// The queried members that have not responded yet.
    private var pendingMembers: Set<UInt64> = []
    /// The ID of the current batch of lookups, used to recognize late answers to earlier batches.
    private(set) var batchID = 0
    /// When the resolver next queries members, or nil if it is idle or only waiting for answers.
    private(set) var nextStepAt: Duration?

    var questions: [PeerLookupResult.Question] { activeLookups.map(\.question) }

    /// Queues a DNS question for the next batch, unless it is already pending.
    mutating func add(_ question: PeerLookupResult.Question, now: Duration) {
        guard !queuedQuestions.contains(question), !activeLookups.contains(where: { $0.question == question }) else {
            return
        }
        queuedQuestions.append(question)
        if nextStepAt == nil { nextStepAt = now + Self.batchDelay }
    }

    /// Removes the answered DNS questions, and starts the next batch if none remain.
    ///
    /// - Returns: The answered questions, each with its freshest answer.
    mutating func takeResolved() -> [(question: PeerLookupResult.Question, list: PeerLookupResult)] {
        let found = activeLookups.compactMap { item in item.best.map { (question: item.question, list: $0) } }
        activeLookups.removeAll { $0.best != nil }
        if activeLookups.isEmpty {
            activeLookups = queuedQuestions.prefix(Self.maxQuestions).map { ($0, nil) }
            queuedQuestions.removeFirst(activeLookups.count)
            (queriedMembers, pendingMembers) = ([], [])
            batchID += 1
        }
        nextStepAt = nil
        return found
    }

    func canQuery(_ member: UInt64) -> Bool {
        queriedMembers.count < Self.maxMembersPerName && !queriedMembers.contains(member)
    }

    /// Records that a member was queried for the current batch of lookups.
    mutating func markQueried(_ member: UInt64, now: Duration) {
        queriedMembers.insert(member)
        pendingMembers.insert(member)
        nextStepAt = now + Self.timeout
    }

    /// Records a member's answers to a batch of lookups.
    ///
    /// `member` is a name hash, and `lists` is empty if the request failed.
    mutating func receive(
        _ lists: [PeerLookupResult.Question: PeerLookupResult],
        of member: UInt64,
        in batchID: Int,
        now: Duration
    ) {
        guard batchID == self.batchID, pendingMembers.remove(member) != nil else { return }
        for index in activeLookups.indices {
            guard let list = lists[activeLookups[index].question] else { continue }
            if activeLookups[index].best.map({ list.age < $0.age }) ?? true { activeLookups[index].best = list }
        }
        // After the timeout, any late answer triggers the next step.
        if pendingMembers.isEmpty || nextStepAt == nil { nextStepAt = now }
    }

    /// Ends the current batch of lookups once no member is left to query and no answer is pending.
    ///
    /// - Returns: The unanswered DNS questions.
    mutating func abandonBatch(now: Duration) -> [PeerLookupResult.Question] {
        guard pendingMembers.isEmpty else { return [] }
        let questions = questions
        activeLookups = []
        nextStepAt = queuedQuestions.isEmpty ? nil : now
        return questions
    }
}
