/// How long the last good discovery result stays in use after lookups fail or return nothing.
struct StaleListPolicy: Sendable, Equatable {
    /// How long the last good result is kept while lookups return no entries.
    var holdWhileEmpty: Duration
    /// How long the last good result is kept while lookups fail.
    ///
    /// Nil keeps it indefinitely.
    var holdWhileFailing: Duration?
}

/// The reason why a discovery lookup failed or returned no entries.
struct LookupProblem: Sendable, Equatable {
    var reason: String
    /// Whether the lookup succeeded but found no entries.
    var isEmptyResult: Bool
}

/// The last good list, which stays in use for a while if later lookups fail or are empty.
struct CachedList<Value: Sendable & Equatable>: Sendable {
    /// The entries in use.
    ///
    /// Empty before the first successful lookup and after a stale result has expired.
    private(set) var values: [Value] = []
    /// The time of the last lookup that returned entries.
    private(set) var lastSuccessTime: ContinuousClock.Instant?
    /// The problem with the latest lookup, if any.
    private(set) var problem: LookupProblem?
    /// Whether any lookup has completed, even with a failure.
    private(set) var hasCompletedLookup = false
    /// Whether this node or a peer ever loaded the list, even if it was empty.
    private(set) var wasLoaded = false
    /// When the current run of empty results began.
    private var emptySince: ContinuousClock.Instant?
    /// When the current run of failures began.
    private var failedSince: ContinuousClock.Instant?

    /// Records a lookup result.
    ///
    /// On failure, adopts the peers' list if it is newer.
    ///
    /// - Returns: Whether the list changed, or this is the first result or the first list.
    mutating func receive(
        _ result: DiscoveryResult<Value>,
        or fromPeers: AgedList<Value>? = nil,
        at now: ContinuousClock.Instant,
        hold: StaleListPolicy
    ) -> Bool {
        let before = (values, hasCompletedLookup, wasLoaded)
        hasCompletedLookup = true
        if case .failed = result { wasLoaded = wasLoaded || fromPeers != nil } else { wasLoaded = true }
        switch result {
        case .found(let found, _) where !found.isEmpty:
            values = found
            lastSuccessTime = now
            (problem, emptySince, failedSince) = (nil, nil, nil)
        case .found:
            recordEmpty("the list is empty", at: now, hold: hold)
        case .none(let reason, _):
            recordEmpty(reason, at: now, hold: hold)
        case .failed(let reason):
            problem = LookupProblem(reason: reason, isEmptyResult: false)
            let since = failedSince ?? now
            failedSince = since
            if let fromPeers, lastSuccessTime.map({ $0 < now - fromPeers.age }) ?? true {
                (values, lastSuccessTime) = (fromPeers.values, now - fromPeers.age)
            }
            if let limit = hold.holdWhileFailing, now - max(since, lastSuccessTime ?? since) >= limit { values = [] }
        }
        return before.0 != values || !before.1 || before.2 != wasLoaded
    }

    /// Records an empty result, and drops the list once the hold time has passed.
    private mutating func recordEmpty(_ reason: String, at now: ContinuousClock.Instant, hold: StaleListPolicy) {
        problem = LookupProblem(reason: reason, isEmptyResult: true)
        let since = emptySince ?? now
        (emptySince, failedSince) = (since, nil)
        if now - since >= hold.holdWhileEmpty { values = [] }
    }
}
