import ApusConfiguration

/// A Gateway listener and its validation errors.
struct GatewayListener {
    private static let supportedRouteKinds = [HTTPRoute.name, GRPCRoute.name]

    let spec: Gateway.Listener
    let host: GatewayHost
    /// The configured listener whose settings are copied, or nil for an unsupported protocol.
    let templateListenerName: String?
    /// The route kinds that the listener accepts.
    private(set) var allowedRouteKinds: [String] = []
    private(set) var certificates: [SuppliedCertificate] = []
    /// The reason why the listener is not accepted, if any.
    private var rejection: GatewayError?
    private var conflictError: GatewayError?
    private var routeKindError: GatewayError?
    private var certificateError: GatewayError?
    /// Identifies the routes attached to this listener, by their `origin` strings.
    var attachedRoutes: Set<String> = []

    /// Validates a listener and checks for conflicts within its Gateway.
    ///
    /// - Parameters:
    ///   - spec: The listener's spec.
    ///   - gateway: The Gateway's spec.
    ///   - templates: The configured listeners that serve Ingresses.
    ///   - certificate: Resolves a certificate reference.
    init(
        _ spec: Gateway.Listener,
        of gateway: Gateway.Spec,
        templates: [IngressRouteBuilder.Listener],
        certificate: (ObjectReference) throws(GatewayError) -> SuppliedCertificate
    ) {
        (self.spec, host) = (spec, GatewayHost(spec.hostname))
        templateListenerName = spec.isHTTP ? templates.first { $0.isSecure == spec.isSecure }?.name : nil
        guard templateListenerName != nil else {
            let why = spec.isHTTP ? "no Apus listener uses this protocol" : "Apus serves HTTP and HTTPS"
            rejection = GatewayError("UnsupportedProtocol", "\(spec.protocol) is not served: \(why)")
            return
        }
        readAllowedRouteKinds()
        let others = gateway.listeners.filter { $0.port == spec.port && $0.isHTTP && $0.name != spec.name }
        if let other = others.first(where: { $0.protocol != spec.protocol }) {
            conflictError = GatewayError(
                "ProtocolConflict",
                "the listener \(other.name) uses the same port with another protocol"
            )
        } else if let other = others.first(where: { $0.hostname == spec.hostname }) {
            conflictError = GatewayError("HostnameConflict", "the listener \(other.name) has the same port and host")
        }
        rejection = conflictError
        if !host.matchesAll, !NameSyntax.isDomain(String(host.hostname.trimmingPrefix("*."))) {
            rejection = GatewayError("UnsupportedValue", "invalid hostname")
        }
        guard spec.isSecure else { return }
        if gateway.tls?.frontend != nil || spec.tls?.frontendValidation != nil {
            rejection = GatewayError("UnsupportedValue", "client certificate validation is not supported on Gateways")
        }
        do throws(GatewayError) {
            for reference in spec.tls?.certificateRefs ?? [] { certificates.append(try certificate(reference)) }
            if certificates.isEmpty { throw GatewayError("InvalidCertificateRef", "certificateRefs is empty") }
        } catch {
            certificateError = error
        }
    }

    private mutating func readAllowedRouteKinds() {
        let named = spec.allowedRoutes?.kinds ?? []
        let own = named.filter { $0.group ?? GatewayAPI.group == GatewayAPI.group }.map(\.kind)
        allowedRouteKinds = Self.supportedRouteKinds.filter { named.isEmpty || own.contains($0) }
        if own.count < named.count || !own.allSatisfy(Self.supportedRouteKinds.contains) {
            routeKindError = GatewayError("InvalidRouteKinds", "Apus serves only the kinds HTTPRoute and GRPCRoute")
        }
    }

    var isAccepted: Bool { rejection == nil }

    /// Whether the listener can serve requests once it has a port.
    var canServe: Bool { rejection == nil && certificateError == nil }

    /// The listener's first validation error, if any.
    var validationError: GatewayError? { rejection ?? certificateError ?? routeKindError }

    /// Whether `allowedRoutes` admits a route of this kind and namespace.
    func allows(_ kind: String, of namespace: String, in objects: KubernetesObjects, localNamespace: String) -> Bool {
        guard allowedRouteKinds.contains(kind) else { return false }
        let rule = spec.allowedRoutes?.namespaces
        switch rule?.from ?? "Same" {
        case "All": return true
        case "Same": return namespace == localNamespace
        case "Selector":
            guard let object = objects.namespaces[namespace] else { return false }
            return rule?.selector?.selects(object.metadata.labels ?? [:]) == true
        default: return false
        }
    }

    /// The listener's status.
    ///
    /// `pendingReason` explains why it has no port yet.
    func status(pendingReason: GatewayError?) -> GatewayStatus.Listener {
        let unusable = (rejection ?? certificateError).map { GatewayError("Invalid", $0.message) }
        return GatewayStatus.Listener(
            name: spec.name,
            supportedKinds: allowedRouteKinds.map { .init(group: GatewayAPI.group, kind: $0) },
            attachedRoutes: attachedRoutes.count,
            conditions: [
                StatusCondition("Accepted", unless: rejection),
                StatusCondition("Programmed", unless: unusable ?? pendingReason),
                StatusCondition("ResolvedRefs", unless: certificateError ?? routeKindError),
                StatusCondition(
                    "Conflicted",
                    isTrue: conflictError != nil,
                    conflictError ?? GatewayError("NoConflicts", "")
                ),
            ]
        )
    }
}

extension Gateway.Listener {
    var isSecure: Bool { self.protocol == "HTTPS" }
    fileprivate var isHTTP: Bool { isSecure || self.protocol == "HTTP" }
}
