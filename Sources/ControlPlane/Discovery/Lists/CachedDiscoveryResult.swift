/// How long the last good discovery result stays in use after lookups fail or return nothing.
struct StaleDiscoveryResultPolicy: Sendable, Equatable {
    /// How long the last good discovery result is kept while lookups return no entries.
    var retentionWhileLookupsAreEmpty: Duration
    /// How long the last good discovery result is kept while lookups fail.
    ///
    /// Nil keeps it indefinitely.
    var retentionWhileLookupsFail: Duration?
}

/// The reason why a discovery lookup failed or returned no entries.
struct DiscoveryLookupFailure: Sendable, Equatable {
    var reason: String
    /// Whether the lookup succeeded but found no entries.
    var isEmptyResult: Bool
}

/// The last good result of a discovery source, which stays in use for a while if later lookups fail or are empty.
struct CachedDiscoveryResult<Value: Sendable & Equatable>: Sendable {
    /// The discovered addresses, SRV records or backends in use.
    ///
    /// Empty before the first successful lookup and after a stale result has expired.
    private(set) var values: [Value] = []
    /// The time of the last lookup that returned entries.
    private(set) var lastSuccessTime: ContinuousClock.Instant?
    /// Why the latest lookup failed or returned no entries, or nil if it succeeded.
    private(set) var lastLookupFailure: DiscoveryLookupFailure?
    /// Whether any lookup of this discovery source has completed, even with a failure.
    private(set) var hasCompletedLookup = false
    /// Whether this node or another cluster member ever got a result from the discovery source, even an empty one.
    private(set) var wasEverLoaded = false
    /// Whether ``values`` are valid only on this host.
    private(set) var isHostLocal: Bool = false
    /// The member whose entries replaced this node's own, if any.
    private var supplyingMember: String?
    /// The time of the first lookup in the current series of consecutive empty results.
    private var emptySince: ContinuousClock.Instant?
    /// The time of the first lookup failure in the current series of consecutive failures.
    private var failingSince: ContinuousClock.Instant?

    /// Records the result of a discovery lookup.
    ///
    /// If the lookup failed, uses the entries from other cluster members if they are newer.
    ///
    /// - Returns: Whether the entries changed, the first lookup completed, or the list was loaded for the first time.
    mutating func recordLookupResult(
        _ result: DiscoveryResult<Value>,
        peerFallback fromPeers: DiscoveryEntriesWithAge<Value>? = nil,
        at now: ContinuousClock.Instant,
        stalePolicy: StaleDiscoveryResultPolicy
    ) -> Bool {
        let before = (values, hasCompletedLookup, wasEverLoaded)
        hasCompletedLookup = true
        if case .failed = result { wasEverLoaded = wasEverLoaded || fromPeers != nil } else { wasEverLoaded = true }
        switch result {
        case .found(let found, _) where !found.isEmpty, .foundLocally(let found, _) where !found.isEmpty:
            (values, lastSuccessTime, supplyingMember) = (found, now, nil)
            if case .foundLocally = result { isHostLocal = true } else { isHostLocal = false }
            (lastLookupFailure, emptySince, failingSince) = (nil, nil, nil)
        case .found, .foundLocally:
            recordEmptyResult("the list is empty", at: now, stalePolicy: stalePolicy)
        case .none(let reason, _):
            recordEmptyResult(reason, at: now, stalePolicy: stalePolicy)
        case .failed(let reason):
            let since = failingSince ?? now
            failingSince = since
            if let fromPeers, lastSuccessTime.map({ $0 < now - fromPeers.age }) ?? true {
                // Members take turns in responding, and each change of the reason is logged.
                if fromPeers.values != values { supplyingMember = fromPeers.memberName }
                (values, lastSuccessTime, isHostLocal) = (fromPeers.values, now - fromPeers.age, false)
            }
            if let limit = stalePolicy.retentionWhileLookupsFail, now - max(since, lastSuccessTime ?? since) >= limit {
                values = []
            }
            let origin: String? = values.isEmpty ? nil : supplyingMember.map { "; using the list from member \($0)" }
            lastLookupFailure = DiscoveryLookupFailure(reason: reason + (origin ?? ""), isEmptyResult: false)
        }
        return before.0 != values || !before.1 || before.2 != wasEverLoaded
    }

    /// Records an empty lookup result, and drops the cached entries once results have been empty for longer than the
    /// stale policy allows.
    private mutating func recordEmptyResult(
        _ reason: String,
        at now: ContinuousClock.Instant,
        stalePolicy: StaleDiscoveryResultPolicy
    ) {
        lastLookupFailure = DiscoveryLookupFailure(reason: reason, isEmptyResult: true)
        let since = emptySince ?? now
        (emptySince, failingSince) = (since, nil)
        if now - since >= stalePolicy.retentionWhileLookupsAreEmpty { values = [] }
    }
}
