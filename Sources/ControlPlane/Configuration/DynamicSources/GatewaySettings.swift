/// `kubernetes.gateways`: Gateway API settings.
package struct GatewaySettings: Sendable, Equatable {
    /// The `NAMESPACE/NAME` of the Kubernetes Service that exposes the Apus nodes.
    ///
    /// It is the template for each Gateway's own Service, which is created in the same namespace.
    package var service: String
    /// Annotations for the Gateways' Services; none by default.
    package var serviceAnnotations: [String: String]
    /// `spec.controllerName` of the GatewayClasses that are served.
    package var controllerName: String
    /// The range of local ports that Gateway ports are mapped to.
    package var localPortRange: Range<Int>

    package init(
        service: String,
        serviceAnnotations: [String: String] = [:],
        controllerName: String = "apus/gateway",
        localPortRange: Range<Int> = 20_000..<20_000 + localPortCount
    ) {
        self.service = service
        self.serviceAnnotations = serviceAnnotations
        self.controllerName = controllerName
        self.localPortRange = localPortRange
    }

    package static let localPortCount: Int = 1_000
}
