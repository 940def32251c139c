import Base

/// `kubernetes.gateways`: Gateway API settings.
package struct GatewaySettings: Sendable, Equatable {
    /// `NAMESPACE/NAME` of the Service in front of the nodes; each Gateway gets a similar one in that namespace.
    package var service: String
    /// Annotations for the Gateways' Services; none by default.
    package var annotations: [String: String] = [:]
    /// `spec.controllerName` of the GatewayClasses that are served.
    package var controller = "apus/gateway"
    /// The range of local ports that Gateway ports are mapped to.
    package var ports = 20_000..<20_000 + portCount

    private static let portCount = 1_000
    private static let annotationLimit = 64

    /// Parses `kubernetes.gateways`; `taken` lists the addresses that the node already listens on.
    static func read(_ field: ConfigurationValue, beside taken: [Endpoint]) -> Self? {
        guard let section = Section(field, keys: ["service", "annotations", "controller", "first_port"]) else {
            return nil
        }
        let service = section.required("service", "the Service that leads to the nodes, such as apus/apus")
        var settings = Self(service: service.flatMap(KubernetesSource.readNamespacedName) ?? "")
        for entry in section.field("annotations")?.namedEntries("annotations", limit: annotationLimit) ?? [] {
            settings.annotations[entry.name] = entry.field.text()
        }
        settings.controller = section.read("controller", default: settings.controller) { $0.text() }
        if let first = section.field("first_port")?.integer(in: 1_024...65_536 - portCount) {
            settings.ports = first..<first + portCount
        }
        for case .ip(_, let port) in taken where settings.ports.contains(port) {
            let range = "\(settings.ports.lowerBound) to \(settings.ports.upperBound - 1)"
            field.fail("needs the ports \(range), but the node listens on \(port); choose another first_port")
            break
        }
        return settings
    }
}
