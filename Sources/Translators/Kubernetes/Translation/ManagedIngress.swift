import ApusConfiguration
import Base
import Import

/// A parsed Ingress that Apus serves.
///
/// It is a class because several indexes share it.
final class ManagedIngress: Equatable, Sendable {
    /// A path from an Ingress rule, together with the rule's hostname.
    struct Path: Equatable {
        enum Kind: Equatable {
            case exact
            /// A prefix of whole path segments.
            case prefix
            /// `ImplementationSpecific`: a plain string prefix, as in nginx.
            case stringPrefix
        }

        /// The rule's hostname, or an empty string to match all hosts.
        var host: String
        var text: String
        var kind: Kind
        var backend: Ingress.Backend

        /// Whether the path matches all requests for its host.
        var isCatchAll: Bool { text == "/" && kind != .exact }
    }

    /// The Ingress without its status.
    let ingress: Ingress
    /// The Ingress's `namespace/name`.
    let namespacedName: String
    let namespace: String
    let creationTime: Int
    let paths: [Path]
    /// The distinct hostnames in the Ingress's rules.
    ///
    /// An empty string matches all hosts.
    let hosts: [String]
    /// Alternative hostnames for the Ingress's first host; each applies unless an Ingress has a rule for that name.
    let aliases: [String]
    /// The hostname that `from-to-www-redirect` redirects from: the Ingress's first hostname with `www.` added or removed.
    let wwwRedirectHost: String?
    let isCanary: Bool
    /// Whether the Ingress turns all paths on its hosts into regexes, including those of other Ingresses.
    let enablesRegexPaths: Bool
    /// Whether the Ingress has a host-wide access restriction that Apus cannot enforce.
    let hasUnsupportedHostAccessRule: Bool
    /// The redirects of `server-snippet`, which apply to every path of the Ingress's hosts.
    let hostRedirects: [NginxSnippetTranslator.Redirect]
    let hasDefaultBackend: Bool
    let clientAuth: IngressClientCertificateAuth?
    /// Whether the Ingress has `auth-tls-secret`, even if verification is off.
    let hasClientCAs: Bool
    /// Whether the Ingress has `ssl-passthrough`.
    let passesTLSThrough: Bool
    /// The names of the referenced Secrets.
    let secretNames: [String]
    /// The Ingress's own `auth-url` annotation, without any default from the ingress-nginx ConfigMap.
    let authURL: String?
    /// The `namespace/name` of the Services in `auth-url` and `mirror-target`.
    let authAndMirrorServiceKeys: [String]

    var kindAndNamespacedName: String { "ingress \(namespacedName)" }
    /// The hostnames that annotations add to the Ingress: server aliases and the source of the www redirect.
    var aliasAndRedirectHosts: [String] { aliases + [wwwRedirectHost].compactMap(\.self) }
    var allHosts: [String] { hosts + aliasAndRedirectHosts }

    /// The names of the backend Services.
    var serviceNames: [String] {
        ([ingress.spec.defaultBackend].compactMap(\.self) + paths.map(\.backend)).compactMap { $0.service?.name }
    }

