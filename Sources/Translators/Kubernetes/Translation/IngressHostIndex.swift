import ApusConfiguration
import Base

/// Indexes Ingresses by host and path, to find how they interact and which ones a change affects.
struct IngressHostIndex: Sendable {
    /// A lookup key made of a hostname and either an Ingress path or an auth URL's path and query.
    private struct HostAndPath: Hashable {
        let host: String
        let path: String
    }

    /// The maximum length in bytes of a URL's path and query that is used in a longest-prefix lookup.
    private static let maxPrefixLookupPathBytes = 2_048

    private let sourceSettings: KubernetesSourceSettings
    let defaults: IngressDefaults
    private var hostsByName: [String: IngressesSharingHostname] = [:]
    /// The non-canary Ingresses for each host and path, oldest first; the canary index below has the same order.
    private var primaryIngressesByPath: [HostAndPath: [ManagedIngress]] = [:]
    private var canaryIngressesByPath: [HostAndPath: [ManagedIngress]] = [:]
    /// The `namespace/name` of the Ingresses that use each `auth-url`, by the URL's host and then its path and query.
    private var ingressesByAuthURL: [String: [String: Set<String>]] = [:]
    /// The hosts that changed since the last ``recomputeChangedHosts()``.
    private var changedHosts: Set<String> = []
    private(set) var owners: HostOwnerTable

    init(source: KubernetesSourceSettings, defaults: IngressDefaults) {
        (self.sourceSettings, self.defaults, owners) = (source, defaults, HostOwnerTable())
    }

    /// An index without Ingresses that remembers the owners of this one's hosts.
    func emptied(defaults: IngressDefaults) -> Self {
        var index: Self = Self(source: sourceSettings, defaults: defaults)
        (index.owners, index.changedHosts) = (owners, changedHosts)
        return index
    }

    private var hostsAreExclusive: Bool { sourceSettings.hostExclusivity != .shared }

    static func wildcardHost(covering host: String) -> String { "*" + host.drop { $0 != "." } }

    // MARK: Changes

    /// Sets the time in Unix seconds and adopts reservations, if any; returns whether a host's owner may change.
    mutating func updateOwners(at now: Int, adopting reservations: [String: HostReservation]?) -> Bool {
        guard hostsAreExclusive else { return false }
        if let reservations { changedHosts.formUnion(owners.adopt(reservations)) }
        changedHosts.formUnion(owners.advance(to: now))
        return !changedHosts.isEmpty
    }

    mutating func add(_ ingress: ManagedIngress) {
        for hostPath in Self.hostPaths(of: ingress) {
            func insert(_ list: inout [ManagedIngress]) {
                list.insert(ingress, at: list.partitionPoint { ingress.isOlder(than: $0) })
            }
            if ingress.isCanary {
                insert(&canaryIngressesByPath[hostPath, default: []])
            } else {
                insert(&primaryIngressesByPath[hostPath, default: []])
            }
        }
        for (host, use) in Self.hostClaims(of: ingress) {
            hostsByName[host, default: IngressesSharingHostname()].insert(use)
            changedHosts.insert(host)
        }
        if let url = authURLHostAndPath(of: ingress) {
            ingressesByAuthURL[url.host, default: [:]][url.path, default: []].insert(ingress.namespacedName)
        }
    }

    /// Removes an Ingress from the index, which must contain it.
    mutating func remove(_ ingress: ManagedIngress) {
        for hostPath in Self.hostPaths(of: ingress) {
            func remove(_ list: inout [ManagedIngress]?) {
                list?.removeAll { $0 === ingress }
                if list?.isEmpty == true { list = nil }
            }
            if ingress.isCanary {
                remove(&canaryIngressesByPath[hostPath])
            } else {
                remove(&primaryIngressesByPath[hostPath])
            }
        }
        for (host, use) in Self.hostClaims(of: ingress) {
            hostsByName[host]?.remove(use)
            changedHosts.insert(host)
        }
        guard let url = authURLHostAndPath(of: ingress) else { return }
        ingressesByAuthURL[url.host]?[url.path]?.remove(ingress.namespacedName)
        if ingressesByAuthURL[url.host]?[url.path]?.isEmpty == true { ingressesByAuthURL[url.host]?[url.path] = nil }
        if ingressesByAuthURL[url.host]?.isEmpty == true { ingressesByAuthURL[url.host] = nil }
    }

