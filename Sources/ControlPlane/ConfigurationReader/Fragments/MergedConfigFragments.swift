import ApusConfiguration

/// The static configuration merged with the pools, routes and certificates of fragments.
///
/// Pool indices stay stable, except that the last pools move to fill gaps, so successive configurations share all
/// unchanged data.
struct MergedConfigFragments {
    /// The maximum number of pools per node, static and dynamic.
    private static let maxPools = 16_384

    let staticConfiguration: Configuration
    private(set) var configuration: Configuration
    private(set) var diagnostics: [DynamicConfigDiagnostic] = []
    private var routeMergersByListenerIndex: [Int: DynamicRouteMerger] = [:]
    private var layer4ListenersByIndex: [Int: DynamicGatewayListener] = [:]
    /// Each pool's index in the merged configuration, keyed by pool name.
    private var poolIndicesByName = CopyOnWriteShardedTable<Int>()
    /// The container and Kubernetes configurations that have errors or warnings, keyed by source object name.
    private var fragmentsWithDiagnostics = CopyOnWriteShardedTable<ParsedConfigFragment>()
    private var fragmentsWithCertificates = CopyOnWriteShardedTable<ParsedConfigFragment>()
    /// The fragments with client certificate policies or TLS passthrough, keyed by origin.
    private var fragmentsWithSNIRules: [String: ConfigurationFragment] = [:]
    /// The errors of containers and Kubernetes objects whose pools and routes were all rejected.
    private var rejectedFragmentErrors: [SortableDynamicConfigDiagnostic] = []
    /// Warnings about hosts that get no ACME certificate, keyed by listener index.
    private var acmeWarningsByListenerIndex: [Int: DynamicConfigDiagnostic] = [:]
    /// Warnings about a ConfigMap that lets visitors choose their address.
    private var openTrustWarnings: [DynamicConfigDiagnostic] = []

    /// Merges the pools and routes from all containers and Kubernetes objects into the static configuration, from
    /// scratch.
    init(_ fragments: CopyOnWriteShardedTable<ParsedConfigFragment>, to staticConfiguration: Configuration) {
        (self.staticConfiguration, configuration) = (staticConfiguration, staticConfiguration)
        let all = Self.sortedByAge(fragments)
        let open = Set(DynamicConfigSourceKind.allCases.flatMap(staticConfiguration.listeners(of:)).map(\.name))
        for (index, listener) in staticConfiguration.listeners.enumerated() where open.contains(listener.name) {
            routeMergersByListenerIndex[index] = DynamicRouteMerger(to: listener, isDynamicListener: false)
            for fragment in all { addDownstreamProxies(of: fragment, toListenerAt: index) }
        }
        // Create dynamic listeners last: they copy a static listener's settings, including the trusted proxies added
        // above.
        let models = configuration.listeners
        for opened in all.flatMap(\.fragment.dynamicListeners).sorted(by: { $0.port < $1.port }) {
            guard let model = models.first(where: { $0.name == opened.template }) else { continue }
            let listener = opened.makeListener(like: model)
            let index = configuration.listeners.count
            if opened.transport == .http {
                routeMergersByListenerIndex[index] = DynamicRouteMerger(to: listener, isDynamicListener: true)
            } else {
                layer4ListenersByIndex[index] = opened
            }
            configuration.listeners.append(listener)
        }
        for (index, pool) in staticConfiguration.pools.enumerated() { poolIndicesByName[pool.name] = index }
        replaceFragments([], with: all, allFragments: fragments)
        if !openTrustWarnings.isEmpty { collectDiagnostics() }
    }

    /// Replaces some fragments incrementally, or returns nil if a full merge is needed.
    ///
    /// A full merge is needed if listeners change, or if any fragment is rejected, since the change may resolve its
    /// conflict. `fragments` is the full table after the change.
    consuming func replacingFragments(
        _ removed: [ParsedConfigFragment],
        by inserted: [ParsedConfigFragment],
        among fragments: CopyOnWriteShardedTable<ParsedConfigFragment>
    ) -> Self? {
        let changesListeners = (removed + inserted).contains {
            !$0.fragment.dynamicListeners.isEmpty || !$0.content.downstreamProxiesByListener.isEmpty
        }
        guard rejectedFragmentErrors.isEmpty, !changesListeners else { return nil }
        replaceFragments(Self.sortedByAge(removed), with: Self.sortedByAge(inserted), allFragments: fragments)
        return rejectedFragmentErrors.isEmpty ? self : nil
    }

    private static func sortedByAge(_ fragments: some Sequence<ParsedConfigFragment>) -> [ParsedConfigFragment] {
        fragments.sorted { $0.fragment.ageSortKey < $1.fragment.ageSortKey }
    }

