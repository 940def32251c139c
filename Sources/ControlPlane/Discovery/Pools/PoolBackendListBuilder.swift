import ApusConfiguration
import Base
import ConfigurationReader

/// Builds a pool's backend list from the configuration, service discovery and operator overrides.
///
/// A hostname with at most one IPv4 and one IPv6 address becomes a single backend. Otherwise one IP family is chosen,
/// and each of its addresses becomes a backend that still uses the hostname for TLS and health checks.
struct PoolBackendListBuilder: Sendable {
    /// The pool's backends: configured ones first, then discovered ones, then those that operators added.
    private(set) var backends: [Pool.Backend] = []
    /// The hostnames that must be resolved for this pool.
    private(set) var hostnamesToResolve: Set<String> = []
    /// The backend hosts that must be probed to choose between IPv4 and IPv6.
    private(set) var endpointsNeedingIPFamilyProbe: Set<Endpoint> = []
    /// Whether backends are missing because their hosts have not been looked up yet.
    private(set) var hasUnresolvedHosts = false
    /// One message per backend that is left out of the pool, with its name and the reason.
    private(set) var omittedBackendMessages: [String] = []
    /// The per-address backends of each hostname with several addresses, cached for the next update of the pool.
    private(set) var resolvedBackendsByHost: [Endpoint: ResolvedHostBackends] = [:]

    /// Whether Unix socket backends from discovery or operator overrides must be omitted.
    private let rejectsUnixSockets: Bool
    private var addressesRemovedByOperator: Set<Endpoint> = []
    private var usedAddresses: Set<Endpoint> = []
    private var usedBackendNames: Set<String> = []
    private let previousBackendsByHost: [Endpoint: ResolvedHostBackends]

    /// Builds a pool's backend list.
    ///
    /// - Parameters:
    ///   - pool: The pool as configured.
    ///   - additions: The backends that operators added or removed.
    ///   - lists: The cached service discovery results.
    ///   - rejectsUnixSockets: Whether the pool cannot have backends on Unix sockets.
    ///   - previousExpansions: The backends last created from each hostname's addresses, for reuse.
    ///   - count: The previous number of backends, for which memory is reserved.
    init(
        _ pool: Pool,
        additions: [PoolMembershipOverride],
        lists: DiscoveryCache,
        rejectsUnixSockets: Bool,
        previousExpansions: [Endpoint: ResolvedHostBackends] = [:],
        count: Int = 0
    ) {
        self.rejectsUnixSockets = rejectsUnixSockets
        self.previousBackendsByHost = previousExpansions
        backends.reserveCapacity(count)
        usedBackendNames.reserveCapacity(count)
        usedAddresses.reserveCapacity(count)
        addressesRemovedByOperator = Set(additions.filter { $0.change == .removed }.map(\.address))
        for backend in pool.backends {
            var entry = UnresolvedBackend(backend)
            entry.isStaticallyConfigured = true
            add(entry, lists)
        }
        for source in pool.backendSources {
            for var entry in Self.unresolvedBackends(from: source, forPool: pool.name, lists) {
                entry.backendSettings.isFromSource = true
                add(entry, lists)
            }
        }
        // Sort the operator's backend overrides, because cluster members receive them in different orders.
        for addition in additions.sorted(by: { $0.address.text < $1.address.text }) {
            guard case .added(let weight) = addition.change else { continue }
            var added = Pool.Backend.externalListDefaults
            (added.name, added.address, added.weight) = (addition.address.text, addition.address, weight)
            add(UnresolvedBackend(added), lists)
        }
    }

    /// Omits the backends that point at the admin API, unless the pool is defined in the node's own configuration file.
    mutating func omitBackends(rejectedBy exposureChecker: AdminAPIExposureChecker, of pool: Pool) {
        backends = backends.filter { backend in
            let isRejected = exposureChecker.rejectsBackend(
                backend,
                of: pool,
                isLocal: LocalAddressProbe.isLocal,
                resolvePath: SymbolicLinks.resolve
            )
            if isRejected {
                omittedBackendMessages.append(
                    "\(backend.name): only pools in the local configuration may reach the admin API"
                )
            }
            return !isRejected
        }
    }

