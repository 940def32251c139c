/// Resolves host names through peers when this node's DNS servers do not respond.
///
/// Lookups tend to fail together, so all pending names are sent to a few members at once and the freshest answer wins.
/// Names that remain unresolved are sent to other members.
struct PeerAssistedNameResolver: Sendable {
    /// The number of members queried concurrently.
    static let maxConcurrentQueries = 3
    /// The maximum number of members queried for one name.
    private static let maxMembersQueriedPerLookup = 9
    /// The maximum number of names per request.
    private static let maxQueriesPerRequest = 1_024
    /// How long failed DNS and URL lookups are collected into one batch before the first member is queried.
    private static let batchDelay = Duration.milliseconds(10)
    /// How long to wait before querying other members.
    ///
    /// If none are left, outstanding answers are still awaited.
    private static let timeout = Duration.seconds(1)

    /// The DNS questions in the current batch, each with the freshest answer so far.
    private var activeLookups: [(query: PeerServiceDiscoveryResult.Query, best: PeerServiceDiscoveryResult?)] = []
    private var queuedQueries: [PeerServiceDiscoveryResult.Query] = []
    /// The name hashes of the members already queried for the current batch of lookups.
    private var queriedMemberHashes: Set<UInt64> = []
    /// The queried members that have not responded yet.
    private var pendingMemberHashes: Set<UInt64> = []
    /// The ID of the current batch of lookups, used to recognize late answers to earlier batches.
    private(set) var batchID = 0
    /// When the resolver next queries members, or nil if it is idle or only waiting for answers.
    private(set) var nextStepAt: Duration?

    var activeLookupQueries: [PeerServiceDiscoveryResult.Query] { activeLookups.map(\.query) }

    /// Queues a DNS question for the next batch, unless it is already pending.
    mutating func add(_ query: PeerServiceDiscoveryResult.Query, now: Duration) {
        guard !queuedQueries.contains(query), !activeLookups.contains(where: { $0.query == query }) else {
            return
        }
        queuedQueries.append(query)
        if nextStepAt == nil { nextStepAt = now + Self.batchDelay }
    }

    /// Removes the answered DNS questions, and starts the next batch if none remain.
    ///
    /// - Returns: The answered questions, each with its freshest answer.
    mutating func takeResolved() -> [(query: PeerServiceDiscoveryResult.Query, list: PeerServiceDiscoveryResult)] {
        let found = activeLookups.compactMap { item in item.best.map { (query: item.query, list: $0) } }
        activeLookups.removeAll { $0.best != nil }
        if activeLookups.isEmpty {
            activeLookups = queuedQueries.prefix(Self.maxQueriesPerRequest).map { ($0, nil) }
            queuedQueries.removeFirst(activeLookups.count)
            (queriedMemberHashes, pendingMemberHashes) = ([], [])
            batchID += 1
        }
        nextStepAt = nil
        return found
    }

    func canQuery(memberHash: UInt64) -> Bool {
        queriedMemberHashes.count < Self.maxMembersQueriedPerLookup && !queriedMemberHashes.contains(memberHash)
    }

    /// Records that a member was queried for the current batch of lookups.
    mutating func markQueried(memberHash: UInt64, now: Duration) {
        queriedMemberHashes.insert(memberHash)
        pendingMemberHashes.insert(memberHash)
        nextStepAt = now + Self.timeout
    }

    /// Records a member's answers to a batch of lookups.
    ///
    /// `memberHash` is a name hash, and `results` is empty if the request failed.
    mutating func receive(
        _ results: [PeerServiceDiscoveryResult.Query: PeerServiceDiscoveryResult],
        from memberHash: UInt64,
        batchID: Int,
        now: Duration
    ) {
        guard batchID == self.batchID, pendingMemberHashes.remove(memberHash) != nil else { return }
        for index in activeLookups.indices {
            guard let list = results[activeLookups[index].query] else { continue }
            if activeLookups[index].best.map({ list.age < $0.age }) ?? true { activeLookups[index].best = list }
        }
        // Continue the lookup now if all queried members have answered, or if this answer arrived after the timeout.
        if pendingMemberHashes.isEmpty || nextStepAt == nil { nextStepAt = now }
    }

    /// Ends the current batch of lookups once no member is left to query and no answer is pending.
    ///
    /// - Returns: The unanswered DNS questions.
    mutating func abandonBatch(now: Duration) -> [PeerServiceDiscoveryResult.Query] {
        guard pendingMemberHashes.isEmpty else { return [] }
        let queries = activeLookupQueries
        activeLookups = []
        nextStepAt = queuedQueries.isEmpty ? nil : now
        return queries
    }
}