    /// Replaces the pools and routes of changed containers or Kubernetes objects; both lists must be sorted oldest
    /// first.
    private mutating func replaceFragments(
        _ removed: [ParsedConfigFragment],
        with inserted: [ParsedConfigFragment],
        allFragments fragments: CopyOnWriteShardedTable<ParsedConfigFragment>
    ) {
        var freed: [String: Int] = [:]
        for old in removed {
            fragmentsWithSNIRules[old.fragment.origin] = nil
            for index in Array(routeMergersByListenerIndex.keys) { routeMergersByListenerIndex[index]?.remove(old) }
            for pool in old.content.pools {
                (freed[pool.name], poolIndicesByName[pool.name]) = (poolIndicesByName[pool.name], nil)
            }
            (fragmentsWithDiagnostics[old.fragment.origin], fragmentsWithCertificates[old.fragment.origin]) = (nil, nil)
        }
        for new in inserted {
            if !new.content.diagnostics.isEmpty { fragmentsWithDiagnostics[new.fragment.origin] = new }
            if new.hasCertificates { fragmentsWithCertificates[new.fragment.origin] = new }
            if let reason = rejectionReason(of: new, poolCount: configuration.pools.count - freed.count) {
                rejectedFragmentErrors.append(
                    SortableDynamicConfigDiagnostic(
                        DynamicConfigDiagnostic(origin: new.fragment.origin, keyPath: "", message: reason),
                        of: new.fragment
                    )
                )
                continue
            }
            for index in Array(routeMergersByListenerIndex.keys) { routeMergersByListenerIndex[index]?.add(new) }
            if !new.fragment.clientCertificatePoliciesBySNI.isEmpty || !new.fragment.passthroughPoolsBySNI.isEmpty {
                fragmentsWithSNIRules[new.fragment.origin] = new.fragment
            }
            for pool in new.content.pools {
                setPool(pool, at: freed.removeValue(forKey: pool.name) ?? configuration.pools.count)
            }
        }
        compactPools(fillingGapsAt: Array(freed.values), fragments: fragments)
        let (before, after) = (removed.filter(\.hasCertificates), inserted.filter(\.hasCertificates))
        if !before.elementsEqual(
            after,
            by: {
                $0.fragment.ageSortKey == $1.fragment.ageSortKey && $0.content.certificates == $1.content.certificates
            }
        ) {
            assignCertificatesToListeners()
        }
        assignSNIRulesToListeners()
        let diagnosticsChanged = updateRoutes()
        if diagnosticsChanged || !rejectedFragmentErrors.isEmpty
            || Self.diagnostics(of: removed) != Self.diagnostics(of: inserted)
        {
            collectDiagnostics()
        }
    }

    /// Returns why all pools and routes of a container or Kubernetes object are rejected; nil if they are accepted.
    private func rejectionReason(of fragment: ParsedConfigFragment, poolCount: Int) -> String? {
        if let pool = fragment.content.pools.first(where: { poolIndicesByName[$0.name] != nil }) {
            return "the pool \(pool.name) is already defined elsewhere; rename one of them"
        }
        guard poolCount + fragment.content.pools.count <= Self.maxPools else {
            return "is ignored: the node would exceed its limit of \(Self.maxPools) pools"
        }
        return routeMergersByListenerIndex.values.allSatisfy { $0.hasCapacity(for: fragment) }
            ? nil : "is ignored: a listener would exceed its limit of \(DynamicRouteMerger.maxRoutes) routes"
    }

    // MARK: Pools

    private mutating func setPool(_ pool: Pool, at index: Int) {
        configuration.pools.setOrAppend(pool, at: index)
        poolIndicesByName[pool.name] = index
    }

    /// Fills the gaps that removed pools left in the pool list by moving the last pools into them.
    private mutating func compactPools(
        fillingGapsAt indices: [Int],
        fragments: CopyOnWriteShardedTable<ParsedConfigFragment>
    ) {
        for gap in indices.sorted(by: >) {
            let last = configuration.pools.count - 1
            if gap < last {
                let pool = configuration.pools[last]
                setPool(pool, at: gap)
                if let owner = pool.origin.flatMap({ fragments[$0] }) {
                    for index in Array(routeMergersByListenerIndex.keys) {
                        routeMergersByListenerIndex[index]?.invalidateRoutes(owner)
                    }
                }
            }
            configuration.pools.truncate(to: last)
        }
    }

    // MARK: Listeners

    private mutating func addDownstreamProxies(of parsed: ParsedConfigFragment, toListenerAt index: Int) {
        let before: Listener = configuration.listeners[index]
        guard let proxies = parsed.content.downstreamProxiesByListener[before.name] else { return }
        proxies.add(to: &configuration.listeners[index])
        for list in configuration.listeners[index].openProxyLists where !before.openProxyLists.contains(list) {
            var warning: DynamicConfigDiagnostic = DynamicConfigDiagnostic(
                origin: parsed.fragment.origin,
                keyPath: list.rawValue,
                message: "\(Listener.ProxyList.openTrustEffect); list your proxies in proxy-real-ip-cidr, "
                    + "or for each listener, \(list.remedy)",
                isWarning: true
            )
            warning.isAdvisory = true
            if !openTrustWarnings.contains(warning) { openTrustWarnings.append(warning) }
        }
    }

