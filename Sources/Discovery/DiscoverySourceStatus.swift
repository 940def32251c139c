/// The status of one source of a pool's backends: a hostname, an SRV name, a file or a URL.
package struct DiscoverySourceStatus: Sendable, Equatable {
    package enum Kind: String, Sendable {
        /// The addresses of a host name.
        case host
        case srv
        case file
        case url
    }

    package enum State: String, Sendable {
        /// The latest lookup succeeded, so the backend list is up to date.
        case current
        /// The latest lookup failed or was empty, so the previous backend list stays in use.
        case held
        case missing
        /// The first lookup has not completed yet.
        case unknown
    }

    package var pool: String
    package var kind: Kind
    /// The hostname, SRV name, file path, or URL with its query redacted.
    package var name: String
    /// Whether the list is up to date.
    package var state: State
    /// The number of addresses, records or backends in the list.
    package var count: Int
    /// The time since the last successful lookup, or nil if none has succeeded.
    package var age: Duration?
    /// The number of lookups that failed or returned no entries.
    package var failureCount: Int
    /// Why the latest lookup failed or was empty, or nil if it succeeded.
    package var error: String?
}

extension Discovery.StateMachine {
    /// The status of every pool's discovery sources, sorted by pool.
    func sourceStatuses(at now: ContinuousClock.Instant) -> [DiscoverySourceStatus] {
        poolNames.flatMap { pool in
            statuses(.file, lists.fileLists, of: pool, at: now) { $0 }
                + statuses(.url, lists.urlLists, of: pool, at: now, named: \.name)
                + statuses(.srv, lists.srvRecords, of: pool, at: now) { $0 }
                + statuses(.host, lists.hostAddresses, of: pool, at: now) { $0 }
        }
    }

    private func statuses<Key, Value>(
        _ kind: DiscoverySourceStatus.Kind,
        _ lists: WatchedLists<Key, Value>,
        of pool: String,
        at now: ContinuousClock.Instant,
        named name: (Key) -> String
    ) -> [DiscoverySourceStatus] {
        lists.keys(of: pool).sorted { name($0) < name($1) }.compactMap { key in
            guard let list = lists[key] else { return nil }
            let held = list.cached
            let state: DiscoverySourceStatus.State =
                if !held.hasCompletedLookup {
                    .unknown
                } else if held.problem == nil {
                    .current
                } else {
                    held.values.isEmpty ? .missing : .held
                }
            return DiscoverySourceStatus(
                pool: pool,
                kind: kind,
                name: name(key),
                state: state,
                count: held.values.count,
                age: held.lastSuccessTime.map { now - $0 },
                failureCount: list.failureCount,
                error: held.problem?.reason
            )
        }
    }
}
