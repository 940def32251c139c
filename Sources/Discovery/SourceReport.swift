/// The state of a list that some of a pool's backends are made from.
package struct SourceReport: Sendable, Equatable {
    package enum Kind: String, Sendable {
        /// The addresses of a host name.
        case host
        case srv
        case file
        case url
    }

    package enum State: String, Sendable {
        /// The last look-up returned it.
        case current
        /// The last look-up did not return a list, so the one before stays in use.
        case held
        case missing
        /// No look-up has ended yet.
        case unknown
    }

    package var pool: String
    package var kind: Kind
    /// The host name, the name of the records, the file's path, or the URL without what its query says.
    package var name: String
    /// Whether the list is up to date.
    package var state: State
    /// The number of addresses, records or backends in it.
    package var count: Int
    /// Time since a look-up last returned it; nil when none ever did.
    package var age: Duration?
    /// The number of look-ups that brought no list.
    package var failures: Int
    /// Why the last look-up brought none; nil when it did.
    package var error: String?
}

extension Discovery.StateMachine {
    /// The states of all lists that pools need, sorted by pool.
    func report(at now: ContinuousClock.Instant) -> [SourceReport] {
        poolNames.flatMap { pool in
            reports(.file, lists.files, of: pool, at: now) { $0 }
                + reports(.url, lists.remote, of: pool, at: now, named: \.name)
                + reports(.srv, lists.services, of: pool, at: now) { $0 }
                + reports(.host, lists.hosts, of: pool, at: now) { $0 }
        }
    }

    private func reports<Key, Value>(
        _ kind: SourceReport.Kind,
        _ lists: WatchedLists<Key, Value>,
        of pool: String,
        at now: ContinuousClock.Instant,
        named name: (Key) -> String
    ) -> [SourceReport] {
        lists.keys(of: pool).sorted { name($0) < name($1) }.compactMap { key in
            guard let list = lists[key] else { return nil }
            let held = list.held
            let state: SourceReport.State =
                if !held.isKnown {
                    .unknown
                } else if held.trouble == nil {
                    .current
                } else {
                    held.values.isEmpty ? .missing : .held
                }
            return SourceReport(
                pool: pool,
                kind: kind,
                name: name(key),
                state: state,
                count: held.values.count,
                age: held.confirmed.map { now - $0 },
                failures: list.failures,
                error: held.trouble?.reason
            )
        }
    }
}
