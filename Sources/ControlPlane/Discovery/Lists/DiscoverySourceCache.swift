/// The pools to recompute and the event to log after a discovery lookup.
struct DiscoveryLookupOutcome: Sendable, Equatable {
    /// Pools whose backends may have changed.
    var affectedPools: Set<String> = []
    var event: DiscoveryEvent?
}

/// A change in the health of a discovery source, which is logged once.
enum DiscoveryEvent: Sendable, Equatable {
    /// The lookup failed or was empty.
    ///
    /// `kept` is the number of stale entries that stay in use.
    case problem(String, kept: Int)
    case recovered
}

/// Caches the results of one kind of discovery source, such as SRV names, and schedules their lookups.
struct DiscoverySourceCache<Key: Hashable & Sendable, Value: Sendable & Equatable>: Sendable {
    /// One discovery source's cached result and lookup schedule.
    struct SourceEntry: Sendable {
        fileprivate(set) var cached = CachedDiscoveryResult<Value>()
        /// The names of the pools that use this discovery source.
        fileprivate(set) var dependentPoolNames: Set<String> = []
        /// The number of lookups that failed or returned no entries.
        fileprivate(set) var failedLookupCount = 0
        /// The number of consecutive failed lookups.
        fileprivate var consecutiveFailures = 0
        fileprivate var lastLookupTime: ContinuousClock.Instant?
        fileprivate var nextLookupTime: ContinuousClock.Instant
    }

    /// How long the result of an unused discovery source stays cached, in case a reload is rejected or the source is
    /// used again.
    private static var unusedSourceRetention: Duration { .seconds(60) }

    /// The minimum and maximum interval between two lookups of a discovery source.
    var lookupIntervalRange: ClosedRange<Duration>
    /// How long the last good discovery result stays in use after lookups fail or return nothing.
    var stalePolicy: StaleDiscoveryResultPolicy
    private var entriesBySource: [Key: SourceEntry] = [:]
    /// The time of each source's next lookup, or of its eviction if no pool uses it.
    ///
    /// Sources with a lookup in flight have no entry.
    private var dueTimesBySource: [Key: ContinuousClock.Instant] = [:]
    private var sourcesByPool: [String: Set<Key>] = [:]

    init(lookupIntervalRange: ClosedRange<Duration>, stalePolicy: StaleDiscoveryResultPolicy) {
        self.lookupIntervalRange = lookupIntervalRange
        self.stalePolicy = stalePolicy
    }

    /// Whether no discovery source of this kind is in use or still cached.
    var isEmpty: Bool { entriesBySource.isEmpty }

    /// Whether every source in use has completed at least one lookup, successfully or not.
    var allSourcesHaveResults: Bool {
        entriesBySource.values.allSatisfy { $0.cached.hasCompletedLookup || $0.dependentPoolNames.isEmpty }
    }

    /// The pool's discovery sources that have never been loaded.
    func neverLoadedSources(ofPool pool: String) -> [Key] {
        sources(ofPool: pool).filter { entriesBySource[$0]?.cached.wasEverLoaded == false }
    }

    /// The cached state of a discovery source, or nil if it is not watched.
    subscript(key: Key) -> SourceEntry? { entriesBySource[key] }

    func sources(ofPool pool: String) -> Set<Key> { sourcesByPool[pool] ?? [] }

    /// Sets the discovery sources that a pool depends on.
    mutating func setRequiredSources(_ keys: Set<Key>, for pool: String, at now: ContinuousClock.Instant) {
        let before = sourcesByPool[pool] ?? []
        guard keys != before else { return }
        sourcesByPool[pool] = keys.isEmpty ? nil : keys
        for key in before.subtracting(keys) {
            entriesBySource[key]?.dependentPoolNames.remove(pool)
            if entriesBySource[key]?.dependentPoolNames.isEmpty == true, dueTimesBySource[key] != nil {
                dueTimesBySource[key] = now + Self.unusedSourceRetention
            }
        }
        for key in keys.subtracting(before) {
            if entriesBySource[key] == nil { dueTimesBySource[key] = now }
            let wasUnused = entriesBySource[key]?.dependentPoolNames.isEmpty ?? true
            entriesBySource[key, default: SourceEntry(nextLookupTime: now)].dependentPoolNames.insert(pool)
            if wasUnused, dueTimesBySource[key] != nil { dueTimesBySource[key] = entriesBySource[key]?.nextLookupTime }
        }
    }

