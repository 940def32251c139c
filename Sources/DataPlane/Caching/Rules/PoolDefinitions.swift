package import ApusConfiguration
import Synchronization

/// Tracks how rollouts change the backends of each pool, so that a stored response shows which definition it came from.
///
/// Each definition is a local purge key. It is not in the cache key, or scaling a pool would empty the cache. Reloads and
/// service discovery change no definition.
package final class PoolDefinitions: Sendable {
    /// The settings that decide which servers a pool reaches.
    private struct Definition: Equatable {
        let backends: [Pool.Backend]
        let sources: [Pool.BackendSource]
        let sourceAddresses: [String]
        let tls: Pool.TLS?
        let isHTTP2: Bool
        let proxyProtocol: Pool.SendProxy?

        init(_ pool: Pool) {
            (self.backends, self.sources, self.sourceAddresses) = (
                pool.backends, pool.backendSources, pool.sourceAddresses
            )
            (self.tls, self.isHTTP2, self.proxyProtocol) = (pool.tls, pool.isHTTP2, pool.proxyProtocolVersion)
        }
    }

    private struct Version {
        let definition: Definition
        let key: PurgeKey
    }

    private struct State {
        /// The versions of each pool that a rollout has changed, ending with the current one.
        var versions: [String: [Version]] = [:]
        /// The pools whose current version belongs to a rollout that is not yet committed.
        var watched: Set<String> = []
    }

    private static let maxVersions: Int = 16
    /// The epoch in the key of a response that was fetched during a change, and so may come from either definition.
    private static let unknownEpoch: Int = -1

    private let store: CacheStore
    private let state: Mutex<State> = Mutex(State())
    private let currentEpoch: Atomic<Int> = Atomic(0)
    /// Whether any pool is watched, which hits can read without the lock.
    private let isWatching: Atomic<Bool> = Atomic(false)

    package init(store: CacheStore) { self.store = store }

    /// A number that rises when a change begins and when it ends, and so is odd during one.
    package var epoch: Int { self.currentEpoch.load(ordering: .sequentiallyConsistent) }

    package var hasWatchedPools: Bool { self.isWatching.load(ordering: .relaxed) }

    /// Returns the key for a pool's response to a fetch that began in `epoch`.
    package func key(of pool: String, since epoch: Int) -> PurgeKey {
        self.state.withLock { state in
            guard epoch == self.epoch, epoch.isMultiple(of: 2) else { return Self.key(pool, epoch: Self.unknownEpoch) }
            return state.versions[pool]?.last?.key ?? Self.key(pool, epoch: 0)
        }
    }

    /// Returns the key of a pool's definition, if a rollout is still trying it out.
    package func watchedKey(of pool: String) -> PurgeKey? {
        self.state.withLock { $0.watched.contains(pool) ? $0.versions[pool]?.last?.key : nil }
    }

    /// Records that the node is about to apply another revision.
    package func beginChange() { self.currentEpoch.add(1, ordering: .sequentiallyConsistent) }

    /// Records the result of that attempt; a rollback purges the definitions that it undoes.
    package func endChange(from old: Configuration, to new: Configuration, isWatched: Bool, isRollback: Bool) {
        let (before, after) = (Self.definitions(in: old), Self.definitions(in: new))
        let changed: Set<String> = Set(before.keys).union(after.keys).filter { before[$0] != after[$0] }
        var undone: [PurgeKey] = []
        self.state.withLock { state in
            let epoch: Int = self.currentEpoch.add(1, ordering: .sequentiallyConsistent).newValue
            for pool in changed {
                let initial: [Version] =
                    before[pool].map { [Version(definition: $0, key: Self.key(pool, epoch: 0))] } ?? []
                var versions: [Version] = state.versions.removeValue(forKey: pool) ?? initial
                if isRollback { undone.append(Self.key(pool, epoch: Self.unknownEpoch)) }
                while isRollback, let last = versions.last, last.definition != after[pool] {
                    undone.append(versions.removeLast().key)
                }
                guard let definition = after[pool] else { continue }
                if versions.last?.definition != definition {
                    versions.append(Version(definition: definition, key: Self.key(pool, epoch: epoch)))
                }
                state.versions[pool] = versions.suffix(Self.maxVersions)
            }
            state.watched = isWatched ? state.watched.union(changed) : []
            self.isWatching.store(!state.watched.isEmpty, ordering: .relaxed)
        }
        if !undone.isEmpty { self.store.purge(undone) }
    }

    /// Records that the node's revision is committed.
    package func endWatch() {
        self.state.withLock { state in
            state.watched = []
            self.isWatching.store(false, ordering: .relaxed)
        }
    }

    private static func definitions(in configuration: Configuration) -> [String: Definition] {
        Dictionary(configuration.pools.map { ($0.name, Definition($0)) }) { first, _ in first }
    }

    private static func key(_ pool: String, epoch: Int) -> PurgeKey {
        var hasher: Hasher = Hasher()
        hasher.combine(epoch)
        hasher.combine(pool)
        return PurgeKey(localHash: hasher.finalize())
    }
}
