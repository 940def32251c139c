import ApusConfiguration
import Base

extension KubernetesSourceSettings {
    private static let maxListEntries = 256

    /// Parses the `kubernetes` section, given the static listeners and the node's other listening addresses.
    static func read(
        _ field: ConfigurationValue,
        staticListeners listeners: [Listener],
        otherListenAddresses: [Endpoint?]
    ) -> Self? {
        guard let section = ConfigurationSection(field, DynamicSourceKeys.kubernetes) else { return nil }
        var source = Self(
            listenerNames: DynamicConfigSourceKind.kubernetes.readListenerNames(section, among: listeners)
        )
        source.apiServerURL = section.readOptional("server", readServerURL)
        source.tokenFile = section.read("token_file", default: source.tokenFile) { $0.absolutePath(of: "a file") }
        source.caFile = section.read("ca", default: source.caFile) { $0.parseCAFilePath() }
        source.ingressClassName = section.read("class", default: source.ingressClassName) { $0.parseName() }
        source.controllerName = section.read("controller", default: source.controllerName) { $0.text() }
        source.servesIngressesWithoutClass = section.boolean("without_class") ?? false
        source.namespaceSelector = section.readOptional("namespace_selector") {
            $0.text(expecting: "a label selector such as team=shop")
        }
        if let isExclusive = section.boolean("exclusive_hosts") {
            source.hostExclusivity = isExclusive ? .strict : .shared
        }
        source.allowedExternalHosts =
            section.field("external_hosts")?.list(of: "hosts", limit: maxListEntries).compactMap(Route.Host.read) ?? []
        source.configMap = section.readOptional("config_map", readNamespacedName)
        source.defaultCertificateSecret = section.readOptional("default_certificate", readNamespacedName)
        source.publishedService = section.readOptional("publish_service", readNamespacedName)
        if let addresses = section.field("publish_address") {
            section.field("publish_service")?.reportError(
                "'publish_service' and 'publish_address' are mutually exclusive; keep one"
            )
            source.publishedAddresses = addresses.list(of: "addresses", limit: maxListEntries).compactMap(
                readPublishedAddress
            )
        }
        let taken = (listeners.map(\.address) + otherListenAddresses).compactMap(\.self)
        source.gateways = section.readOptional("gateways") { GatewaySettings.read($0, addressesInUse: taken) }
        return source.listenerNames.isEmpty ? nil : source
    }

    private static func readServerURL(_ field: ConfigurationValue) -> String? {
        guard let url = field.parseHTTPURL(expecting: "the URL of an API server, such as https://10.0.0.1:6443") else {
            return nil
        }
        guard url.isHTTPS, url.pathAndQuery.isEmpty || url.pathAndQuery == "/" else {
            field.reportError("must begin with https:// and have no path, since Secrets are fetched from it")
            return nil
        }
        return url.origin
    }

    static func readNamespacedName(_ field: ConfigurationValue) -> String? {
        let expected = "a namespace and a name, such as apus/apus"
        guard let text = field.text(expecting: expected) else { return nil }
        let names = text.split(separator: "/", omittingEmptySubsequences: false)
        guard names.count == 2, names.allSatisfy({ NameSyntax.isDomain(String($0)) }) else {
            field.reportExpected(expected)
            return nil
        }
        return text
    }

    private static func readPublishedAddress(_ field: ConfigurationValue) -> String? {
        let expected = "an IP address or a host name, without a port"
        guard let text = field.text(expecting: expected) else { return nil }
        guard IPAddress(text) != nil || NameSyntax.isDomain(text) else {
            field.reportExpected(expected)
            return nil
        }
        return text.lowercased()
    }
}