    /// Returns the `namespace/name` of each Ingress whose translation depends on this one's paths.
    ///
    /// These are its canaries (or, for a canary, its primary Ingresses) and the Ingresses whose `auth-url` points to
    /// one of its paths.
    func ingressKeys(dependingOnPathsOf ingress: ManagedIngress) -> [String] {
        Self.hostPaths(of: ingress).flatMap { hostPath in
            let authDependents = (ingressesByAuthURL[hostPath.host] ?? [:]).filter { target, _ in
                guard target.hasPrefix(hostPath.path) else { return false }
                // Skip this Ingress path if a longer path in the same namespace matches the auth URL.
                let longest = longestPrefixMatch(
                    for: HostAndPath(host: hostPath.host, path: target),
                    in: ingress.namespace
                )
                return longest?.path.text.count ?? 0 <= hostPath.path.count
            }
            return ((ingress.isCanary ? primaryIngressesByPath[hostPath] : canaryIngressesByPath[hostPath]) ?? []).map(
                \.namespacedName
            )
                + authDependents.flatMap(\.value)
        }
    }

    /// The `namespace/name` of the Ingresses that depend on the `auth-tls-secret` of this one.
    func ingressesSharingClientAuth(with ingress: ManagedIngress) -> [String] {
        guard ingress.clientAuth != nil else { return [] }
        return ingress.hosts.flatMap { hostsByName[$0]?.claims ?? [] }.map(\.served.namespacedName)
    }

    /// Recomputes the combined settings of each hostname whose Ingresses changed.
    ///
    /// Returns the `namespace/name` of the affected Ingresses.
    mutating func recomputeChangedHosts() -> Set<String> {
        var (affected, others) = (Set<String>(), changedHosts.filter { !$0.hasPrefix("*") })
        var wildcards: Set<String> = []
        for wildcard in changedHosts.subtracting(others) {
            let first = hostsByName[wildcard]?.combinedSettings.winningClaim
            recomputeHost(named: wildcard, affectedIngresses: &affected)
            if hostsByName[wildcard]?.combinedSettings.winningClaim != first { wildcards.insert(wildcard) }
        }
        if sourceSettings.hostExclusivity == .strict, !wildcards.isEmpty {
            others.formUnion(hostsByName.keys.filter { wildcards.contains(Self.wildcardHost(covering: $0)) })
        }
        for host in others { recomputeHost(named: host, affectedIngresses: &affected) }
        changedHosts = []
        return affected
    }

    private mutating func recomputeHost(named name: String, affectedIngresses: inout Set<String>) {
        var host: IngressesSharingHostname = hostsByName.removeValue(forKey: name) ?? IngressesSharingHostname()
        let before = host.combinedSettings
        host.recomputeCombinedSettings(exclusiveOwner: assignExclusiveOwner(of: name, among: host.claims))
        if !host.claims.isEmpty { hostsByName[name] = host }
        let after = host.combinedSettings
        guard before != after else { return }
        let hasOtherOwner = before.ownerNamespace != after.ownerNamespace || before.isVacant != after.isVacant
        if hasOtherOwner { for keys in (ingressesByAuthURL[name] ?? [:]).values { affectedIngresses.formUnion(keys) } }
        for use in host.claims {
            if hasOtherOwner, hostsAreExclusive {
                affectedIngresses.formUnion([use.served.namespacedName] + ingressKeys(dependingOnPathsOf: use.served))
            } else if before.hostInfo(for: use.served, hasTLS: use.hasTLS)
                != after.hostInfo(for: use.served, hasTLS: use.hasTLS)
            {
                affectedIngresses.insert(use.served.namespacedName)
            }
        }
    }