    private static func unresolvedBackends(
        from source: Pool.BackendSource,
        forPool pool: String,
        _ cache: DiscoveryCache
    )
        -> [UnresolvedBackend]
    {
        switch source.kind {
        case .srvRecords(let name):
            let records = cache.srvRecords[name.lowercased()]?.cached.values ?? []
            return UnresolvedBackend.backends(from: records, srvName: name, template: source.backendDefaults)
        case .file(let path):
            return (cache.backendListsFromFiles[path]?.cached.values ?? []).map {
                UnresolvedBackend($0.makeBackend(source.backendDefaults))
            }
        case .supplied(let name):
            return (cache.kubernetesBackendListsByName[name] ?? []).map {
                UnresolvedBackend($0.makeBackend(source.backendDefaults))
            }
        case .url(let list):
            let values =
                cache.backendListsFromURLs[RemoteBackendListID(poolName: pool, list: list)]?.cached
                .values
                ?? []
            return values.map { value in
                var entry = UnresolvedBackend(value.makeBackend(source.backendDefaults))
                entry.isFromBackendListURL = true
                return entry
            }
        }
    }

    private mutating func add(_ entry: UnresolvedBackend, _ cache: DiscoveryCache) {
        guard !addressesRemovedByOperator.contains(entry.address) else { return }
        let hasCheckPort: Bool = if case .port? = entry.backendSettings.checkTarget { true } else { false }
        switch entry.backendSettings.address {
        case .unix where rejectsUnixSockets || hasCheckPort:
            omittedBackendMessages.append("\(entry.backendSettings.name): the pool cannot use Unix sockets")
        case .unix where entry.isFromBackendListURL:
            omittedBackendMessages.append(
                "\(entry.backendSettings.name): Unix sockets are not allowed in a list fetched from a URL"
            )
        case .ip, .unix:
            guard usedAddresses.insert(entry.address).inserted else { return }
            var backend = entry.backendSettings
            backend.parentEntryName = entry.srvName
            append(backend)
        case .host(let host, let port):
            addBackends(forHost: host.lowercased(), port: port, from: entry, cache)
        }
    }

    private mutating func addBackends(
        forHost host: String,
        port: Int,
        from entry: UnresolvedBackend,
        _ cache: DiscoveryCache
    ) {
        var found = entry.knownAddresses
        if found.isEmpty {
            hostnamesToResolve.insert(host)
            let held = cache.hostAddresses[host]?.cached
            // Defer a backend that is not statically configured until the first DNS lookup of its hostname completes.
            guard held?.hasCompletedLookup == true || entry.isStaticallyConfigured else {
                hasUnresolvedHosts = true
                return
            }
            found = held?.values ?? []
        }
        var backend = entry.backendSettings
        guard !found.isEmpty else {
            backend.parentEntryName = entry.srvName
            append(backend)
            return
        }
        let (ipv6, ipv4) = (found.filter(\.isIPv6), found.filter { !$0.isIPv6 })
        guard backend.addressSelection == .all, ipv6.count > 1 || ipv4.count > 1 else {
            add(backend, at: found.map { .ip($0.text, port: port) }, resolvedFrom: entry)
            return
        }
        let hostEndpoint = Endpoint.host(host, port: port)
        var used = ipv4.isEmpty ? ipv6 : ipv4
        if !ipv6.isEmpty, !ipv4.isEmpty {
            endpointsNeedingIPFamilyProbe.insert(hostEndpoint)
            if cache.reachableAddressFamilies[hostEndpoint]?.cached.values == [.ipv6] { used = ipv6 }
        }
        backend.parentEntryName = entry.srvName ?? backend.name
        let expansion = ResolvedHostBackends(
            of: backend,
            at: used,
            port: port,
            before: previousBackendsByHost[hostEndpoint]
        )
        resolvedBackendsByHost[hostEndpoint] = expansion
        for backend in expansion.backends {
            let address = backend.resolvedAddresses[0]
            if !addressesRemovedByOperator.contains(address), usedAddresses.insert(address).inserted { append(backend) }
        }
    }

    /// Adds a backend with those of its addresses that are not yet in the pool.
    ///
    /// Does nothing if all are duplicates.
    private mutating func add(_ backend: Pool.Backend, at endpoints: [Endpoint], resolvedFrom entry: UnresolvedBackend)
    {
        let free = endpoints.filter { !addressesRemovedByOperator.contains($0) && !usedAddresses.contains($0) }
        guard !free.isEmpty else { return }
        usedAddresses.formUnion(free)
        var backend = backend
        backend.resolvedAddresses = free
        backend.parentEntryName = entry.srvName
        append(backend)
    }

    private mutating func append(_ backend: Pool.Backend) {
        guard backends.count < Pool.maxBackends else {
            if backends.count == Pool.maxBackends, omittedBackendMessages.last != Self.backendLimitMessage {
                omittedBackendMessages.append(Self.backendLimitMessage)
            }
            return
        }
        guard usedBackendNames.insert(backend.name).inserted else {
            omittedBackendMessages.append("\(backend.name): duplicate backend name")
            return
        }
        backends.append(backend)
    }

    private static let backendLimitMessage = "remaining backends: a pool can have at most \(Pool.maxBackends)"
}
