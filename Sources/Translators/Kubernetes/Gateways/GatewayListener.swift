import ApusConfiguration
import ConfigurationReader

/// A Gateway listener and its validation errors.
struct GatewayListener {
    let spec: Gateway.Listener
    let host: GatewayHostnamePattern
    /// The name of the Apus listener whose settings this Gateway listener copies, or nil for an unsupported protocol.
    let templateListenerName: String?
    /// The route kinds that the listener accepts.
    private(set) var allowedRouteKinds: [String] = []
    private(set) var certificates: [InMemoryCertificate] = []
    /// The reason why the listener is not accepted, if any.
    private var rejectionError: GatewayError?
    private var conflictError: GatewayError?
    private var routeKindError: GatewayError?
    private var certificateError: GatewayError?
    /// The CAs that verify client certificates, or nil if clients need none.
    private(set) var clientCAsPEM: [UInt8]?
    private var clientCAError: GatewayError?
    /// Whether the Gateway requests client certificate validation but admits clients that fail it.
    private(set) var admitsUnverifiedClients = false
    /// Set if another TLS listener on the port matches some of the same hosts.
    private var hostnameOverlapWarning: GatewayError?
    /// Identifies the routes attached to this listener, by their `origin` strings.
    var attachedRouteIDs: Set<String> = []

    /// Validates a listener and checks for conflicts within its Gateway.
    ///
    /// - Parameters:
    ///   - spec: The listener's spec.
    ///   - gateway: The listener's Gateway.
    ///   - templates: The configured listeners that serve Ingresses.
    ///   - resolver: Resolves references to certificates and CAs.
    init(
        _ spec: Gateway.Listener,
        of gateway: GatewayObject<Gateway>,
        templates: [IngressRouteBuilder.Listener],
        resolver: TLSReferenceResolver
    ) {
        (self.spec, host) = (spec, GatewayHostnamePattern(spec.hostname))
        let template =
            templates.first { $0.isSecure == spec.clientsUseTLS }
            ?? (spec.terminatesTLS || spec.transport == .http ? nil : templates.first)
        let unsupported =
            spec.unsupportedReason(in: resolver.objects)
            ?? (template == nil ? "no listener that Apus provides for Gateways uses this protocol" : nil)
        templateListenerName = unsupported == nil ? template?.name : nil
        if let unsupported {
            rejectionError = GatewayError("UnsupportedProtocol", "\(spec.protocol) is not served: \(unsupported)")
            return
        }
        readAllowedRouteKinds()
        recordConflicts(with: gateway.spec.listeners.filter { $0.unsupportedReason(in: resolver.objects) == nil })
        rejectionError = conflictError
        if !host.matchesAllHosts, !NameSyntax.isDomain(String(host.hostname.trimmingPrefix("*."))) {
            rejectionError = .unsupported("invalid hostname")
        }
        if let template, let setting = bypassedAccessControlSetting(of: template, in: gateway.spec) {
            let (cause, remedy) =
                spec.transport == .http ? ("tls.frontend", "remove one") : (spec.protocol, "use HTTP or HTTPS")
            rejectionError = .unsupported(
                "\(cause) would bypass \(setting) on the Apus listener \(template.name); \(remedy)"
            )
            return
        }
        guard spec.terminatesTLS else { return }
        if spec.tls?.frontendValidation != nil {
            rejectionError = .unsupported("frontendValidation is not supported; use the Gateway's tls.frontend")
        }
        resolveCertificates(in: gateway.metadata.effectiveNamespace, using: resolver)
        if spec.transport == .http { resolveClientValidation(of: gateway, using: resolver) }
    }

    /// The access control setting of the configured Apus listener that this Gateway listener would bypass, if any.
    ///
    /// A Gateway's owner must not be able to admit clients that the operator's configuration rejects.
    private func bypassedAccessControlSetting(
        of templateListener: IngressRouteBuilder.Listener,
        in gateway: Gateway.Spec
    ) -> String? {
        if templateListener.authenticatesRequests, spec.transport != .http { return "authentication" }
        let replacesCAs = spec.transport == .http && gateway.tls?.frontend?.clientValidation(onPort: spec.port) != nil
        return templateListener.verifiesClientCertificates && (replacesCAs || !spec.terminatesTLS)
            ? "client_certificates" : nil
    }

    private mutating func recordConflicts(with listeners: [Gateway.Listener]) {
        let others = listeners.filter { $0.sharesSocket(with: spec) && $0.name != spec.name }
        if let other = others.first(where: { $0.protocol != spec.protocol || $0.transport != spec.transport }) {
            conflictError = GatewayError(
                "ProtocolConflict",
                "the listener \(other.name) uses the same port with another protocol or TLS mode"
            )
        } else if let other = others.first(where: { $0.hostname == spec.hostname }) {
            conflictError = GatewayError("HostnameConflict", "the listener \(other.name) has the same port and host")
        } else if spec.clientsUseTLS,
            let other = others.first(where: { host.intersection(with: GatewayHostnamePattern($0.hostname)) != nil })
        {
            hostnameOverlapWarning = GatewayError(
                "OverlappingHostnames",
                "the listener \(other.name) matches some of the same hosts"
            )
        }
    }

    private mutating func resolveCertificates(in namespace: String, using resolver: TLSReferenceResolver) {
        let (references, reason) = (spec.tls?.certificateRefs ?? [], "InvalidCertificateRef")
        if references.isEmpty { certificateError = GatewayError(reason, "tls.certificateRefs is empty") }
        for reference in references {
            do throws(GatewayError) {
                certificates.append(
                    try resolver.resolveCertificate(
                        reference,
                        gatewayNamespace: namespace,
                        statusReasonIfInvalid: reason
                    )
                )
            } catch {
                certificateError = certificateError ?? error
            }
        }
    }

