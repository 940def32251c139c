import Synchronization

/// A request to a backend whose response may be stored, and for which requests on any thread may wait.
///
/// Its owner must end it with ``CacheStore/end(_:_:now:)``.
package final class CacheFetch: Sendable {
    package enum Kind: Sendable {
        /// Other requests may wait for the fetch.
        case shared
        case unshared
        /// The fetch is unshared, and the backend gets the request as it is, including the client's validators.
        case unchanged
    }

    package enum Outcome: Sendable {
        case complete(CacheEntry)
        /// The response cannot be stored, and so probably neither can the next one.
        case unshareable
        /// A 304 for the client's own validators shows that the whole response could be stored.
        case storable
        /// A 304 for the client's own validators has no lifetime, though the whole response may have one.
        case notModified
        case failed
        /// The fetch says nothing about the response, for example because its client has left.
        case abandoned
    }

    private enum State {
        case running(waiters: [@Sendable (Outcome) -> Void])
        case ended(Outcome)
    }

    /// How long after the start of a fetch its waiters look for another way, in nanoseconds.
    package static let maxWait: UInt64 = 5 * Freshness.second

    let key: CacheKey
    /// The key with the values of the headers by which earlier responses varied.
    let variantKey: CacheKey
    /// The stored response that this fetch is to replace or confirm.
    package let expired: CacheEntry?
    package let kind: Kind
    /// Whether the key has a stored response, or is known to be storable.
    package let isKeyKnown: Bool
    /// The pool's definition, if a rollout is trying it out; see ``PoolDefinitions``.
    let watchedKey: PurgeKey?
    let startedAt: UInt64
    /// The number of the last purge before the fetch began.
    let lastPurge: UInt64
    private let state: Mutex<State> = Mutex(.running(waiters: []))

    init(
        key: CacheKey,
        variantKey: CacheKey?,
        expired: CacheEntry?,
        kind: Kind,
        isStorable: Bool,
        watchedKey: PurgeKey?,
        lastPurge: UInt64,
        now: UInt64
    ) {
        self.isKeyKnown = isStorable || expired != nil
        (self.key, self.watchedKey) = (key.compacted, watchedKey)
        self.variantKey = variantKey?.compacted ?? self.key
        (self.expired, self.kind, self.lastPurge, self.startedAt) = (expired, kind, lastPurge, now)
    }

    /// The time at which the waiters get a stale response, or at least one of them goes to the backend.
    package var deadline: UInt64 { self.startedAt + Self.maxWait }

    /// Whether the request drops the client's validators, to get a response that is known to be storable.
    package var dropsValidators: Bool { self.kind != .unchanged && self.isKeyKnown }

    /// Whether the fetch replaces a response from before the pool's watched definition.
    package var testsDefinition: Bool { self.expired?.predates(self.watchedKey) == true }

    func hasWaiters(at now: UInt64) -> Bool {
        // At the deadline, the waiters need a moment to move to the next fetch.
        now < self.deadline + Freshness.second
            && self.state.withLock { if case .running(let waiters) = $0 { !waiters.isEmpty } else { false } }
    }

    /// Calls `waiter` on the thread that ends the fetch, or now if it has ended.
    package func whenEnded(_ waiter: @escaping @Sendable (Outcome) -> Void) {
        let outcome: Outcome? = self.state.withLock { state in
            switch state {
            case .ended(let outcome): return outcome
            case .running(var waiters):
                // Dropping the other reference avoids a copy of the array for each waiter.
                state = .ended(.abandoned)
                waiters.append(waiter)
                state = .running(waiters: waiters)
                return nil
            }
        }
        if let outcome { waiter(outcome) }
    }

    /// Gives the current waiters the outcome of another fetch for the same key.
    func releaseWaiters(with outcome: Outcome) {
        let released: [@Sendable (Outcome) -> Void] = self.state.withLock { state in
            guard case .running(let waiters) = state else { return [] }
            state = .running(waiters: [])
            return waiters
        }
        for waiter in released { waiter(outcome) }
    }

    func wakeWaiters(with outcome: Outcome) {
        guard case .running(let waiters) = self.state.withLock({ exchange(&$0, with: .ended(outcome)) }) else {
            preconditionFailure("a fetch ended twice")
        }
        for waiter in waiters { waiter(outcome) }
    }
}
