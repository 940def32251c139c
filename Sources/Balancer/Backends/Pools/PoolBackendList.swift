package import ApusConfiguration
import Balancing
import Base
import Gossip

/// An immutable list of a pool's backends, with the data derived from it.
///
/// Load balancing, health checks and cluster counts refer to a backend by its index in this list.
package final class PoolBackendList: Sendable {
    /// Lists up to this size are searched linearly, which saves the memory of a dictionary.
    private static let maxBackendsForLinearSearch = 8

    /// The backends from the configuration or from service discovery.
    package let configuredBackends: [Pool.Backend]
    /// The shared state of each backend.
    package let backends: [SharedBackendState]
    /// The hash that identifies each backend in gossip.
    let gossipIDs: [BackendKey]
    /// The list's version number, incremented each time the pool's backend list is replaced.
    package let generation: Int
    /// Each backend's index in the previous list, or nil if it is new.
    package let indicesInPreviousList: [Int?]
    /// The backend indices by gossip identifier; empty if the list is short enough to search linearly.
    private let indicesByGossipID: [BackendKey: Int]
    /// The indices of the backends that are named after a hostname, by their resolved address.
    let indicesBySoleAddress: [String: Int]
    /// Whether backends may be missing: the list is empty or a host name does not resolve.
    package let mayBeMissingBackends: Bool
    /// Maps sticky cookies to backends; nil without a sticky cookie.
    package let stickyTable: StickyCookieTable?
    /// Maps remembered keys to backends; nil without `sticky.table`.
    package let keyTable: StickyKeyTable?
    /// The hashes of the backend names, by which sticky sessions are placed; empty without sticky sessions.
    package let nameHashes: [UInt64]
    /// Whether load balancing uses the in-flight request counts of all cluster members rather than only this node's.
    package let usesClusterWideLoad: Bool
    /// Whether the pool or any backend has a `max_connections`, so that a request may have to wait.
    package let hasConnectionLimits: Bool
    /// The indices of the backends that keep no idle connection, which would block the requests of other nodes.
    package let singleConnectionBackends: Set<Int>
    /// Whether passive health checks may eject a backend.
    let canEjectBackends: Bool
    /// The rules for which request failures lead to ejecting or health-checking a backend; nil if the pool can do neither.
    package let passiveHealthRules: PassiveHealthRules?

    /// Creates a backend list.
    ///
    /// - Parameters:
    ///   - configuredBackends: The backends.
    ///   - pool: The pool's settings; its `backends` are ignored.
    ///   - policy: The pool's rules for choosing backends.
    ///   - previous: The previous list, whose backends keep their counters if name and address are unchanged.
    ///   - leaving: Removed backends with requests in flight, which keep their counters too if they are added again.
    ///   - isClustered: Whether other nodes balance over the same backends.
    ///   - stickyKeys: The keys that sign sticky cookies.
    ///   - connectFailures: Called when a backend is unreachable.
    init(
        _ configuredBackends: [Pool.Backend],
        of pool: Pool,
        policy: PoolPolicy,
        previous: PoolBackendList?,
        leaving: [RemovedBackend] = [],
        isClustered: Bool,
        stickyKeys: KeyRing?,
        connectFailures: @escaping ConnectFailureHandler
    ) {
        self.configuredBackends = configuredBackends
        let hasConnectionLimits = configuredBackends.contains { $0.maxConnections != nil }
        self.usesClusterWideLoad =
            isClustered && (policy.usesPeerCounts || hasConnectionLimits || pool.maxConnections != nil)
        self.hasConnectionLimits = hasConnectionLimits || pool.maxConnections != nil
        self.singleConnectionBackends =
            isClustered && !pool.hasExplicitKeepalive
            ? Set(
                configuredBackends.indices.filter {
                    pool.maxConnections == 1 || configuredBackends[$0].maxConnections == 1
                }
            ) : []
        // A pool's only backend is never ejected.
        let canEject = policy.ejects && configuredBackends.count > 1
        self.canEjectBackends = canEject
        let isOfUse = canEject || pool.healthCheck != nil
        self.passiveHealthRules = isOfUse ? PassiveHealthRules(pool.passiveHealth ?? .defaults) : nil
        let former = configuredBackends.indices(in: previous?.configuredBackends ?? []).enumerated().map {
            index,
            former -> Int? in
            former.flatMap { previous?.backends[$0].endpoint == configuredBackends[index].address ? $0 : nil }
        }
        self.generation = (previous?.generation ?? 0) + 1
        self.indicesInPreviousList = former
        var vacated: [Endpoint: [SharedBackendState]] =
            previous?.vacatedServers(keeping: former, leaving: leaving) ?? [:]
        self.backends = configuredBackends.enumerated().map { index, backend in
            if let previous, let index = former[index] { return previous.backends[index] }
            let old: SharedBackendState? = vacated[backend.server]?.popLast()
            if let old, old.name == backend.name, old.endpoint == backend.address { return old }
            return SharedBackendState(
                backend,
                poolName: pool.name,
                load: old?.load ?? BackendLoad(),
                onConnectFailure: connectFailures
            )
        }
        let keys = self.backends.map(\.gossipID)
        self.gossipIDs = keys
        self.indicesByGossipID =
            keys.count <= Self.maxBackendsForLinearSearch
            ? [:] : Dictionary(zip(keys, keys.indices)) { first, _ in first }
        self.indicesBySoleAddress = Self.indicesBySoleAddress(of: configuredBackends)
        self.mayBeMissingBackends = configuredBackends.isEmpty || configuredBackends.contains(where: \.isUnresolved)
        self.nameHashes = pool.stickySessions == nil ? [] : configuredBackends.map { XXH64.hash($0.name) }
        self.keyTable = pool.stickySessions?.table.map {
            StickyKeyTable($0, pool: pool.name, backends: configuredBackends, previous: previous?.keyTable)
        }
        self.stickyTable = stickyKeys.flatMap { ring in
            pool.stickySessions.flatMap {
                $0.taggedName == nil
                    ? nil
                    : StickyCookieTable(
                        $0,
                        pool: pool.name,
                        backendIndexByTag: configuredBackends,
                        keyRing: ring,
                        isClustered: isClustered,
                        previous: previous?.stickyTable
                    )
            }
        }
    }

    private static func indicesBySoleAddress(of backends: [Pool.Backend]) -> [String: Int] {
        var indices: [String: Int] = [:]
        for (index, backend) in backends.enumerated() {
            for address in backend.soleAddresses { indices[address] = index }
        }
        return indices
    }

    /// Returns the removed backends by server, whose in-flight counts pass to a new backend for the same server.
    private func vacatedServers(keeping kept: [Int?], leaving: [RemovedBackend]) -> [Endpoint: [SharedBackendState]] {
        guard kept.contains(nil) else { return [:] }
        var taken: Set<ObjectIdentifier> = Set(kept.compactMap { $0.map { ObjectIdentifier(self.backends[$0].load) } })
        var vacated: [Endpoint: [SharedBackendState]] = [:]
        func add(_ configured: Pool.Backend, _ backend: SharedBackendState) {
            if taken.insert(ObjectIdentifier(backend.load)).inserted {
                vacated[configured.server, default: []].append(backend)
            }
        }
        for index in self.backends.indices { add(self.configuredBackends[index], self.backends[index]) }
        for removed in leaving.reversed() { add(removed.configuration, removed.sharedState) }
        return vacated
    }

    /// Returns the indices in `previousList` of the backends that were removed.
    func removedIndices(from previousList: PoolBackendList) -> [Int] {
        var isGone = previousList.backends.map { _ in true }
        for case let index? in self.indicesInPreviousList { isGone[index] = false }
        return isGone.indices.filter { isGone[$0] }
    }

    /// Returns each backend's index in `other`, or nil where it is absent.
    func backendIndices(in other: PoolBackendList) -> [Int?] { self.backends.map { other.index(of: $0) } }

    /// The index of a backend; nil when it is not in the list.
    package func index(of backend: SharedBackendState) -> Int? {
        self.index(of: backend.gossipID).flatMap { self.backends[$0] === backend ? $0 : nil }
    }

    /// Returns the index of the backend with this gossip key, if any.
    func index(of key: BackendKey) -> Int? {
        self.indicesByGossipID.isEmpty ? self.gossipIDs.firstIndex(of: key) : self.indicesByGossipID[key]
    }
}

extension Pool.Backend {
    /// The address that identifies the server, whatever the backend is called.
    var server: Endpoint { self.resolvedAddresses.first ?? self.address }

    /// Whether the address means a different server on every host.
    var isOnThisHost: Bool {
        guard case .ip(let host, _) = self.server else { return true }
        return host.hasPrefix("127.") || host == "::1"
    }

    /// Whether the backend's host name has no address.
    var isUnresolved: Bool { if case .host = self.address { self.resolvedAddresses.isEmpty } else { false } }
}