    /// Returns up to `limit` discovery sources that are due for a lookup, most overdue first.
    ///
    /// Also evicts cached results that have long been unused.
    mutating func takeDueSources(at now: ContinuousClock.Instant, limit: Int) -> [Key] {
        var due: [(key: Key, time: ContinuousClock.Instant)] = []
        for (key, time) in dueTimesBySource where time <= now { due.append((key, time)) }
        guard !due.isEmpty else { return [] }
        let forgotten = due.filter { entriesBySource[$0.key]?.dependentPoolNames.isEmpty ?? true }
        for (key, _) in forgotten { (entriesBySource[key], dueTimesBySource[key]) = (nil, nil) }
        if !forgotten.isEmpty { due.removeAll { dueTimesBySource[$0.key] == nil } }
        if due.count > limit { due.sort { $0.time < $1.time } }
        let begun = due.prefix(max(0, limit)).map(\.key)
        for key in begun {
            dueTimesBySource[key] = nil
            entriesBySource[key]?.lastLookupTime = now
        }
        return begun
    }

    /// Records the result of a discovery lookup, or the entries from other cluster members if it failed.
    ///
    /// `jitter`, from 0 to 1, spreads out later lookups. `customInterval` overrides ``lookupIntervalRange`` for this
    /// source.
    mutating func recordLookupResult(
        _ result: DiscoveryResult<Value>,
        peerFallback fromPeers: DiscoveryEntriesWithAge<Value>? = nil,
        for key: Key,
        at now: ContinuousClock.Instant,
        jitter: Double,
        lookupIntervalRange customInterval: ClosedRange<Duration>? = nil
    ) -> DiscoveryLookupOutcome {
        guard var list = entriesBySource[key] else { return DiscoveryLookupOutcome() }
        let before = list.cached
        let hasChanged = list.cached.recordLookupResult(
            result,
            peerFallback: fromPeers,
            at: now,
            stalePolicy: stalePolicy
        )
        list.failedLookupCount += list.cached.lastLookupFailure == nil ? 0 : 1
        list.consecutiveFailures =
            list.cached.lastLookupFailure?.isEmptyResult == false ? list.consecutiveFailures + 1 : 0
        list.nextLookupTime =
            now
            + nextLookupDelay(
                after: result,
                failures: list.consecutiveFailures,
                jitter: jitter,
                within: customInterval ?? lookupIntervalRange
            )
        entriesBySource[key] = list
        dueTimesBySource[key] = list.dependentPoolNames.isEmpty ? now + Self.unusedSourceRetention : list.nextLookupTime
        var outcome = DiscoveryLookupOutcome(affectedPools: hasChanged ? list.dependentPoolNames : [])
        if let problem = list.cached.lastLookupFailure {
            let kept = list.cached.values.count
            // Also log when the number of cached entries changes, which happens when stale entries expire.
            if problem != before.lastLookupFailure || kept != before.values.count {
                outcome.event = .problem(problem.reason, kept: kept)
            }
        } else if before.lastLookupFailure != nil {
            outcome.event = .recovered
        }
        return outcome
    }

    /// Schedules the earliest allowed lookup of a source whose cached result may be outdated.
    mutating func scheduleEarlyRefresh(_ key: Key, at now: ContinuousClock.Instant) {
        guard let list = entriesBySource[key], !list.dependentPoolNames.isEmpty, let due = dueTimesBySource[key] else {
            return
        }
        let earliest = list.lastLookupTime.map { max(now, $0 + lookupIntervalRange.lowerBound) } ?? now
        dueTimesBySource[key] = min(due, earliest)
    }

    /// Schedules an early lookup for each of the pool's discovery sources that has no entries.
    mutating func scheduleRefreshOfEmptySources(of pool: String, at now: ContinuousClock.Instant) {
        for key in sources(ofPool: pool) where entriesBySource[key]?.cached.values.isEmpty ?? false {
            scheduleEarlyRefresh(key, at: now)
        }
    }

    /// The delay until the next lookup: the TTL, or an exponential backoff after failures.
    private func nextLookupDelay(
        after result: DiscoveryResult<Value>,
        failures: Int,
        jitter: Double,
        within interval: ClosedRange<Duration>
    ) -> Duration {
        let wanted =
            switch result {
            case .found(_, let lifetime), .foundLocally(_, let lifetime), .none(_, let lifetime): lifetime
            case .failed: interval.lowerBound * (1 << min(max(0, failures - 1), 10))
            }
        // Subtract up to 20% as jitter, so that lookups that started together do not stay synchronized.
        let wait = min(wanted, interval.upperBound) * (1 - 0.2 * jitter)
        return max(wait, interval.lowerBound)
    }
}
