import ApusConfiguration
import Base

/// Knows which Ingresses have which host and path, and so what each has to know of the others, and whom a change of one concerns.
struct HostBook: Sendable {
    /// A host, and the text of a path or the path and query of a URL.
    private struct Place: Hashable {
        let host: String
        let path: String
    }

    /// Bytes of the longest path and query for which another Ingress is looked for, prefix by prefix.
    private static let targetMax = 2_048

    private let source: KubernetesSource
    private let defaults: IngressDefaults
    private var hosts: [String: IngressHost] = [:]
    /// The Ingresses that may serve a path, and the canaries for it; the oldest first.
    private var mains: [Place: [ServedIngress]] = [:]
    private var canaries: [Place: [ServedIngress]] = [:]
    /// By the host and then the target of a URL, the keys of the Ingresses that ask there who gets in.
    private var askers: [String: [String: Set<String>]] = [:]
    /// The hosts whose uses have changed since the last ``settle()``.
    private var changed: Set<String> = []

    init(source: KubernetesSource, defaults: IngressDefaults) { (self.source, self.defaults) = (source, defaults) }

    static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }

    // MARK: Changes

    mutating func add(_ served: ServedIngress) {
        for place in Self.places(of: served) {
            func insert(_ list: inout [ServedIngress]) {
                list.insert(served, at: list.partitionPoint { served.isOlder(than: $0) })
            }
            if served.isCanary { insert(&canaries[place, default: []]) } else { insert(&mains[place, default: []]) }
        }
        for (host, use) in Self.uses(of: served) {
            hosts[host, default: IngressHost()].insert(use)
            changed.insert(host)
        }
        if let url = askedURL(of: served) { askers[url.host, default: [:]][url.path, default: []].insert(served.key) }
    }

    /// Removes an Ingress that was added.
    mutating func remove(_ served: ServedIngress) {
        for place in Self.places(of: served) {
            func remove(_ list: inout [ServedIngress]?) {
                list?.removeAll { $0 === served }
                if list?.isEmpty == true { list = nil }
            }
            if served.isCanary { remove(&canaries[place]) } else { remove(&mains[place]) }
        }
        for (host, use) in Self.uses(of: served) {
            hosts[host]?.remove(use)
            changed.insert(host)
        }
        guard let url = askedURL(of: served) else { return }
        askers[url.host]?[url.path]?.remove(served.key)
        if askers[url.host]?[url.path]?.isEmpty == true { askers[url.host]?[url.path] = nil }
        if askers[url.host]?.isEmpty == true { askers[url.host] = nil }
    }

    /// Keys of the Ingresses to which one matters by its paths: its canaries, those whose canary it is, and those that ask it.
    func neighbours(of served: ServedIngress) -> [String] {
        Self.places(of: served).flatMap { place in
            let asking = (askers[place.host] ?? [:]).filter { target, _ in
                guard target.hasPrefix(place.path) else { return false }
                // Where a longer path of its namespace takes the URL, this one does not matter.
                let longest = longestPath(for: Place(host: place.host, path: target), in: served.namespace)
                return longest?.path.text.count ?? 0 <= place.path.count
            }
            return ((served.isCanary ? mains[place] : canaries[place]) ?? []).map(\.key) + asking.flatMap(\.value)
        }
    }

    /// Finds out what holds for the hosts that have changed; returns the keys of the Ingresses for which that is something else now.
    mutating func settle() -> Set<String> {
        var (concerned, others) = (Set<String>(), changed.filter { !$0.hasPrefix("*") })
        var wildcards: Set<String> = []
        for wildcard in changed.subtracting(others) {
            let first = hosts[wildcard]?.summary.first
            settle(wildcard, concerned: &concerned)
            if hosts[wildcard]?.summary.first != first { wildcards.insert(wildcard) }
        }
        if source.hasExclusiveHosts, !wildcards.isEmpty {
            others.formUnion(hosts.keys.filter { wildcards.contains(Self.wildcard(above: $0)) })
        }
        for host in others { settle(host, concerned: &concerned) }
        changed = []
        return concerned
    }

    private mutating func settle(_ name: String, concerned: inout Set<String>) {
        guard var host = hosts.removeValue(forKey: name) else { return }
        let before = host.summary
        let wildcard = name.isEmpty ? nil : hosts[Self.wildcard(above: name)]?.summary.first
        host.summarize(isExclusive: source.hasExclusiveHosts, wildcard: wildcard)
        if !host.uses.isEmpty { hosts[name] = host }
        let after = host.summary
        guard before != after else { return }
        let hasOtherOwner = before.owner != after.owner
        if hasOtherOwner { for keys in (askers[name] ?? [:]).values { concerned.formUnion(keys) } }
        for use in host.uses {
            if hasOtherOwner, source.hasExclusiveHosts {
                concerned.formUnion([use.served.key] + neighbours(of: use.served))
            } else if before.facts(for: use.served, hasTLS: use.hasTLS)
                != after.facts(for: use.served, hasTLS: use.hasTLS)
            {
                concerned.insert(use.served.key)
            }
        }
    }

    private static func uses(of served: ServedIngress) -> [(host: String, use: IngressHost.Use)] {
        guard !served.isCanary else { return [] }
        return served.hosts.map { ($0, IngressHost.Use($0, by: served, isAlias: false)) }
            + Set(served.furtherHosts).map { ($0, IngressHost.Use($0, by: served, isAlias: true)) }
    }

    /// Its paths; a default backend may serve the root of each of its hosts.
    private static func places(of served: ServedIngress) -> Set<Place> {
        let roots = served.hasDefaultBackend && !served.isCanary ? served.hosts.map { Place(host: $0, path: "/") } : []
        return Set(served.paths.map { Place(host: $0.host, path: $0.text) } + roots)
    }

    /// The host and the target at which an Ingress asks who gets in; nil for none.
    private func askedURL(of served: ServedIngress) -> Place? {
        served.authService(defaults: defaults).map {
            Place(host: $0.isOwnHost ? served.hosts[0] : $0.host, path: $0.target)
        }
    }

    // MARK: As of the last `settle()`

    /// The namespace that keeps a host to itself; nil where this one may use it.
    private func otherOwner(of host: String, than namespace: String) -> String? {
        let owner = source.hasExclusiveHosts ? hosts[host]?.summary.owner : nil
        return owner == namespace ? nil : owner
    }

    /// All but Services and Secrets.
    ///
    /// `hasWiderRoutes`: Whether routes for all hosts or for a wildcard exist.
    func surroundings(of served: ServedIngress, hasWiderRoutes: Bool) -> IngressSurroundings {
        var surroundings = IngressSurroundings(served: served, defaults: defaults)
        guard !served.isCanary else {
            surroundings.hasMain = Self.places(of: served).contains { path(at: $0, in: served.namespace) != nil }
            return surroundings
        }
        func note(_ host: String) {
            surroundings.hosts[host] = hosts[host]?.summary.facts(for: served, hasTLS: served.tls(for: host) != nil)
        }
        for host in served.hosts {
            surroundings.refusedHosts[host] = otherOwner(of: host, than: served.namespace)
            if surroundings.refusedHosts[host] == nil { note(host) }
        }
        for alias in served.furtherHosts where hosts[alias]?.summary.first?.served.key == served.key { note(alias) }
        var seen: Set<String> = []
        surroundings.canaries = Self.places(of: served).filter { surroundings.refusedHosts[$0.host] == nil }
            .flatMap { canaries[$0] ?? [] }
            .filter { $0.namespace == served.namespace && seen.insert($0.key).inserted }
            .sorted { $0.isOlder(than: $1) }
        surroundings.authService = askedURL(of: served).flatMap { service(at: $0, for: served) }
        surroundings.hasWiderRoutes = hasWiderRoutes
        return surroundings
    }

    /// The oldest Ingress of a namespace that has a path, and may use its host.
    private func path(at place: Place, in namespace: String) -> (served: ServedIngress, path: ServedIngress.Path)? {
        guard let all = mains[place], otherOwner(of: place.host, than: namespace) == nil else { return nil }
        for served in all where served.namespace == namespace {
            guard let path = served.paths.first(where: { $0.host == place.host && $0.text == place.path }) else {
                continue
            }
            return (served, path)
        }
        return nil
    }

    /// The longest path of a namespace that a URL begins with.
    private func longestPath(for url: Place, in namespace: String) -> (served: ServedIngress, path: ServedIngress.Path)?
    {
        guard url.path.utf8.count <= Self.targetMax else { return nil }
        for end in url.path.indices.reversed() {
            if let found = path(at: Place(host: url.host, path: String(url.path[...end])), in: namespace) {
                return found
            }
        }
        return nil
    }

    /// The Service that an Ingress has for a URL, where `served` may use that and gets there by the same path.
    private func service(at url: Place, for served: ServedIngress) -> ServicePort? {
        guard let owner = hosts[url.host]?.summary.owner else { return nil }
        // Whoever else has a path of that host must not decide who gets in.
        let namespace = served.authURL == nil || source.allows(url.host) ? owner : served.namespace
        guard let (other, path) = longestPath(for: url, in: namespace), other.key != served.key,
            other.passesRequestsUnchanged, let service = path.backend.service
        else { return nil }
        return ServicePort(service: "\(other.namespace)/\(service.name)", port: service.port)
    }
}

extension ServedIngress {
    /// Its path with the same host and text as another Ingress's.
    func path(like other: Path) -> Path? { paths.first { $0.host == other.host && $0.text == other.text } }

    /// Whether its backends get plain HTTP with the path that was asked for, from everybody.
    fileprivate var passesRequestsUnchanged: Bool {
        let annotations = ingress.metadata.annotations ?? [:]
        return ["rewrite-target", "backend-protocol", "auth-url", "auth-type"].allSatisfy {
            annotations[IngressAnnotations.prefix + $0] == nil
        }
    }
}
