import ApusConfiguration
import Gossip

/// Assigns operators' drains and weights to this node's pools and backends, following their servers through renames.
///
/// Within its pool, an override applies to the backend with its target's address, or else to the one with its name. If
/// the pool is gone, it applies in the pools that have that address and did not have it beside the old pool.
struct OverrideTable {
    /// One version of a pool's backends.
    final class PoolEntry {
        let name: String
        /// Whether the pool is from Docker or Kubernetes, where a new name at an old address is another server.
        let isDynamic: Bool
        private let backends: [Pool.Backend]
        fileprivate lazy var index: BackendNameIndex = BackendNameIndex(self.backends)

        init(_ pool: Pool, backends: [Pool.Backend]) {
            self.name = pool.name
            self.isDynamic = pool.origin != nil
            self.backends = backends
        }
    }

    /// The registered pools by name; ``regroup(_:)`` must follow when a name is added or removed.
    var pools: [String: PoolEntry] = [:]
    private(set) var all: [BackendOverride] = []
    private var overridesByPool: [String: [BackendOverride]] = [:]
    /// The overrides whose pool may have been renamed.
    private var orphans: [BackendOverride] = []

    /// Sets the active overrides, and returns a predicate for the pools in which they may have changed.
    mutating func regroup(_ overrides: [BackendOverride]) -> (String) -> Bool {
        let (oldGroups, oldOrphans): ([String: [BackendOverride]], [BackendOverride]) = (
            self.overridesByPool, self.orphans
        )
        self.all = overrides
        self.overridesByPool = [:]
        self.orphans = []
        for backendOverride in overrides where backendOverride.kind == .override {
            let targets: [BackendOverride.Target] = backendOverride.targets
            self.overridesByPool[backendOverride.subject.pool, default: []].append(backendOverride)
            for target in targets where target.pool != backendOverride.subject.pool {
                self.overridesByPool[target.pool, default: []].append(backendOverride)
            }
            if targets.contains(where: self.isOrphaned) { self.orphans.append(backendOverride) }
        }

        let (groups, haveOrphansChanged): ([String: [BackendOverride]], Bool) = (
            self.overridesByPool, self.orphans != oldOrphans
        )
        return { haveOrphansChanged || groups[$0] != oldGroups[$0] }
    }

    /// Returns the overrides that apply in a pool under its current names, the newest last.
    func overrides(in pool: PoolEntry) -> [BackendOverride] {
        let candidates: [BackendOverride] =
            self.overridesByPool[pool.name, default: []] + (pool.isDynamic ? [] : self.orphans)
        var found: [BackendOverride] = []
        for var backendOverride in candidates {
            guard let name = self.backendName(for: backendOverride, in: pool) else { continue }
            backendOverride.subject.pool = pool.name
            backendOverride.subject.backend = name
            backendOverride.targets = []
            found.append(backendOverride)
        }
        return found.sorted { $1.supersedes($0) }
    }

    /// Returns the overrides whose targets have changed, with the new ones.
    ///
    /// An override that applies to no backend keeps its targets, since its server may return.
    func retargeted() -> [BackendOverride] {
        self.all.compactMap { backendOverride in
            guard backendOverride.kind == .override else { return nil }
            let names: Set<String> =
                backendOverride.targets.contains(where: self.isOrphaned)
                ? Set(self.pools.keys) : Set(backendOverride.targets.map(\.pool) + [backendOverride.subject.pool])
            var updated: BackendOverride = backendOverride
            updated.targets = names.compactMap { name -> BackendOverride.Target? in
                let backend: String? = self.pools[name].flatMap { self.backendName(for: backendOverride, in: $0) }
                return backend.flatMap { self.target(named: $0, inPool: name) }
            }.sorted { $0.pool < $1.pool }
            return updated.targets.isEmpty || updated.targets == backendOverride.targets ? nil : updated
        }
    }

    /// Describes the server that a name stands for, or returns nil if overrides cannot follow it.
    func target(named name: String, inPool poolName: String) -> BackendOverride.Target? {
        guard let pool = self.pools[poolName], !pool.isDynamic, let address = pool.index.addressesByName[name]
        else { return nil }
        let others: [PoolKey] = self.pools.values
            .filter { $0 !== pool && !$0.isDynamic && $0.index.name(at: address) != nil }
            .map { GossipKeyHasher.poolKey($0.name) }
        return BackendOverride.Target(
            pool: poolName,
            backend: name,
            address: address,
            otherPools: others.count <= BackendOverride.Target.maxOtherPools ? others.sorted() : nil
        )
    }

    private func isOrphaned(_ target: BackendOverride.Target) -> Bool {
        target.otherPools != nil && self.pools[target.pool] == nil
    }

    /// Returns the name by which an override applies in a pool, if it does.
    private func backendName(for backendOverride: BackendOverride, in pool: PoolEntry) -> String? {
        let isSubjectPool: Bool = backendOverride.subject.pool == pool.name
        guard !backendOverride.targets.isEmpty, !pool.isDynamic else {
            return isSubjectPool ? backendOverride.subject.backend : nil
        }
        if let target = backendOverride.targets.first(where: { $0.pool == pool.name }) {
            return pool.index.name(of: target)
        }

        let key: PoolKey = GossipKeyHasher.poolKey(pool.name)
        for target in backendOverride.targets
        where self.pools[target.pool] == nil && target.otherPools?.contains(key) != true {
            if isSubjectPool { return pool.index.name(of: target) }
            if target.otherPools != nil, let name = pool.index.name(atAddressOf: target) { return name }
        }
        return nil
    }
}
