import ApusConfiguration
import Base
import ConfigurationReader

extension Discovery {
    /// Tracks each pool's discovery sources (DNS, files and URLs), the lookups that are due, and unreported backend
    /// changes.
    struct StateMachine: Sendable {
        /// The minimum interval between connect failures that trigger an early DNS lookup, since an outage causes many.
        private static let minConnectFailureInterval = Duration.milliseconds(50)
        /// How long a pool keeps its old backends while the hostnames of new ones are resolved, so that it is not empty
        /// in between.
        private static let unresolvedHostGracePeriod = Duration.seconds(3)

        /// The latest discovery results: DNS records, and backend lists from files and URLs.
        private(set) var discoveryCache: DiscoveryCache
        private var watchedPoolsByName: [String: WatchedPool] = [:]
        /// The pools as configured, before discovered backends are added.
        private var configuredPools: ChunkedList<Pool> = []
        private var lastPublishedPools: ChunkedList<Pool> = []
        /// Indices of the pools that serve UDP.
        private var udpPoolIndices: Set<Int> = []
        private var backendListOverridesByPool: [String: [PoolMembershipOverride]] = [:]
        /// The pools that use each externally supplied backend list, such as Kubernetes endpoints, by list name.
        private var poolNamesBySuppliedList: [String: [String]] = [:]
        /// The pools whose backends must be recomputed, because their discovery results may have changed.
        private var poolNamesToRecompute: Set<String> = []
        /// The names of the pools whose backend changes have not been published to the data plane yet.
        private var poolsWithUnpublishedChanges: Set<String> = []
        private var adminGuard = AdminAPIExposureChecker(address: nil, access: .init(), instanceCount: 1) {
            didSet { if adminGuard != oldValue { poolNamesToRecompute.formUnion(watchedPoolsByName.keys) } }
        }

        init(_ settings: Configuration.ResolverSettings = Configuration.ResolverSettings()) {
            discoveryCache = DiscoveryCache(settings)
        }
    }
}

// MARK: Pools

extension Discovery.StateMachine {
    /// Switches discovery to the pools of a new configuration.
    ///
    /// The cost is proportional to the number of changed pools.
    mutating func apply(_ configuration: Configuration, at now: ContinuousClock.Instant) {
        discoveryCache.apply(configuration.resolver)
        adminGuard = AdminAPIExposureChecker(
            address: configuration.adminAddress,
            access: configuration.adminAccess,
            instanceCount: adminGuard.instanceCount
        )
        let (next, datagrams) = (configuration.pools, configuration.udpPoolIndices)
        let repurposed = datagrams.symmetricDifference(udpPoolIndices).filter { $0 < next.count }
        let indices = repurposed.union(next.indices(differingFrom: configuredPools)).sorted()
        let names = Set(indices.map { next[$0].name })
        for index in indices.filter({ $0 < configuredPools.count }) + configuredPools.indices.dropFirst(next.count) {
            let name = configuredPools[index].name
            for list in configuredPools[index].kubernetesBackendListNames {
                poolNamesBySuppliedList[list]?.removeAll { $0 == name }
                if poolNamesBySuppliedList[list]?.isEmpty == true { poolNamesBySuppliedList[list] = nil }
            }
            guard !names.contains(name) else { continue }
            watchedPoolsByName[name] = nil
            setRequiredSources(RequiredSources(), for: name, at: now)
        }
        (configuredPools, udpPoolIndices) = (next, datagrams)
        lastPublishedPools.truncate(to: next.count)
        for index in indices { watchBackendSources(of: next[index], poolIndex: index) }
        // Forget the published backends, so that a reload uses the new list at once instead of keeping the old one while hostnames resolve.
        for name in poolNamesToRecompute { watchedPoolsByName[name]?.lastPublishedBackends = nil }
    }

    /// Prevents discovered backends from pointing at the admin API of this host's Apus instances, up to number `instanceCount`.
    mutating func forbidAdminPortsAsBackends(instanceCount: Int) {
        adminGuard.instanceCount = max(adminGuard.instanceCount, instanceCount)
    }

