import Base

/// The `kubernetes` section: an API server whose Ingresses add pools, routes and certificates.
package struct KubernetesSource: Sendable, Equatable {
    /// Where Kubernetes mounts the token, CA certificate and namespace of a pod's service account.
    package static let serviceAccountDirectory = "/var/run/secrets/kubernetes.io/serviceaccount"

    /// The listeners that get the routes of all Ingresses.
    package var listeners: [String]
    /// The server's URL without a path; nil, the default, for the one that a pod's environment names.
    package var server: String?
    /// The bearer token file, reread for each API request because Kubernetes rotates the token.
    package var tokenFile = serviceAccountDirectory + "/token"
    /// The PEM file of CAs that verify the API server's certificate.
    package var caFile = serviceAccountDirectory + "/ca.crt"
    /// The class name matched against the legacy annotation, or used if no IngressClass has that name.
    package var className = "nginx"
    /// `spec.controller` of the IngressClasses that are served.
    package var controller = "k8s.io/ingress-nginx"
    /// Whether Ingresses that name no class are served; default false, as in ingress-nginx.
    package var servesClassless = false
    /// A label selector for the namespaces to serve; nil, the default, for all.
    package var namespaceSelector: String?
    /// Whether a host belongs to the namespace of its oldest Ingress alone; default false, as in ingress-nginx.
    package var hasExclusiveHosts = false
    /// Hosts outside their namespace that Ingresses may make this node connect to; none by default.
    package var externalHosts: [Route.Host] = []
    /// `NAMESPACE/NAME` of a ConfigMap with the keys of ingress-nginx.
    package var configMap: String?
    /// `NAMESPACE/NAME` of the Secret with the default certificate.
    package var defaultCertificate: String?
    /// `NAMESPACE/NAME` of the Service whose addresses are written to the status of Ingresses.
    package var publishedService: String?
    /// Fixed addresses or host names to write to the Ingress status, as an alternative to ``publishedService``.
    package var publishedAddresses: [String] = []
    /// Gateway API settings; nil, the default, disables Gateway API support.
    package var gateways: GatewaySettings?

    package init(listeners: [String]) { self.listeners = listeners }

    /// Whether a host matches ``externalHosts``.
    package func allowsExternalHost(_ host: String) -> Bool {
        externalHosts.contains { pattern in
            switch pattern {
            case .exact(let name): name == host
            case .wildcard(let suffix): host.hasSuffix("." + suffix)
            }
        }
    }
}

extension KubernetesSource {
    private static let maxListEntries = 256

    /// Parses the `kubernetes` section, given the static listeners and the node's other listening addresses.
    static func read(_ field: ConfigurationValue, among listeners: [Listener], beside others: [Endpoint?]) -> Self? {
        let keys = [
            "listener", "server", "token_file", "ca", "class", "controller", "without_class", "namespace_selector",
            "exclusive_hosts", "external_hosts", "config_map", "default_certificate", "publish_service",
            "publish_address", "gateways",
        ]
        guard let section = Section(field, keys: keys) else { return nil }
        var source = Self(listeners: FragmentSource.kubernetes.readListeners(section, among: listeners))
        source.server = section.readOptional("server", readServerURL)
        source.tokenFile = section.read("token_file", default: source.tokenFile) { $0.absolutePath(of: "a file") }
        source.caFile = section.read("ca", default: source.caFile) { $0.caFile() }
        source.className = section.read("class", default: source.className) { $0.name() }
        source.controller = section.read("controller", default: source.controller) { $0.text() }
        source.servesClassless = section.read("without_class", default: false) { $0.boolean() }
        source.namespaceSelector = section.readOptional("namespace_selector") {
            $0.text(expecting: "a label selector such as team=shop")
        }
        source.hasExclusiveHosts = section.read("exclusive_hosts", default: false) { $0.boolean() }
        source.externalHosts =
            section.field("external_hosts")?.list(of: "hosts", limit: maxListEntries).compactMap(Route.Host.read) ?? []
        source.configMap = section.readOptional("config_map", readNamespacedName)
        source.defaultCertificate = section.readOptional("default_certificate", readNamespacedName)
        source.publishedService = section.readOptional("publish_service", readNamespacedName)
        if let addresses = section.field("publish_address") {
            section.field("publish_service")?.fail("publish_service and publish_address exclude each other; keep one")
            source.publishedAddresses = addresses.list(of: "addresses", limit: maxListEntries).compactMap(
                readPublishedAddress
            )
        }
        let taken = (listeners.map(\.address) + others).compactMap(\.self)
        source.gateways = section.readOptional("gateways") { GatewaySettings.read($0, beside: taken) }
        return source.listeners.isEmpty ? nil : source
    }

    private static func readServerURL(_ field: ConfigurationValue) -> String? {
        guard let url = field.webURL(expecting: "the URL of an API server, such as https://10.0.0.1:6443") else {
            return nil
        }
        guard url.isHTTPS, url.target.isEmpty || url.target == "/" else {
            field.fail("must begin with https:// and have no path, since Secrets are fetched from it")
            return nil
        }
        return url.origin
    }

    static func readNamespacedName(_ field: ConfigurationValue) -> String? {
        let expected = "a namespace and a name, such as apus/apus"
        guard let text = field.text(expecting: expected) else { return nil }
        let names = text.split(separator: "/", omittingEmptySubsequences: false)
        guard names.count == 2, names.allSatisfy({ NameSyntax.isDomain(String($0)) }) else {
            field.failExpecting(expected)
            return nil
        }
        return text
    }

    private static func readPublishedAddress(_ field: ConfigurationValue) -> String? {
        let expected = "an IP address or a host name, without a port"
        guard let text = field.text(expecting: expected) else { return nil }
        guard IPAddress(text) != nil || NameSyntax.isDomain(text) else {
            field.failExpecting(expected)
            return nil
        }
        return text.lowercased()
    }
}