    init(_ written: Ingress) {
        var ingress = written
        ingress.status = nil
        self.ingress = ingress
        namespace = ingress.metadata.effectiveNamespace
        namespacedName = "\(namespace)/\(ingress.metadata.name)"
        hasDefaultBackend = ingress.spec.defaultBackend != nil
        creationTime = ingress.metadata.creationUnixSeconds
        let annotations = IngressAnnotations(ingress.metadata.annotations ?? [:], of: "", configMapDefaults: [:])
        let rules = ingress.spec.rules ?? []
        let paths = rules.flatMap { rule in
            (rule.http?.paths ?? []).map { path in
                let kind: Path.Kind =
                    path.pathType == "Exact" ? .exact : path.pathType == "Prefix" ? .prefix : .stringPrefix
                let text = path.path.flatMap { $0.isEmpty ? nil : $0 } ?? "/"
                return Path(host: rule.host ?? "", text: text, kind: kind, backend: path.backend)
            }
        }
        self.paths = paths
        var seen: Set<String> = []
        hosts = (rules.isEmpty ? [""] : rules.map { $0.host ?? "" }).filter { seen.insert($0).inserted }
        aliases = annotations.commaSeparatedValues(forAnnotation: "server-alias").flatMap { $0.split(separator: " ") }
            .map { $0.lowercased() }
        let hasTwin = annotations.bool(forAnnotation: "from-to-www-redirect") == true && NameSyntax.isDomain(hosts[0])
        wwwRedirectHost =
            !hasTwin ? nil : hosts[0].hasPrefix("www.") ? String(hosts[0].dropFirst(4)) : "www." + hosts[0]
        isCanary = annotations.bool(forAnnotation: "canary") == true
        let target = annotations["rewrite-target"]
        enablesRegexPaths =
            annotations.bool(forAnnotation: "use-regex") == true
            || target != nil && paths.contains { $0.text != target }
        let snippet: NginxSnippetTranslator.TranslatedSnippet? = annotations.snippet("server-snippet")
        hostRedirects = snippet?.redirects ?? []
        let isGuarded: Bool = snippet?.restrictsAccess ?? (annotations["server-snippet"] != nil)
        hasClientCAs = annotations["auth-tls-secret"] != nil
        clientAuth = IngressClientCertificateAuth(annotations, namespace: namespace)
        passesTLSThrough = annotations.bool(forAnnotation: "ssl-passthrough") == true
        hasUnsupportedHostAccessRule = isGuarded || clientAuth?.isEnforceable == false
        let named = ["auth-secret", "proxy-ssl-secret", "auth-tls-secret"].compactMap { annotations[$0] }
        secretNames = (ingress.spec.tls ?? []).compactMap(\.secretName) + named
        authURL = annotations["auth-url"]
        let urls: [String] = ["auth-url", "mirror-target"].compactMap { annotations[$0] }
        authAndMirrorServiceKeys = urls.compactMap { ServiceURL($0)?.servicePort?.serviceKey }
    }

    static func == (one: ManagedIngress, other: ManagedIngress) -> Bool {
        one === other || one.ingress == other.ingress
    }

    /// Compares creation times, breaking ties by `namespace/name`.
    func isOlder(than other: ManagedIngress) -> Bool {
        (creationTime, namespacedName) < (other.creationTime, other.namespacedName)
    }

    /// The `namespace/name` of a referenced Service or Secret, always in the Ingress's namespace.
    func namespacedName(ofServiceOrSecret name: String) -> String {
        name.hasPrefix(namespace + "/") ? name : "\(namespace)/\(name)"
    }

    /// The external auth service, if any.
    func authServiceURL(defaults: IngressDefaults) -> ServiceURL? {
        (authURL ?? defaults.valuesByConfigMapKey["global-auth-url"]).flatMap(ServiceURL.init)
    }

    /// The `tls` entry for a host.
    ///
    /// An entry without hosts matches all.
    func tlsEntry(for host: String) -> Ingress.TLS? {
        guard let entries = ingress.spec.tls, !host.isEmpty else { return nil }
        let wildcard = IngressHostIndex.wildcardHost(covering: host)
        return entries.first { $0.hosts?.contains(host) == true }
            ?? entries.first { $0.hosts?.contains(wildcard) == true } ?? entries.first { $0.hosts?.isEmpty != false }
    }
}

/// All inputs to the translation of one Ingress.
struct IngressTranslationInputs {
    var managedIngress: ManagedIngress
    /// The host-wide settings of each hostname and alias that the Ingress is allowed to use.
    var sharedSettingsByHost: [String: IngressSharedHostnameSettings] = [:]
    /// Maps each hostname that this Ingress is not allowed to use to the namespace that owns it.
    var ownersByDeniedHost: [String: ExclusiveHostOwner] = [:]
    /// The canary Ingresses in the same namespace that share a path with this Ingress, oldest first.
    var canaryIngresses: [ManagedIngress] = []
    /// For a canary Ingress, whether a primary Ingress in its namespace has one of the same paths.
    var canaryHasPrimaryIngress = false
    /// The Services that the Ingress references, by name.
    ///
    /// Nil if they are unknown, as when a manifest is checked offline.
    var servicesByName: [String: KubernetesService.RoutingInfo]?
    var secretsByName: [String: Secret]?
    /// The Services in `auth-url` and `mirror-target` by `namespace/name`, or nil if unknown.
    var authAndMirrorServicesByKey: [String: KubernetesService]?
    /// For each host that no `tls` entry lists, the first entry whose certificate covers the host.
    var tlsEntriesMatchedByCertificate: [String: Ingress.TLS] = [:]
    /// The Service behind the auth URL, if Apus serves that URL through another Ingress.
    var authServicePort: ServicePort?
    /// Whether any Ingress has catch-all or wildcard routes.
    ///
    /// Unmatched requests for this Ingress's hosts must not fall through to those routes.
    var hasWildcardRoutes = false
    var defaults = IngressDefaults()
}
