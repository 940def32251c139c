/// The pools to recompute and the event to log after a discovery lookup.
struct LookupEffects: Sendable, Equatable {
    /// Pools whose backends may have changed.
    var affectedPools: Set<String> = []
    var event: DiscoveryEvent?
}

/// A change in a list's state, logged once.
enum DiscoveryEvent: Sendable, Equatable {
    /// The lookup failed or was empty.
    ///
    /// `kept` is the number of stale entries that stay in use.
    case problem(String, kept: Int)
    case recovered
}

/// Caches the results of one kind of discovery source, such as SRV names, and schedules their lookups.
struct WatchedLists<Key: Hashable & Sendable, Value: Sendable & Equatable>: Sendable {
    /// One discovery source's cached result and lookup schedule.
    struct List: Sendable {
        fileprivate(set) var cached = CachedList<Value>()
        /// The names of the pools that use the list.
        fileprivate(set) var pools: Set<String> = []
        /// The number of lookups that failed or returned no entries.
        fileprivate(set) var failureCount = 0
        /// The number of consecutive failed lookups.
        fileprivate var consecutiveFailures = 0
        fileprivate var lastLookupTime: ContinuousClock.Instant?
        fileprivate var nextLookupTime: ContinuousClock.Instant
    }

    /// How long an unused list is kept, so that it is available after a rejected reload or when an address returns.
    private static var unusedListRetention: Duration { .seconds(60) }

    /// The shortest and the longest time between two lookups of a list.
    var lookupIntervalRange: ClosedRange<Duration>
    /// How long a stale list stays in use.
    var stalePolicy: StaleListPolicy
    private var lists: [Key: List] = [:]
    /// The time of each source's next lookup, or of its eviction if no pool uses it.
    ///
    /// Sources with a lookup in flight have no entry.
    private var schedule: [Key: ContinuousClock.Instant] = [:]
    private var keysByPool: [String: Set<Key>] = [:]

    init(lookupIntervalRange: ClosedRange<Duration>, stalePolicy: StaleListPolicy) {
        self.lookupIntervalRange = lookupIntervalRange
        self.stalePolicy = stalePolicy
    }

    /// Whether no discovery source of this kind is in use or still cached.
    var isEmpty: Bool { lists.isEmpty }

    /// Whether every source in use has completed at least one lookup, successfully or not.
    var allHaveResults: Bool { lists.values.allSatisfy { $0.cached.hasCompletedLookup || $0.pools.isEmpty } }

    /// The pool's discovery sources that have never been loaded.
    func unloadedKeys(of pool: String) -> [Key] { keys(of: pool).filter { lists[$0]?.cached.wasLoaded == false } }

    /// The cached state of a discovery source, or nil if it is not watched.
    subscript(key: Key) -> List? { lists[key] }

    func keys(of pool: String) -> Set<Key> { keysByPool[pool] ?? [] }

    /// Sets the discovery sources that a pool depends on.
    mutating func setRequired(_ keys: Set<Key>, for pool: String, at now: ContinuousClock.Instant) {
        let before = keysByPool[pool] ?? []
        guard keys != before else { return }
        keysByPool[pool] = keys.isEmpty ? nil : keys
        for key in before.subtracting(keys) {
            lists[key]?.pools.remove(pool)
            if lists[key]?.pools.isEmpty == true, schedule[key] != nil {
                schedule[key] = now + Self.unusedListRetention
            }
        }
        for key in keys.subtracting(before) {
            if lists[key] == nil { schedule[key] = now }
            let wasUnused = lists[key]?.pools.isEmpty ?? true
            lists[key, default: List(nextLookupTime: now)].pools.insert(pool)
            if wasUnused, schedule[key] != nil { schedule[key] = lists[key]?.nextLookupTime }
        }
    }

    /// Returns up to `limit` due lists, most overdue first, and evicts lists that have long been unused.
    mutating func takeDueKeys(at now: ContinuousClock.Instant, limit: Int) -> [Key] {
        var due: [(key: Key, time: ContinuousClock.Instant)] = []
        for (key, time) in schedule where time <= now { due.append((key, time)) }
        guard !due.isEmpty else { return [] }
        let forgotten = due.filter { lists[$0.key]?.pools.isEmpty ?? true }
        for (key, _) in forgotten { (lists[key], schedule[key]) = (nil, nil) }
        if !forgotten.isEmpty { due.removeAll { schedule[$0.key] == nil } }
        if due.count > limit { due.sort { $0.time < $1.time } }
        let begun = due.prefix(max(0, limit)).map(\.key)
        for key in begun {
            schedule[key] = nil
            lists[key]?.lastLookupTime = now
        }
        return begun
    }

    /// Records a lookup result, or the peers' list on failure.
    ///
    /// `jitter`, from 0 to 1, spreads out later lookups. `customInterval` overrides ``lookupIntervalRange`` for this
    /// list.
    mutating func receive(
        _ result: DiscoveryResult<Value>,
        or fromPeers: AgedList<Value>? = nil,
        for key: Key,
        at now: ContinuousClock.Instant,
        jitter: Double,
        lookupIntervalRange customInterval: ClosedRange<Duration>? = nil
    ) -> LookupEffects {
        guard var list = lists[key] else { return LookupEffects() }
        let before = list.cached
        let hasChanged = list.cached.receive(result, or: fromPeers, at: now, hold: stalePolicy)
        list.failureCount += list.cached.problem == nil ? 0 : 1
        list.consecutiveFailures = list.cached.problem?.isEmptyResult == false ? list.consecutiveFailures + 1 : 0
        list.nextLookupTime =
            now
            + nextLookupDelay(
                after: result,
                failures: list.consecutiveFailures,
                jitter: jitter,
                within: customInterval ?? lookupIntervalRange
            )
        lists[key] = list
        schedule[key] = list.pools.isEmpty ? now + Self.unusedListRetention : list.nextLookupTime
        var outcome = LookupEffects(affectedPools: hasChanged ? list.pools : [])
        if let problem = list.cached.problem {
            let kept = list.cached.values.count
            // The expiry of the stale list is also reported.
            if problem != before.problem || kept != before.values.count {
                outcome.event = .problem(problem.reason, kept: kept)
            }
        } else if before.problem != nil {
            outcome.event = .recovered
        }
        return outcome
    }

    /// Schedules the earliest allowed lookup of a source whose cached result may be outdated.
    mutating func refreshSoon(_ key: Key, at now: ContinuousClock.Instant) {
        guard let list = lists[key], !list.pools.isEmpty, let due = schedule[key] else { return }
        let earliest = list.lastLookupTime.map { max(now, $0 + lookupIntervalRange.lowerBound) } ?? now
        schedule[key] = min(due, earliest)
    }

    /// Schedules an early lookup for each of a pool's empty lists.
    mutating func refreshEmptySoon(of pool: String, at now: ContinuousClock.Instant) {
        for key in keys(of: pool) where lists[key]?.cached.values.isEmpty ?? false { refreshSoon(key, at: now) }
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
            case .found(_, let lifetime), .none(_, let lifetime): lifetime
            case .failed: interval.lowerBound * (1 << min(max(0, failures - 1), 10))
            }
        // Subtract up to 20% as jitter, so that lookups that started together do not stay synchronized.
        let wait = min(wanted, interval.upperBound) * (1 - 0.2 * jitter)
        return max(wait, interval.lowerBound)
    }
}
