import ApusConfiguration
import Base
import Import

/// An Ingress of the class that is served, with what others need to know of it; an object, since several tables have it.
final class ServedIngress: Equatable, Sendable {
    /// One path of one host.
    struct Path: Equatable {
        enum Kind: Equatable {
            case exact
            /// Whole segments.
            case prefix
            /// `ImplementationSpecific`: any beginning, as in nginx.
            case beginning
        }

        /// Empty for all hosts.
        var host: String
        var text: String
        var kind: Kind
        var backend: Ingress.Backend

        /// Whether it takes all requests of its host.
        var isRoot: Bool { text == "/" && kind != .exact }
    }

    /// Without its status.
    let ingress: Ingress
    /// `NAMESPACE/NAME`.
    let key: String
    let namespace: String
    let created: Int
    let paths: [Path]
    /// Those of its rules, each once; an empty one stands for all.
    let hosts: [String]
    /// Further names for its first host, which count where no Ingress has a rule for them.
    let aliases: [String]
    /// The host that is redirected to its first one: the same with `www.`, or without.
    let twin: String?
    let isCanary: Bool
    /// Whether it makes all paths of its hosts regular expressions, also those of other Ingresses.
    let usesExpressions: Bool
    /// Whether it restricts access to its whole hosts, in a way that cannot be applied.
    let closesHosts: Bool
    let hasDefaultBackend: Bool
    /// The names of the Secrets that it refers to.
    let secrets: [String]
    /// Its own `auth-url`.
    let authURL: String?

    var origin: String { "ingress \(key)" }
    /// Its aliases and its twin.
    var furtherHosts: [String] { aliases + [twin].compactMap(\.self) }
    var allHosts: [String] { hosts + furtherHosts }

    /// The names of the Services that it leads to.
    var services: [String] {
        ([ingress.spec.defaultBackend].compactMap(\.self) + paths.map(\.backend)).compactMap { $0.service?.name }
    }

    init(_ written: Ingress) {
        var ingress = written
        ingress.status = nil
        self.ingress = ingress
        namespace = ingress.metadata.home
        key = "\(namespace)/\(ingress.metadata.name)"
        hasDefaultBackend = ingress.spec.defaultBackend != nil
        created = ingress.metadata.created
        let annotations = IngressAnnotations(ingress.metadata.annotations ?? [:], of: "", defaults: [:])
        let rules = ingress.spec.rules ?? []
        let paths = rules.flatMap { rule in
            (rule.http?.paths ?? []).map { path in
                let kind: Path.Kind =
                    path.pathType == "Exact" ? .exact : path.pathType == "Prefix" ? .prefix : .beginning
                let text = path.path.flatMap { $0.isEmpty ? nil : $0 } ?? "/"
                return Path(host: rule.host ?? "", text: text, kind: kind, backend: path.backend)
            }
        }
        self.paths = paths
        var seen: Set<String> = []
        hosts = (rules.isEmpty ? [""] : rules.map { $0.host ?? "" }).filter { seen.insert($0).inserted }
        aliases = annotations.list("server-alias").flatMap { $0.split(separator: " ") }.map { $0.lowercased() }
        let hasTwin = annotations.truth("from-to-www-redirect") == true && Names.isDomain(hosts[0])
        twin = !hasTwin ? nil : hosts[0].hasPrefix("www.") ? String(hosts[0].dropFirst(4)) : "www." + hosts[0]
        isCanary = annotations.truth("canary") == true
        let target = annotations["rewrite-target"]
        usesExpressions =
            annotations.truth("use-regex") == true || target != nil && paths.contains { $0.text != target }
        let isGuarded = annotations["server-snippet"].map { NginxFragment.snippet($0)?.restrictsAccess ?? true }
        closesHosts = isGuarded == true || Self.needsClientCertificates(annotations)
        let named = ["auth-secret", "proxy-ssl-secret"].compactMap { annotations[$0] }
        secrets = (ingress.spec.tls ?? []).compactMap(\.secretName) + named
        authURL = annotations["auth-url"]
    }

    static func == (one: ServedIngress, other: ServedIngress) -> Bool { one === other || one.ingress == other.ingress }

    /// Those of one second are in the order of their keys.
    func isOlder(than other: ServedIngress) -> Bool { (created, key) < (other.created, other.key) }

    static func needsClientCertificates(_ annotations: IngressAnnotations) -> Bool {
        annotations["auth-tls-secret"] != nil && annotations["auth-tls-verify-client"] != "off"
    }

    /// The key of a Service or Secret that it names, which is always one of its own namespace.
    func key(of name: String) -> String { name.hasPrefix(namespace + "/") ? name : "\(namespace)/\(name)" }

    /// The service that is asked who gets in; nil for none.
    func authService(defaults: IngressDefaults) -> ServiceURL? {
        (authURL ?? defaults.values["global-auth-url"]).flatMap(ServiceURL.init)
    }

    /// Its entry of `tls` for a host; one without hosts is for all.
    func tls(for host: String) -> Ingress.TLS? {
        guard let entries = ingress.spec.tls, !host.isEmpty else { return nil }
        let wildcard = HostBook.wildcard(above: host)
        return entries.first { $0.hosts?.contains(host) == true }
            ?? entries.first { $0.hosts?.contains(wildcard) == true } ?? entries.first { $0.hosts?.isEmpty != false }
    }
}

/// All that the translation of one Ingress depends on.
struct IngressSurroundings {
    var served: ServedIngress
    /// By each host and alias that it may use.
    var hosts: [String: HostFacts] = [:]
    /// By each host that it may not use, the namespace that has it.
    var refusedHosts: [String: String] = [:]
    /// Those of its namespace that have one of its paths, the oldest first.
    var canaries: [ServedIngress] = []
    /// Of a canary: whether another Ingress of its namespace has one of its paths.
    var hasMain = false
    /// By name, what it refers to in its namespace; nil where that is not known, as for a file.
    var services: [String: ServiceObject.Offer]?
    var secrets: [String: Secret]?
    /// The Service that another Ingress has for the URL of its authentication, where Apus serves that itself.
    var authService: ServicePort?
    /// Whether routes for all hosts or for a wildcard exist, which must not get the unknown paths of its hosts.
    var hasWiderRoutes = false
    var defaults = IngressDefaults()
}