    private mutating func watchBackendSources(of pool: Pool, poolIndex: Int) {
        for list in pool.kubernetesBackendListNames { poolNamesBySuppliedList[list, default: []].append(pool.name) }
        let (known, rejectsUnixSockets) = (
            watchedPoolsByName[pool.name], pool.requiresIPBackends || udpPoolIndices.contains(poolIndex)
        )
        // Recompute the pool's backends only if its settings changed. New lookup results trigger their own recomputation.
        if known?.pool != pool || known?.rejectsUnixSockets != rejectsUnixSockets {
            poolNamesToRecompute.insert(pool.name)
        }
        var watched = known ?? WatchedPool(pool: pool, index: poolIndex, rejectsUnixSockets: rejectsUnixSockets)
        (watched.pool, watched.index, watched.rejectsUnixSockets) = (pool, poolIndex, rejectsUnixSockets)
        watched.backendListOverrides = backendListOverridesByPool[pool.name] ?? []
        watchedPoolsByName[pool.name] = watched
        lastPublishedPools.setOrAppend(watched.resolvedPool, at: poolIndex)
    }

    /// Replaces the lists of backends that operators added to or removed from each pool at runtime.
    mutating func apply(_ overridesByPool: [String: [PoolMembershipOverride]]) {
        self.backendListOverridesByPool = overridesByPool
        for (name, watched) in watchedPoolsByName where watched.backendListOverrides != overridesByPool[name] ?? [] {
            watchedPoolsByName[name]?.backendListOverrides = overridesByPool[name] ?? []
            poolNamesToRecompute.insert(name)
        }
    }

    /// Replaces the named backend lists that are pushed to discovery, such as Kubernetes endpoints.
    ///
    /// A nil value removes the list.
    mutating func replaceKubernetesBackendLists(_ listsByName: [String: [BackendListEntry]?]) {
        for (name, backends) in listsByName {
            discoveryCache.kubernetesBackendListsByName[name] = backends
            poolNamesToRecompute.formUnion(poolNamesBySuppliedList[name] ?? [])
        }
    }

    /// Returns the last applied configuration with the currently discovered backends, and clears the pending pool
    /// changes.
    mutating func publishDiscoveredBackends(in configuration: Configuration) -> Configuration {
        var concrete = configuration
        for name in poolsWithUnpublishedChanges { _ = markPoolPublished(named: name) }
        concrete.pools = lastPublishedPools
        return concrete
    }

    /// Returns the pools whose backends have changed, and marks those changes as published.
    mutating func takePoolBackendChanges() -> [PoolBackendChanges] {
        poolsWithUnpublishedChanges.sorted().compactMap { name in
            let before = watchedPoolsByName[name]?.lastPublishedBackends ?? []
            return markPoolPublished(named: name).map { PoolBackendChanges($0, before: before) }
        }
    }

    /// The named pool as configured, without discovered backends; nil if discovery does not watch it.
    func configuredPool(_ name: String) -> Pool? { watchedPoolsByName[name]?.pool }

    /// Whether a pool has backends, none of which an operator has added.
    func hasOnlyConfiguredBackends(pool name: String) -> Bool {
        guard let watched = watchedPoolsByName[name], !watched.backends.isEmpty else { return false }
        return watched.backendListOverrides.allSatisfy { $0.change == .removed }
    }

    /// A pool's backends without operator overrides, or nil if the pool is not watched.
    func backendsWithoutOverrides(ofPool name: String) -> [Pool.Backend]? {
        watchedPoolsByName[name].map { watched in
            PoolBackendListBuilder(
                watched.pool,
                additions: [],
                lists: discoveryCache,
                rejectsUnixSockets: watched.rejectsUnixSockets
            ).backends
        }
    }

    /// Whether every pool's backends are up to date and every discovery source has a lookup result.
    var areAllPoolsUpToDate: Bool { poolNamesToRecompute.isEmpty && discoveryCache.allSourcesHaveResults }

    /// The names of the discovery sources that pools are still waiting on for their first backends.
    ///
    /// If a pool's sources are loaded but its backends are not yet computed, the pool's name is listed instead.
    var neverLoadedSourceNames: [String] {
        let pools = watchedPoolsByName.filter { !$0.value.hasLoadedAllSources }.keys
        return Set(
            pools.flatMap { pool in
                let lists = discoveryCache.neverLoadedSourceNames(ofPool: pool)
                return lists.isEmpty ? [pool] : lists
            }
        ).sorted()
    }

    /// The sorted names of all pools that service discovery watches.
    var poolNames: [String] { watchedPoolsByName.keys.sorted() }

    var hasUnpublishedChanges: Bool { !poolsWithUnpublishedChanges.isEmpty }

    private mutating func markPoolPublished(named name: String) -> Pool? {
        poolsWithUnpublishedChanges.remove(name)
        guard let watched = watchedPoolsByName[name] else { return nil }
        watchedPoolsByName[name]?.lastPublishedBackends = watched.backends
        lastPublishedPools[watched.index] = watched.resolvedPool
        return watched.resolvedPool
    }
}

// MARK: Lookups