    /// Returns the only namespace that may use a host; a solver has the host only while nobody else does.
    private mutating func assignExclusiveOwner(of host: String, among claims: [IngressesSharingHostname.HostnameClaim])
        -> ExclusiveHostOwner?
    {
        guard hostsAreExclusive else { return nil }
        var claimants: [ManagedIngress] = claims.compactMap { $0.isSolver ? nil : $0.served }
        if sourceSettings.hostExclusivity == .strict, !host.isEmpty, !claims.isEmpty,
            let wildcard = hostsByName[Self.wildcardHost(covering: host)]?.combinedSettings.winningClaim
        {
            claimants.append(wildcard.served)
        }
        guard let owner = owners.assign(host, among: claimants) else {
            return claims.first.map { ExclusiveHostOwner(namespace: $0.served.namespace, hasIngress: true) }
        }
        return ExclusiveHostOwner(namespace: owner, hasIngress: claimants.contains { $0.namespace == owner })
    }

    private static func hostClaims(of ingress: ManagedIngress) -> [(
        host: String, use: IngressesSharingHostname.HostnameClaim
    )] {
        guard !ingress.isCanary else { return [] }
        return ingress.hosts.map { ($0, IngressesSharingHostname.HostnameClaim($0, by: ingress, isAlias: false)) }
            + Set(ingress.aliasAndRedirectHosts).map {
                ($0, IngressesSharingHostname.HostnameClaim($0, by: ingress, isAlias: true))
            }
    }

    /// The Ingress's paths, plus the root of each host if it has a default backend.
    private static func hostPaths(of ingress: ManagedIngress) -> Set<HostAndPath> {
        let roots =
            ingress.hasDefaultBackend && !ingress.isCanary ? ingress.hosts.map { HostAndPath(host: $0, path: "/") } : []
        return Set(ingress.paths.map { HostAndPath(host: $0.host, path: $0.text) } + roots)
    }

    /// The hostname, path and query of the Ingress's auth URL, if it has one.
    private func authURLHostAndPath(of ingress: ManagedIngress) -> HostAndPath? {
        ingress.authServiceURL(defaults: defaults).map {
            HostAndPath(host: $0.usesRequestHost ? ingress.hosts[0] : $0.host, path: $0.pathAndQuery)
        }
    }

    // MARK: Queries, valid after `recomputeChangedHosts()`

    /// The other namespace that owns the host exclusively, or nil if this namespace may use it.
    private func foreignOwner(of host: String, excluding namespace: String) -> ExclusiveHostOwner? {
        guard hostsAreExclusive, let settings = hostsByName[host]?.combinedSettings,
            let owner = settings.ownerNamespace, owner != namespace
        else { return nil }
        return ExclusiveHostOwner(namespace: owner, hasIngress: !settings.isVacant)
    }

