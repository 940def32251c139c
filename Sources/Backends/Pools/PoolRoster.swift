package import ApusConfiguration
import Gossip

/// The list of a pool's backends, until it changes, and what follows from it.
///
/// Picks, checks and the cluster's counts refer to a backend by its index in this list.
package final class PoolRoster: Sendable {
    /// A list of up to so many backends is searched key by key, which saves the memory of a table.
    private static let searchedMax = 8

    /// The backends as configured, or as the source outside of the configuration that keeps the list has them.
    package let configured: [Pool.Backend]
    /// What event loops share of each.
    package let backends: [BackendShared]
    /// The keys by which the cluster knows them.
    let keys: [BackendKey]
    /// The number of this list: each list of a pool has one more than the one before.
    package let number: Int
    /// By backend, its index in the list before; nil for one that was not there.
    package let formerIndices: [Int?]
    /// By key, the backends' indices; empty for a short list.
    private let indices: [BackendKey: Int]
    /// Whether there may be backends that cannot be found now: the list is empty, or a host name has no address.
    package let isIncomplete: Bool
    /// Finds backends by sticky cookies; nil in a pool without.
    package let sticky: StickyTable?
    /// Whether picks go by the cluster's counts (``PoolCoordinator``).
    package let isCoordinated: Bool
    /// Whether the pool or any backend has a `max_connections`, so that a request may have to wait.
    package let hasLimits: Bool
    /// Whether passive health may take a backend out.
    let canEject: Bool
    /// Which failures of backends are reported to the control side, which ejects or checks them; nil when a report would change
    /// nothing.
    package let failureRules: FailureRules?

    /// A list of a pool's backends.
    ///
    /// - Parameters:
    ///   - configured: The list.
    ///   - pool: The pool, whose own list counts for nothing here.
    ///   - previous: The list before: backends with the same name and address go on with their counters.
    ///   - leaving: Backends that have left the pool and still have work: the same holds for them.
    ///   - isClustered: Whether other nodes balance over the same backends.
    ///   - stickyKeys: The keys of sticky cookies.
    ///   - connectFailures: Called with backends that no connection reaches.
    init(
        _ configured: [Pool.Backend],
        of pool: Pool,
        previous: PoolRoster?,
        leaving: [BackendShared] = [],
        isClustered: Bool,
        stickyKeys: KeyRing?,
        connectFailures: @escaping ConnectFailures
    ) {
        self.configured = configured
        let hasLimits = configured.contains { $0.maxConnections != nil }
        let isByLoad = pool.algorithm == .leastConnections || pool.algorithm == .random
        self.isCoordinated = isClustered && (isByLoad || hasLimits)
        self.hasLimits = hasLimits || pool.maxConnections != nil
        // A pool's only backend is never ejected.
        let canEject = configured.count > 1 && (pool.passiveHealth?.maxEjectedPercent ?? 0) > 0
        self.canEject = canEject
        let isOfUse = canEject || pool.healthCheck != nil
        self.failureRules = isOfUse ? FailureRules(pool.passiveHealth ?? .defaults) : nil
        let former = configured.indices(in: previous?.configured ?? []).enumerated().map { index, former -> Int? in
            former.flatMap { previous?.backends[$0].endpoint == configured[index].address ? $0 : nil }
        }
        self.number = (previous?.number ?? 0) + 1
        self.formerIndices = former
        let left = Dictionary(grouping: leaving, by: \.name)
        self.backends = configured.enumerated().map { index, backend in
            if let previous, let index = former[index] { return previous.backends[index] }
            return left[backend.name]?.first { $0.endpoint == backend.address }
                ?? BackendShared(backend, pool: pool.name, failures: connectFailures)
        }
        let keys = self.backends.map(\.key)
        self.keys = keys
        self.indices = keys.count <= Self.searchedMax ? [:] : Dictionary(zip(keys, keys.indices)) { first, _ in first }
        self.isIncomplete = configured.isEmpty || configured.contains(where: \.isLost)
        self.sticky = stickyKeys.flatMap { ring in
            pool.sticky.map {
                StickyTable(
                    $0,
                    pool: pool.name,
                    backends: configured,
                    ring: ring,
                    isShared: isClustered,
                    previous: previous?.sticky
                )
            }
        }
    }

    /// Indices in the list before whose backends are not in this one.
    func gone(from before: PoolRoster) -> [Int] {
        var isGone = before.backends.map { _ in true }
        for case let index? in self.formerIndices { isGone[index] = false }
        return isGone.indices.filter { isGone[$0] }
    }

    /// For each backend its index in another list; nil for one that is not there.
    func indices(in other: PoolRoster) -> [Int?] { self.backends.map { other.index(of: $0) } }

    /// The index of a backend; nil when it is not in the list.
    func index(of backend: BackendShared) -> Int? {
        self.index(of: backend.key).flatMap { self.backends[$0] === backend ? $0 : nil }
    }

    /// The index of the backend that the cluster knows by this key; nil when it is not in the list.
    func index(of key: BackendKey) -> Int? { self.indices.isEmpty ? self.keys.firstIndex(of: key) : self.indices[key] }
}

extension Pool.Backend {
    /// Whether it has a host name without an address.
    var isLost: Bool { if case .host = self.address { self.resolved.isEmpty } else { false } }
}