extension Discovery.StateMachine {
    /// The discovery sources that a pool's backends depend on.
    private struct RequiredSources {
        var hosts: Set<String> = []
        var services: Set<String> = []
        var files: Set<String> = []
        var remote: Set<RemoteBackendListID> = []
        var families: Set<Endpoint> = []
    }

    /// Recomputes the backends of the pools whose discovery results changed.
    ///
    /// - Returns: The backends that were newly left out of each pool, with the reasons.
    mutating func recomputePoolBackends(at now: ContinuousClock.Instant) -> [String: [String]] {
        var news: [String: [String]] = [:]
        var waiting: Set<String> = []
        for name in poolNamesToRecompute {
            guard let watched = watchedPoolsByName[name] else { continue }
            var needs = RequiredSources()
            for source in watched.pool.backendSources {
                switch source.kind {
                case .srvRecords(let service): needs.services.insert(service.lowercased())
                case .file(let path): needs.files.insert(path)
                case .url(let list):
                    needs.remote.insert(RemoteBackendListID(poolName: name, list: list))
                case .supplied: break
                }
            }
            var composed = PoolBackendListBuilder(
                watched.pool,
                additions: watched.backendListOverrides,
                lists: discoveryCache,
                rejectsUnixSockets: watched.rejectsUnixSockets,
                previousExpansions: watched.backendsByResolvedHost,
                count: watched.backends.count
            )
            composed.omitBackends(rejectedBy: adminGuard, of: watched.pool)
            watchedPoolsByName[name]?.backendsByResolvedHost = composed.resolvedBackendsByHost
            (needs.hosts, needs.families) = (composed.hostnamesToResolve, composed.endpointsNeedingIPFamilyProbe)
            setRequiredSources(needs, for: name, at: now)
            if discoveryCache.neverLoadedSourceNames(ofPool: name).isEmpty, !composed.hasUnresolvedHosts {
                watchedPoolsByName[name]?.hasLoadedAllSources = true
            }
            let since = composed.hasUnresolvedHosts ? watched.hasUnresolvedHostsSince ?? now : nil
            watchedPoolsByName[name]?.hasUnresolvedHostsSince = since
            if let since, watched.lastPublishedBackends != nil, now - since < Self.unresolvedHostGracePeriod {
                waiting.insert(name)
                continue
            }
            if composed.omittedBackendMessages != watched.omittedBackends, !composed.omittedBackendMessages.isEmpty {
                news[name] = composed.omittedBackendMessages
            }
            watchedPoolsByName[name]?.omittedBackends = composed.omittedBackendMessages
            // Keep the old backend array if it is unchanged, so that it still shares storage with the data plane's
            // copy.
            if composed.backends != watched.backends { watchedPoolsByName[name]?.backends = composed.backends }
            let awaitsList: Bool =
                watched.pool.healthCheck != nil
                && (composed.hasUnresolvedHosts || !discoveryCache.neverLoadedListNames(ofPool: name).isEmpty)
            watchedPoolsByName[name]?.awaitsBackendList = awaitsList
            if composed.backends == watched.lastPublishedBackends,
                awaitsList == lastPublishedPools[watched.index].awaitsBackendList
            {
                poolsWithUnpublishedChanges.remove(name)
            } else {
                poolsWithUnpublishedChanges.insert(name)
            }
        }
        poolNamesToRecompute = waiting
        return news
    }

    private mutating func setRequiredSources(
        _ sources: RequiredSources,
        for pool: String,
        at now: ContinuousClock.Instant
    ) {
        discoveryCache.hostAddresses.setRequiredSources(sources.hosts, for: pool, at: now)
        discoveryCache.srvRecords.setRequiredSources(sources.services, for: pool, at: now)
        discoveryCache.backendListsFromFiles.setRequiredSources(sources.files, for: pool, at: now)
        discoveryCache.backendListsFromURLs.setRequiredSources(sources.remote, for: pool, at: now)
        discoveryCache.reachableAddressFamilies.setRequiredSources(sources.families, for: pool, at: now)
    }

    /// Returns the discovery lookups that are due to start, at most `limit` of each kind.
    mutating func takeDueLookups(at now: ContinuousClock.Instant, limit: Int) -> [Lookup] {
        let families = discoveryCache.reachableAddressFamilies.takeDueSources(at: now, limit: limit).map {
            endpoint -> Lookup in
            guard case .host(let host, _) = endpoint else { return .family(endpoint, []) }
            return .family(endpoint, discoveryCache.hostAddresses[host]?.cached.values ?? [])
        }
        return discoveryCache.hostAddresses.takeDueSources(at: now, limit: limit).map(Lookup.host)
            + discoveryCache.srvRecords.takeDueSources(at: now, limit: limit).map(Lookup.service)
            + discoveryCache.backendListsFromURLs.takeDueSources(at: now, limit: limit).map(Lookup.remote)
            + families
    }

