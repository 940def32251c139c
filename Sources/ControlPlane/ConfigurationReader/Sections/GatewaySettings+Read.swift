import ApusConfiguration
import Base

extension GatewaySettings {
    private static let maxAnnotations = 64

    /// Parses `kubernetes.gateways`; `addressesInUse` lists the addresses that the node already listens on.
    static func read(_ field: ConfigurationValue, addressesInUse: [Endpoint]) -> Self? {
        guard let section = ConfigurationSection(field, DynamicSourceKeys.gateways) else { return nil }
        let service = section.requiredField(
            "service",
            hintIfMissing: "the Service that exposes the Apus pods, such as apus/apus"
        )
        var settings = Self(service: service.flatMap(KubernetesSourceSettings.readNamespacedName) ?? "")
        for entry in section.field("annotations")?.namedEntries("annotations", limit: maxAnnotations) ?? [] {
            settings.serviceAnnotations[entry.name] = entry.field.text()
        }
        settings.controllerName = section.read("controller", default: settings.controllerName) { $0.text() }
        if let first = section.integer("first_port") {
            settings.localPortRange = first..<first + localPortCount
        }
        for case .ip(_, let port) in addressesInUse where settings.localPortRange.contains(port) {
            let range = "\(settings.localPortRange.lowerBound) to \(settings.localPortRange.upperBound - 1)"
            field.reportError(
                "reserves the ports \(range) for Gateways, but the node already listens on \(port); choose another 'first_port'"
            )
            break
        }
        return settings
    }
}
