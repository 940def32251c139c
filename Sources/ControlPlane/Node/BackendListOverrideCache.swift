import ApusConfiguration
import Base
import ConfigurationReader
import Gossip
import Synchronization

/// Forwards operators' backend additions and removals to service discovery.
final class BackendListOverrideCache: Sendable {
    /// A pool's parsed backend additions and removals, with the overrides they were parsed from.
    private struct Entry {
        var overrides: [BackendOverride]
        var additions: [PoolMembershipOverride]
    }

    private let entriesByPool = Mutex<[String: Entry]>([:])
    private let onChange: @Sendable ([String: [PoolMembershipOverride]]) -> Void

    /// Creates a cache that calls `onChange` with the additions and removals of all pools after each change.
    init(onChange: @escaping @Sendable ([String: [PoolMembershipOverride]]) -> Void) {
        self.onChange = onChange
    }

    /// Applies the active overrides, which must be sorted by pool.
    ///
    /// Only changed pools are parsed again, because the others may have thousands of addresses.
    func apply(_ overrides: [BackendOverride]) {
        let additions: [String: [PoolMembershipOverride]]? = self.entriesByPool.withLock { entries in
            var next: [String: Entry] = [:]
            var rest = overrides.filter { $0.kind == .addition }[...]
            var isChanged = false
            while let pool = rest.first?.subject.pool {
                let part = rest.prefix { $0.subject.pool == pool }
                rest = rest.dropFirst(part.count)
                if let known = entries[pool], known.overrides.elementsEqual(part) {
                    next[pool] = known
                } else {
                    let additions = part.compactMap { PoolMembershipOverride($0) }
                    next[pool] = Entry(overrides: Array(part), additions: additions)
                    isChanged = true
                }
            }
            guard isChanged || next.count != entries.count else { return nil }
            entries = next
            return next.mapValues(\.additions)
        }
        if let additions { self.onChange(additions) }
    }
}

extension PoolMembershipOverride {
    /// Converts an override that adds or removes a backend.
    ///
    /// Returns nil for an address format from a newer release.
    fileprivate init?(_ backendOverride: BackendOverride) {
        guard let address = try? Endpoint.parseBackend(backendOverride.subject.backend),
            let value = backendOverride.value
        else {
            return nil
        }
        self.init(
            address: address,
            change: value == BackendOverride.removedFromPoolValue ? .removed : .added(weight: Int(value))
        )
    }
}