    /// Updates the listeners' routes and returns whether the diagnostics may have changed.
    private mutating func updateRoutes() -> Bool {
        var diagnosticsChanged = false
        let poolIndicesByName = poolIndicesByName
        for (index, listener) in layer4ListenersByIndex {
            listener.setLayer4Routes(of: &configuration.listeners[index]) { poolIndicesByName[$0] }
        }
        for index in Array(routeMergersByListenerIndex.keys) {
            let differ = routeMergersByListenerIndex[index]?.rebuildChangedGroups { name in
                guard let index = poolIndicesByName[name] else { preconditionFailure("a route's pool was not added") }
                return index
            }
            configuration.listeners[index].dynamicRouteGroups = routeMergersByListenerIndex[index]?.groups ?? []
            if differ?.rejections == true { diagnosticsChanged = true }
            guard differ?.acmeHostsChanged == true else { continue }
            let hosts = configuration.listeners[index].dynamicRouteGroups.flatMap(\.acmeHosts).sorted()
            let origin = "listener \(configuration.listeners[index].name)"
            let diagnostic = configuration.listeners[index].updateACMEHosts(dynamicHosts: hosts.map { .exact($0.host) })
                .map {
                    DynamicConfigDiagnostic(origin: origin, keyPath: "tls", message: $0, isWarning: true)
                }
            if diagnostic != acmeWarningsByListenerIndex[index] {
                (acmeWarningsByListenerIndex[index], diagnosticsChanged) = (diagnostic, true)
            }
        }
        return diagnosticsChanged
    }

    /// Passes certificates to the listeners; one that several objects reference is stored once with all their hosts.
    private mutating func assignCertificatesToListeners() {
        var (certificates, indices) = ([InMemoryCertificate](), [String: Int]())
        for certificate in Self.sortedByAge(fragmentsWithCertificates).flatMap(\.content.certificates) {
            if let index = indices[certificate.name] {
                certificates[index].hosts += certificate.hosts
            } else {
                indices[certificate.name] = certificates.count
                certificates.append(certificate)
            }
        }
        for index in staticConfiguration.listeners.indices
        where staticConfiguration.kubernetes?.listenerNames.contains(staticConfiguration.listeners[index].name) == true
        {
            configuration.listeners[index].tls?.inMemoryCertificates = certificates
        }
    }

    /// Passes client certificate policies and TLS passthrough pools to the listeners; only one fragment configures each
    /// SNI name.
    private mutating func assignSNIRulesToListeners() {
        var (policies, pools) = ([String: ClientCertificatePolicy](), [String: Int]())
        for fragment in fragmentsWithSNIRules.values {
            policies.merge(fragment.clientCertificatePoliciesBySNI) { first, _ in first }
            for (host, pool) in fragment.passthroughPoolsBySNI {
                pools[host] = poolIndicesByName["\(pool)@\(fragment.poolNameSuffix)"]
            }
        }
        for (index, listener) in staticConfiguration.listeners.enumerated()
        where staticConfiguration.kubernetes?.listenerNames.contains(listener.name) == true {
            configuration.listeners[index].tls?.clientCertificatePoliciesBySNI = policies
            configuration.listeners[index].tls?.passthroughPoolIndicesBySNI = pools
        }
    }

    // MARK: Diagnostics

    private static func diagnostics(of fragments: some Sequence<ParsedConfigFragment>)
        -> [SortableDynamicConfigDiagnostic]
    {
        fragments.flatMap { read in
            read.content.diagnostics.map { SortableDynamicConfigDiagnostic($0, of: read.fragment) }
        }
    }

    private mutating func collectDiagnostics() {
        // Remove duplicate errors, since several listeners may reject a route for the same reason.
        var seen: Set<DynamicConfigDiagnostic> = []
        let ofRoutes = configuration.listeners.flatMap { $0.dynamicRouteGroups.flatMap(\.rejectedRouteErrors) }.filter {
            seen.insert($0.diagnostic).inserted
        }
        diagnostics = (Self.diagnostics(of: fragmentsWithDiagnostics) + rejectedFragmentErrors + ofRoutes).sorted {
            $0.age < $1.age
        }.map(
            \.diagnostic
        )
        diagnostics += acmeWarningsByListenerIndex.sorted { $0.key < $1.key }.map(\.value) + openTrustWarnings
    }
}

extension ParsedConfigFragment {
    fileprivate var hasCertificates: Bool { !content.certificates.isEmpty }
}