    /// Collects the inputs for translating an Ingress, except for the Services and Secrets that it references.
    ///
    /// `hasWildcardRoutes` says whether any Ingress has catch-all or wildcard routes.
    func translationInputs(for ingress: ManagedIngress, hasWildcardRoutes: Bool) -> IngressTranslationInputs {
        var context = IngressTranslationInputs(managedIngress: ingress, defaults: defaults)
        guard !ingress.isCanary else {
            context.canaryHasPrimaryIngress = Self.hostPaths(of: ingress).contains {
                oldestIngress(defining: $0, in: ingress.namespace) != nil
            }
            return context
        }
        func addHostInfo(_ host: String) {
            context.sharedSettingsByHost[host] = hostsByName[host]?.combinedSettings.hostInfo(
                for: ingress,
                hasTLS: ingress.tlsEntry(for: host) != nil
            )
        }
        for host in ingress.hosts {
            context.ownersByDeniedHost[host] = foreignOwner(of: host, excluding: ingress.namespace)
            if context.ownersByDeniedHost[host] == nil { addHostInfo(host) }
        }
        for alias in ingress.aliasAndRedirectHosts {
            if hostsByName[alias]?.combinedSettings.winningClaim?.served.namespacedName == ingress.namespacedName {
                addHostInfo(alias)
            } else if let owner = foreignOwner(of: alias, excluding: ingress.namespace), !owner.hasIngress {
                // An alias yields silently to another Ingress, but not to a mere reservation.
                context.ownersByDeniedHost[alias] = owner
            }
        }
        var seen: Set<String> = []
        context.canaryIngresses = Self.hostPaths(of: ingress).filter {
            context.ownersByDeniedHost[$0.host] == nil
        }
        .flatMap { canaryIngressesByPath[$0] ?? [] }
        .filter { $0.namespace == ingress.namespace && seen.insert($0.namespacedName).inserted }
        .sorted { $0.isOlder(than: $1) }
        context.authServicePort = authURLHostAndPath(of: ingress).flatMap {
            servicePort(forAuthURL: $0, usableBy: ingress)
        }
        context.hasWildcardRoutes = hasWildcardRoutes
        return context
    }

    /// The oldest Ingress in the namespace that defines this path and is allowed to use its hostname.
    private func oldestIngress(defining hostPath: HostAndPath, in namespace: String) -> (
        served: ManagedIngress, path: ManagedIngress.Path
    )? {
        guard let all = primaryIngressesByPath[hostPath],
            foreignOwner(of: hostPath.host, excluding: namespace) == nil
        else {
            return nil
        }
        for served in all where served.namespace == namespace {
            guard let path = served.paths.first(where: { $0.host == hostPath.host && $0.text == hostPath.path }) else {
                continue
            }
            return (served, path)
        }
        return nil
    }

    /// The longest Ingress path in the namespace that is a prefix of the URL's path.
    private func longestPrefixMatch(for url: HostAndPath, in namespace: String) -> (
        served: ManagedIngress, path: ManagedIngress.Path
    )? {
        guard url.path.utf8.count <= Self.maxPrefixLookupPathBytes else { return nil }
        for end in url.path.indices.reversed() {
            if let found = oldestIngress(
                defining: HostAndPath(host: url.host, path: String(url.path[...end])),
                in: namespace
            ) {
                return found
            }
        }
        return nil
    }

    /// Returns the Service port behind an auth URL that another Ingress serves.
    ///
    /// Returns nil if the given Ingress may not use that Service, or if the other Ingress does not forward requests
    /// unchanged.
    private func servicePort(forAuthURL url: HostAndPath, usableBy ingress: ManagedIngress) -> ServicePort? {
        guard let owner = hostsByName[url.host]?.combinedSettings.ownerNamespace else { return nil }
        // For an `auth-url`, search only the Ingress's own namespace unless the host is allowed as an external host.
        // Otherwise another namespace could hijack authentication.
        let namespace =
            ingress.authURL == nil || sourceSettings.allowsExternalHost(url.host) ? owner : ingress.namespace
        guard let (other, path) = longestPrefixMatch(for: url, in: namespace),
            other.namespacedName != ingress.namespacedName,
            other.passesRequestsUnchanged, let service = path.backend.service
        else { return nil }
        return ServicePort(serviceKey: "\(other.namespace)/\(service.name)", port: service.port)
    }
}

extension ManagedIngress {
    /// Returns the path of this Ingress that has the same host and path as `other`, if any.
    func path(matching other: Path) -> Path? { paths.first { $0.host == other.host && $0.text == other.text } }

    /// Whether requests reach the backends over plain HTTP, without rewriting or authentication.
    fileprivate var passesRequestsUnchanged: Bool {
        let annotations = ingress.metadata.annotations ?? [:]
        return ["rewrite-target", "backend-protocol", "auth-url", "auth-type", "auth-tls-secret"].allSatisfy {
            annotations[IngressAnnotations.annotationPrefix + $0] == nil
        }
    }
}