    /// Returns the backend list files that are due to be checked for changes.
    mutating func takeFilePathsDueForPolling(at now: ContinuousClock.Instant) -> [String] {
        discoveryCache.backendListsFromFiles.takeDueSources(at: now, limit: .max)
    }

    /// Records a lookup result.
    ///
    /// `jitter`, from 0 to 1, spreads out later lookups.
    ///
    /// - Returns: An event to log, with the affected pools.
    mutating func recordLookupResult(
        _ result: CompletedLookup,
        at now: ContinuousClock.Instant,
        jitter: Double
    ) -> (news: DiscoveryEvent, pools: Set<String>)? {
        let outcome: DiscoveryLookupOutcome
        let pools: Set<String>?
        switch result {
        case .host(let name, let result, let fromPeers):
            outcome = discoveryCache.hostAddresses.recordLookupResult(
                result,
                peerFallback: fromPeers,
                for: name,
                at: now,
                jitter: jitter
            )
            pools = discoveryCache.hostAddresses[name]?.dependentPoolNames
        case .service(let name, let result, let fromPeers):
            outcome = discoveryCache.srvRecords.recordLookupResult(
                result,
                peerFallback: fromPeers,
                for: name,
                at: now,
                jitter: jitter
            )
            pools = discoveryCache.srvRecords[name]?.dependentPoolNames
        case .file(let path, let result):
            outcome = discoveryCache.backendListsFromFiles.recordLookupResult(
                result,
                for: path,
                at: now,
                jitter: jitter
            )
            pools = discoveryCache.backendListsFromFiles[path]?.dependentPoolNames
        case .remote(let listKey, let result, let interval, let fromPeers):
            let bounds = min(.seconds(1), interval)...interval
            outcome = discoveryCache.backendListsFromURLs.recordLookupResult(
                result,
                peerFallback: fromPeers,
                for: listKey,
                at: now,
                jitter: jitter,
                lookupIntervalRange: bounds
            )
            pools = discoveryCache.backendListsFromURLs[listKey]?.dependentPoolNames
        case .family(let endpoint, let result):
            // Do not log failed address family probes, because health checks already report unreachable hosts.
            poolNamesToRecompute.formUnion(
                discoveryCache.reachableAddressFamilies.recordLookupResult(
                    result,
                    for: endpoint,
                    at: now,
                    jitter: jitter
                ).affectedPools
            )
            return nil
        }
        poolNamesToRecompute.formUnion(outcome.affectedPools)
        return outcome.event.map { ($0, pools ?? []) }
    }

    /// Refetches backend lists from their URLs immediately, because a reload changed their settings.
    mutating func scheduleEarlyRefresh(_ listKeys: [RemoteBackendListID], at now: ContinuousClock.Instant) {
        for listKey in listKeys { discoveryCache.backendListsFromURLs.scheduleEarlyRefresh(listKey, at: now) }
    }

    /// Schedules an early DNS lookup after a failed connection, because the backend's address may have changed.
    ///
    /// `backend` is nil if the pool had no address to connect to. The lookups that returned no entries are then
    /// repeated.
    mutating func recordConnectFailure(pool name: String, backend: String?, at now: ContinuousClock.Instant) {
        guard let watched = watchedPoolsByName[name],
            watched.lastConnectFailureTime.map({ now - $0 >= Self.minConnectFailureInterval }) ?? true
        else {
            return
        }
        guard let backend else {
            watchedPoolsByName[name]?.lastConnectFailureTime = now
            discoveryCache.hostAddresses.scheduleRefreshOfEmptySources(of: name, at: now)
            discoveryCache.srvRecords.scheduleRefreshOfEmptySources(of: name, at: now)
            return
        }
        guard case .host(let host, let port)? = watched.backends.first(where: { $0.name == backend })?.address
        else { return }
        watchedPoolsByName[name]?.lastConnectFailureTime = now
        discoveryCache.hostAddresses.scheduleEarlyRefresh(host.lowercased(), at: now)
        discoveryCache.reachableAddressFamilies.scheduleEarlyRefresh(.host(host.lowercased(), port: port), at: now)
        for source in watched.pool.backendSources {
            if case .srvRecords(let service) = source.kind {
                discoveryCache.srvRecords.scheduleEarlyRefresh(service.lowercased(), at: now)
            }
        }
    }
}
