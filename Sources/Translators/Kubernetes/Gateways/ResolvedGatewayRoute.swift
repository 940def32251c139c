import ApusConfiguration

/// A Gateway API route of any kind, with everything that its translation depends on, so that it can be a cache key.
struct ResolvedGatewayRoute: Equatable, Sendable {
    /// A Kubernetes Service port to which the Gateway API route is allowed to send traffic.
    struct Backend: Equatable {
        var port: ServicePort
        var usesHTTP2: Bool
        var tls: BackendTLSPolicyIndex.RequiredTLSSettings?
        /// The Service port's `appProtocol` if Apus does not recognize it, kept so that an HTTP route can warn about it.
        var unknownAppProtocol: String?
    }

    private static let http2AppProtocols = ["kubernetes.io/h2c", "grpc"]
    private static let tlsAppProtocols = ["https", "kubernetes.io/wss"]
    private static let knownAppProtocols =
        ["", "http", "tcp", "kubernetes.io/ws"] + http2AppProtocols + tlsAppProtocols

    let kind: String
    let kindAndNamespacedName: String
    let metadata: ObjectMetadata
    let spec: RouteSpec
    /// The route's hostnames, or a single match-all pattern if it lists none.
    let hosts: [GatewayHostnamePattern]
    /// The result of resolving each backend reference.
    private(set) var backendsByReference: [ObjectReference: Result<Backend, GatewayError>] = [:]
    /// The route's hostnames on each Gateway port that it is attached to.
    var hostsByPort: [ManagedGateway.Port: Set<GatewayHostnamePattern>] = [:]

    init<Kind: GatewayResourceKind>(_ object: GatewayObject<Kind>) where Kind.Spec == RouteSpec {
        (kind, kindAndNamespacedName, metadata, spec) = (
            Kind.name, object.kindAndNamespacedName, object.metadata, object.spec
        )
        let named = (spec.hostnames ?? []).map(GatewayHostnamePattern.init)
        hosts = named.isEmpty ? [GatewayHostnamePattern(nil)] : named
    }

    var isGRPC: Bool { kind == GRPCRoute.name }
    var isLayer4: Bool { kind != HTTPRoute.name && !isGRPC }

    mutating func resolveBackends(
        in objects: KubernetesObjects,
        by grants: ReferenceGrantIndex,
        policies: BackendTLSPolicyIndex
    ) {
        for reference in (spec.rules ?? []).flatMap(\.allBackendReferences) where backendsByReference[reference] == nil
        {
            do throws(GatewayError) {
                let found = try resolveBackend(reference, in: objects, grants: grants, policies: policies)
                backendsByReference[reference] = .success(found)
            } catch {
                backendsByReference[reference] = .failure(error)
            }
        }
    }

    /// The error for the first unresolved reference, if any.
    var unresolvedReferenceError: GatewayError? {
        for rule in spec.rules ?? [] {
            for reference in rule.allBackendReferences {
                if case .failure(let validationError)? = backendsByReference[reference] { return validationError }
            }
            if rule.allFilters.contains(where: { $0.type == "ExtensionRef" }) {
                return GatewayError("InvalidKind", "ExtensionRef filters are not supported")
            }
        }
        return nil
    }

    private func resolveBackend(
        _ reference: ObjectReference,
        in objects: KubernetesObjects,
        grants: ReferenceGrantIndex,
        policies: BackendTLSPolicyIndex
    )
        throws(GatewayError) -> Backend
    {
        guard reference.refersTo(kind: "Service") else {
            throw GatewayError("InvalidKind", "the backend \(reference.name) is not a Service")
        }
        let key = try grants.permittedTargetName(
            of: reference,
            targetKind: "Service",
            referrerKind: kind,
            referrerNamespace: metadata.effectiveNamespace
        )
        guard let service = objects.services[key] else {
            throw GatewayError("BackendNotFound", "the Service \(key) does not exist")
        }
        // Reject ExternalName Services, because they could reach another namespace without a ReferenceGrant.
        guard service.externalNameHost == nil else {
            throw GatewayError("InvalidKind", "the Service \(key) is of the type ExternalName, which is not supported")
        }
        let wanted = ServicePort(
            serviceKey: key,
            port: Ingress.Port(number: reference.port),
            isUDP: kind == UDPRoute.name
        )
        guard let port = wanted.matchingPort(in: service) else {
            throw GatewayError(
                "BackendNotFound",
                "the Service \(key) has no \(wanted.protocolName) port \(wanted.port.text)"
            )
        }
        var backend = Backend(port: wanted, usesHTTP2: false)
        if !isLayer4 || hostsByPort.keys.contains(where: \.backendTLS.appliesBackendTLSPolicies) {
            backend.tls = try policies.requiredTLSSettings(ofService: key, portName: port.name)
        }
        guard !isLayer4 else { return backend }
        let name = port.appProtocol?.lowercased() ?? ""
        guard backend.tls != nil || !Self.tlsAppProtocols.contains(name) else {
            throw GatewayError("UnsupportedProtocol", "the Service \(key) requires TLS; add a BackendTLSPolicy")
        }
        backend.usesHTTP2 = isGRPC || Self.http2AppProtocols.contains(name)
        if !Self.knownAppProtocols.contains(name) { backend.unknownAppProtocol = port.appProtocol }
        return backend
    }
}
