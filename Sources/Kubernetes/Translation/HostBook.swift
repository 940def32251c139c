import ApusConfiguration

/// Knows which Ingresses have which host, and so what each has to know of the others.
///
/// What it says of a host is right if it was given all Ingresses that name that host or the wildcard above it.
struct HostBook {
    /// The oldest first.
    private let ingresses: [ServedIngress]
    private let source: KubernetesSource
    private var facts: [String: HostFacts] = [:]
    /// By host, the indices of the Ingresses that may use it, and of canaries that name it.
    private var users: [String: [Int]] = [:]
    private var canaries: [String: [Int]] = [:]

    init(_ all: [ServedIngress], source: KubernetesSource) {
        let ages = all.map { ($0.created, $0.key) }
        let order = all.indices.sorted { ages[$0] < ages[$1] }
        ingresses = order.map { all[$0] }
        self.source = source
        for (index, served) in ingresses.enumerated() {
            for host in served.hosts {
                if served.isCanary { canaries[host, default: []].append(index) } else { add(host, as: host, of: index) }
            }
        }
        // A rule goes before an alias, however old that is.
        for (index, served) in ingresses.enumerated() where !served.isCanary {
            for alias in served.furtherHosts where facts[alias] == nil {
                add(alias, as: served.hosts[0], of: index)
            }
        }
    }

    /// `named`: The host of the rules that it gets.
    private mutating func add(_ host: String, as named: String, of index: Int) {
        let served = ingresses[index]
        guard otherOwner(of: host, than: served.namespace) == nil else { return }
        var known = facts[host] ?? HostFacts(first: served.key, owner: served.namespace)
        if known.owner == served.namespace {
            if served.tls(for: host) != nil { known.secured = known.secured ?? served.key }
            if served.closesHosts { known.closed = known.closed ?? served.key }
            if served.ingress.spec.defaultBackend != nil { known.fallback = known.fallback ?? served.key }
        }
        if served.usesExpressions { known.expressionUsers.insert(served.namespace) }
        known.hasRoot = known.hasRoot || served.paths.contains { $0.host == named && $0.isRoot }
        facts[host] = known
        users[host, default: []].append(index)
    }

    static func wildcard(above host: String) -> String { "*" + host.drop { $0 != "." } }

    /// The namespace that keeps a host to itself, also by an older wildcard; nil where this one may use it.
    private func otherOwner(of host: String, than namespace: String) -> String? {
        guard source.hasExclusiveHosts else { return nil }
        let owner = (facts[host] ?? (host.isEmpty ? nil : facts[Self.wildcard(above: host)]))?.owner
        return owner == namespace ? nil : owner
    }

    /// All but Services and Secrets.
    func surroundings(of served: ServedIngress, hasWiderRoutes: Bool, defaults: IngressDefaults) -> IngressSurroundings
    {
        var surroundings = IngressSurroundings(served: served, hasWiderRoutes: hasWiderRoutes, defaults: defaults)
        guard !served.isCanary else {
            surroundings.hasMain = served.paths.contains { path in
                neighbours(users[path.host], of: served).contains { $0.path(like: path) != nil }
            }
            return surroundings
        }
        for host in served.hosts {
            if let owner = otherOwner(of: host, than: served.namespace) {
                surroundings.refusedHosts[host] = owner
            } else {
                surroundings.hosts[host] = facts[host]
                surroundings.canaries += neighbours(canaries[host], of: served).filter { canary in
                    !surroundings.canaries.contains { $0.key == canary.key }
                }
            }
        }
        for alias in served.furtherHosts where facts[alias]?.first == served.key {
            surroundings.hosts[alias] = facts[alias]
        }
        if let url = served.authService(defaults: defaults) {
            surroundings.authService = service(at: url, for: served)
        }
        return surroundings
    }

    private func neighbours(_ indices: [Int]?, of served: ServedIngress) -> [ServedIngress] {
        (indices ?? []).map { ingresses[$0] }.filter { $0.namespace == served.namespace }
    }

    /// The Service that an Ingress has for a URL, where `served` may use that and gets there by the same path.
    private func service(at url: ServiceURL, for served: ServedIngress) -> ServicePort? {
        let host = url.isOwnHost ? served.hosts[0] : url.host
        let isAllowed = served.authURL == nil || source.allows(host)
        // Whoever else has a path of that host must not decide who gets in.
        let namespace = isAllowed ? facts[host]?.owner : served.namespace
        let candidates = (users[host] ?? []).map { ingresses[$0] }.filter { $0.namespace == namespace }
        let paths = candidates.flatMap { other in
            other.paths.filter { $0.host == host && url.target.hasPrefix($0.text) }.map { (other: other, path: $0) }
        }
        guard let (other, path) = paths.max(by: { $0.path.text.count < $1.path.text.count }),
            other.key != served.key, other.passesRequestsUnchanged, let service = path.backend.service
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

/// The URL of a service that is asked about requests, or gets copies of them.
struct ServiceURL: Equatable {
    var isSecure: Bool
    var host: String
    var port: Int
    /// Path and query.
    var target: String

    init?(_ text: String) {
        guard
            let parts = text.wholeMatch(
                of: #/(https?|\$scheme)://([^/:?@]+?)(?::([0-9]{1,5}))?((?:[/?]|\$request_uri).*)?/#
            )
        else { return nil }
        isSecure = parts.1 != "http"
        host = parts.2.lowercased()
        port = parts.3.flatMap { Int($0) } ?? (isSecure ? 443 : 80)
        target = parts.4.map { $0.hasPrefix("?") ? "/\($0)" : String($0) } ?? "/"
    }

    /// Whether it has the host that the client asked for.
    var isOwnHost: Bool { ["$host", "$http_host", "$best_http_host"].contains(host) }

    /// The Service that its host names, as in `login.shop.svc.cluster.local`; nil for other hosts.
    var service: (namespace: String, name: String)? {
        let labels = host.split(separator: ".")
        return labels.count > 2 && labels[2] == "svc" ? (String(labels[1]), String(labels[0])) : nil
    }
}
