import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Containers

/// The result of reading container labels, as strings that are easy to compare.
struct LabelResult {
    /// Each fragment as `ORIGIN: KEYS`, in YAML flow style.
    var fragments: [String]
    /// The message for each ignored label.
    var diagnostics: [String]
    /// The warnings about differences from Traefik.
    var differences: [String]
    /// The routes of the listener `web`, in matching order.
    var routes: [Route]

    /// Reads labels for the listeners `web` and `inside`, and requires the fragments to merge without errors.
    ///
    /// Unlike on a node, `exposesByDefault` is the default, so that tests of other labels can omit `traefik.enable`.
    init(_ containers: Container..., usesTLS: Bool = false, exposesByDefault: Bool = true) throws {
        let listeners = ["web", "inside"]
        let reader = ContainerLabelParser(
            listeners: listeners,
            tlsListeners: usesTLS ? ["web"] : [],
            exposesByDefault: exposesByDefault,
            checkRegex: { $0 == "(" ? "missing )" : nil }
        )
        let (fragments, diagnostics) = reader.configurationFragments(of: containers)
        self.fragments = fragments.map { "\($0.origin): \($0.tree.flowStyle)" }
        self.diagnostics = diagnostics.map(\.description).filter { !$0.contains("differs from Traefik") }
        self.differences = diagnostics.map(\.description).filter { $0.contains("differs from Traefik") }
        let file = try load(
            """
            listeners: {web: {address: "0.0.0.0:80"}, inside: {address: "127.0.0.1:81"}}
            docker: {listener: [web, inside]}
            """
        )
        var merger = ConfigFragmentMerger()
        let (joined, mergeDiagnostics) = merger.merge(
            ConfigurationFragmentTable(fragments),
            into: file,
            checkRegex: { _ in nil }
        )
        self.routes = Array(joined.listeners[0].routeGroups.joined())
        #expect(mergeDiagnostics.filter { !$0.isWarning } == [])
    }

    /// The only fragment.
    var fragment: String { fragments.count == 1 ? fragments[0] : "\(fragments.count) parts" }
}

extension Container {
    /// The first container of the service.
    static func web(_ labels: [String: String]) -> Self { web(1, labels) }

    /// A container of service `web` in project `shop` that exposes port 8000 and shares a network with this node.
    static func web(
        _ number: Int,
        _ labels: [String: String],
        ports: [Int] = [8_000],
        networks: [Network]? = nil,
        isReady: Bool = true
    ) -> Self {
        let compose = ["com.docker.compose.project": "shop", "com.docker.compose.service": "web"]
        return Self(
            name: "shop-web-\(number)",
            labels: compose.merging(labels) { _, label in label },
            networks: networks ?? [
                Network(name: "shop_default", address: "172.18.0.\(number)", isSharedWithNode: true)
            ],
            exposedTCPPorts: ports,
            isReady: isReady,
            creationTime: number
        )
    }
}

extension ConfigurationTree {
    /// YAML flow style, without quotes.
    var flowStyle: String {
        switch value {
        case .plain(let text), .quoted(let text), .secret(let text): text
        case .list(let elements): "[\(elements.map(\.flowStyle).joined(separator: ", "))]"
        case .mapping(let entries): "{\(entries.map { "\($0.key): \($0.tree.flowStyle)" }.joined(separator: ", "))}"
        case .invalid: "?"
        }
    }
}

/// Loads the configuration file that the fragments are merged into.
func load(_ yaml: String) throws -> Configuration {
    try Configuration.load(yaml: yaml, file: "apus.yaml") { _ in nil }
}