    private mutating func resolveClientValidation(
        of gateway: GatewayObject<Gateway>,
        using resolver: TLSReferenceResolver
    ) {
        let frontend = gateway.spec.tls?.frontend
        // Reject an empty `tls.frontend`, or the listener would accept clients without verifying their certificates.
        if frontend == Gateway.FrontendTLS() {
            rejectionError = .unsupported("the Gateway's 'tls.frontend' lacks the required 'default' field")
        }
        guard let validation = frontend?.clientValidation(onPort: spec.port) else { return }
        let bundle = resolver.caBundle(
            validation.caCertificateRefs ?? [],
            of: Gateway.name,
            in: gateway.metadata.effectiveNamespace
        )
        admitsUnverifiedClients = validation.mode == "AllowInsecureFallback"
        (clientCAsPEM, clientCAError) = (admitsUnverifiedClients ? nil : bundle.pem, bundle.error)
        if bundle.pem.isEmpty { rejectionError = GatewayError("NoValidCACertificate", bundle.error?.message ?? "") }
    }

    private mutating func readAllowedRouteKinds() {
        let named = spec.allowedRoutes?.kinds ?? []
        let own = named.filter { $0.group ?? GatewayAPI.group == GatewayAPI.group }.map(\.kind)
        allowedRouteKinds = spec.supportedRouteKinds.filter { named.isEmpty || own.contains($0) }
        if own.count < named.count || !own.allSatisfy(spec.supportedRouteKinds.contains) {
            routeKindError = GatewayError(
                "InvalidRouteKinds",
                "the protocol \(spec.protocol) serves only \(spec.supportedRouteKinds.joined(separator: " and "))"
            )
        }
    }

    var isAccepted: Bool { rejectionError == nil }

    /// Whether the listener can serve requests once it has a port.
    var canServe: Bool { rejectionError == nil && !(spec.terminatesTLS && certificates.isEmpty) }

    /// The listener's first validation error, if any.
    var validationError: GatewayError? { rejectionError ?? referenceError }
    var referenceError: GatewayError? { certificateError ?? clientCAError ?? routeKindError }

    /// Whether `allowedRoutes` admits a route of this kind and namespace.
    func allowsRoute(
        ofKind kind: String,
        fromNamespace namespace: String,
        in objects: KubernetesObjects,
        gatewayNamespace: String
    )
        -> Bool
    {
        guard allowedRouteKinds.contains(kind) else { return false }
        let rule = spec.allowedRoutes?.namespaces
        switch rule?.from ?? "Same" {
        case "All": return true
        case "Same": return namespace == gatewayNamespace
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
        let unusable = canServe ? nil : validationError.map { GatewayError("Invalid", $0.message) }
        let overlapping =
            hostnameOverlapWarning.map { [StatusCondition("OverlappingTLSConfig", isTrue: true, $0)] } ?? []
        return GatewayStatus.Listener(
            name: spec.name,
            supportedKinds: allowedRouteKinds.map { .init(group: GatewayAPI.group, kind: $0) },
            attachedRoutes: attachedRouteIDs.count,
            conditions: [
                StatusCondition("Accepted", unless: rejectionError),
                StatusCondition("Programmed", unless: unusable ?? pendingReason),
                StatusCondition("ResolvedRefs", unless: referenceError),
                StatusCondition(
                    "Conflicted",
                    isTrue: conflictError != nil,
                    conflictError ?? GatewayError("NoConflicts", "")
                ),
            ] + overlapping
        )
    }
}

extension Gateway.FrontendTLS {
    fileprivate func clientValidation(onPort port: Int) -> Gateway.ClientValidation? {
        (perPort?.first { $0.port == port }?.tls ?? self.default)?.validation
    }
}

extension Gateway.Listener {
    /// Whether clients connect with TLS, which Apus terminates or passes through.
    fileprivate var clientsUseTLS: Bool { terminatesTLS || transport == .tlsPassthrough }

    /// Whether Apus terminates TLS.
    var terminatesTLS: Bool { self.protocol == "HTTPS" || transport == .tlsTermination }

    /// The transport protocol that the Gateway listener accepts, or nil if its protocol is unknown.
    var transport: DynamicGatewayListener.Transport? {
        switch self.protocol {
        case "HTTP", "HTTPS": .http
        case "TLS": tls?.mode == "Passthrough" ? .tlsPassthrough : .tlsTermination
        case "TCP": .tcp
        case "UDP": .udp
        default: nil
        }
    }

    /// The protocol of the listener's port in the Gateway's Service.
    var serviceProtocol: String { transport == .udp ? "UDP" : "TCP" }

    func sharesSocket(with other: Self) -> Bool { port == other.port && serviceProtocol == other.serviceProtocol }

    fileprivate var supportedRouteKinds: [String] {
        transport == .http ? [HTTPRoute.name, GRPCRoute.name] : ["\(self.protocol)Route"]
    }

    fileprivate func unsupportedReason(in objects: KubernetesObjects) -> String? {
        guard let transport else { return "Apus serves HTTP, HTTPS, TLS, TCP and UDP" }
        let resource = "\(self.protocol.lowercased())routes"
        guard transport != .http, objects.listFailureStatusByKind[resource] != nil else { return nil }
        return "Apus cannot list \(resource); install the CRD and update the ClusterRole of Apus"
    }
}
