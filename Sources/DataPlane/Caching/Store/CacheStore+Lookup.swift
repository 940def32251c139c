import Synchronization

/// Decides whether a request is served from the store, waits for a fetch or starts one.
extension CacheStore {
    /// How far a request that finds no usable response can share a fetch.
    package enum Role {
        /// It waits for a running fetch, or else starts one that others may wait for.
        case waiter
        /// Its first wait has timed out, so it takes a stale response, and waits on only for a key that is storable.
        case lateWaiter
        /// It has waited enough, and starts a fetch in any case.
        case fetcher
        /// It goes to the backend unchanged, as HEAD and range requests do.
        case passer
    }

    package enum Lookup {
        case fresh(CacheEntry)
        /// An expired response to serve, and the fetch to run in the background, if one is due.
        case stale(CacheEntry, refresh: CacheFetch?, hidesFailure: Bool)
        case wait(CacheFetch)
        case fetch(CacheFetch)
    }

    private static let minRefreshInterval: UInt64 = Freshness.second
    /// How long after a failed fetch the backends are assumed to be failing still.
    private static let failureTime: UInt64 = 60 * Freshness.second
    /// How long a body may have been arriving at a fetch's deadline, before the waiters would rather stream it.
    private static let slowBodyTime: UInt64 = Freshness.second

    /// Looks up a request; `request` is the head that the backend would receive.
    ///
    /// With a `watchedKey`, entries from earlier definitions of the pool are served as stale, and refreshed.
    package func lookUp(
        _ key: CacheKey,
        request: UnsafeRawBufferPointer,
        as role: Role,
        hasValidators: Bool = false,
        watchedKey: PurgeKey? = nil,
        now: UInt64
    ) -> Lookup {
        var variantKey: CacheKey?
        while true {
            var vary: Vary?
            let lookup: Lookup? = self.shard(of: variantKey ?? key).state.withLock { shard in
                let slot: CacheSlot? = shard.slots[variantKey ?? key]
                slot?.countUse()
                switch slot?.content {
                case .entry(let entry)
                where now < entry.freshness.freshUntil && !self.isPurged(entry) && !entry.predates(watchedKey):
                    return .fresh(entry)
                case .variants(let found) where variantKey == nil:
                    vary = found
                    return nil
                default:
                    let passes: Bool = slot?.preventsWaiting(hasValidators: hasValidators, at: now) == true
                    return self.miss(
                        key,
                        variantKey,
                        slot,
                        as: passes ? .passer : role,
                        watchedKey,
                        in: &shard,
                        now: now
                    )
                }
            }
            if let lookup { return lookup }
            variantKey = vary?.variant(of: key, for: request)
        }
    }

    private func miss(
        _ key: CacheKey,
        _ variantKey: CacheKey?,
        _ slot: CacheSlot?,
        as role: Role,
        _ watchedKey: PurgeKey?,
        in shard: inout Shard.State,
        now: UInt64
    ) -> Lookup {
        // Read the number first, so that a revalidation cannot miss a purge that the check below does not see.
        let lastPurge: UInt64 = self.lastPurge
        let expired: CacheEntry? = slot?.entry.flatMap { self.isPurged($0) ? nil : $0 }
        // What happens under one watched definition says nothing about another.
        let shared: SharedFetches? = shard.fetches[variantKey ?? key].flatMap {
            $0.latest.watchedKey == watchedKey ? $0 : nil
        }
        let failedAt: UInt64? = slot?.failure.flatMap { $0.watchedKey == watchedKey ? $0.time : nil }
        let running: CacheFetch? = shared?.latest
        let isOverdue: Bool = running.map { now >= $0.deadline || role == .lateWaiter } ?? false
        let hasFallback: Bool = expired.map { now < $0.freshness.fallbackUntil } ?? false
        let isStorable: Bool = slot?.isStorable == true
        func begin(_ kind: CacheFetch.Kind) -> CacheFetch {
            let fetch: CacheFetch = CacheFetch(
                key: key,
                variantKey: variantKey,
                expired: expired,
                kind: kind,
                isStorable: isStorable,
                watchedKey: watchedKey,
                lastPurge: lastPurge,
                now: now
            )
            if kind == .shared {
                shard.fetches[fetch.variantKey] = SharedFetches(latest: fetch, bodyStartedAt: shared?.bodyStartedAt)
            }
            return fetch
        }

        if let expired, let slot {
            let isFailing: Bool = failedAt.map { running != nil || now < $0 + Self.failureTime } ?? false
            if now < expired.freshness.refreshableUntil || hasFallback && (isFailing || isOverdue) {
                let isDue: Bool = running == nil && failedAt.map { now >= $0 + Self.minRefreshInterval } ?? true
                // A new definition that hangs would not time out before the rollout moves on.
                let usualTime: UInt64 = expired.freshness.receivedAt - min(slot.fetchedAt, expired.freshness.receivedAt)
                let hangs: Bool =
                    shared?.bodyStartedAt == nil
                    && running.map { $0.testsDefinition && now >= $0.deadline + 2 * usualTime } == true
                return .stale(expired, refresh: isDue ? begin(.shared) : nil, hidesFailure: isFailing || hangs)
            }
        }
        guard role != .passer else { return .fetch(begin(.unchanged)) }
        guard slot?.entry?.isWorthWaiting != false else {
            // Nobody waits for this fetch, but its deadline shows when to serve the stale response.
            return .fetch(begin(running == nil && hasFallback ? .shared : .unshared))
        }
        guard let running else { return .fetch(begin(.shared)) }
        guard role != .fetcher else { return .fetch(begin(.unshared)) }
        guard isOverdue else { return .wait(running) }
        let hasSlowBody: Bool = shared?.bodyStartedAt.map { now >= $0 + Self.slowBodyTime } ?? false
        guard isStorable, !hasSlowBody else { return .fetch(begin(.unshared)) }
        // Each deadline starts one more fetch, so that one hung backend does not block everyone.
        return now < running.deadline ? .wait(running) : .fetch(begin(.shared))
    }

    /// Whether a request that has waited for a fetch may have its response.
    ///
    /// `lastPurge` is the number at the request's arrival. A later purge does not concern the request, so constant
    /// purging cannot keep it waiting.
    package func mayShare(
        _ entry: CacheEntry,
        of fetch: CacheFetch,
        with request: UnsafeRawBufferPointer,
        lastPurge: UInt64
    ) -> Bool {
        entry.freshness.isShareable && entry.key == entry.vary?.variant(of: fetch.key, for: request) ?? fetch.key
            && !self.isPurged(entry, before: lastPurge)
    }

    /// Whether an entry is purged, possibly by a purge with at most this number.
    package func isPurged(_ entry: CacheEntry, before lastPurge: UInt64) -> Bool {
        entry.checkedPurge.load(ordering: .relaxed) < lastPurge && self.isPurged(entry)
    }

    /// Returns the expired response to serve in place of a fetch's failure, if `stale-if-error` allows one.
    package func fallback(for fetch: CacheFetch, now: UInt64) -> CacheEntry? {
        // Another fetch may have replaced or deleted the entry in the meantime.
        let entry: CacheEntry? = self.shard(of: fetch.variantKey).state.withLock { $0.slots[fetch.variantKey]?.entry }
        return entry.flatMap { now < $0.freshness.fallbackUntil && !self.isPurged($0) ? $0 : nil }
    }
}
