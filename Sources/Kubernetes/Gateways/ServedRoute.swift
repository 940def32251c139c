import ApusConfiguration

/// An HTTPRoute or a GRPCRoute, with all that its translation depends on: while it stays equal, so does the result.
struct ServedRoute: Equatable, Sendable {
    /// A port of a Service that it may use.
    struct Backend: Equatable {
        var port: ServicePort
        var speaksHTTP2: Bool
    }

    let kind: String
    let origin: String
    let metadata: ObjectMetadata
    let spec: RouteSpec
    /// Those that it names, or the one that stands for all.
    let hosts: [GatewayHost]
    /// What its references to backends have found.
    private(set) var backends: [ObjectReference: Result<Backend, GatewayFlaw>] = [:]
    /// By the ports of Gateways that have it, its hosts there.
    var places: [ServedGateway.Port: Set<GatewayHost>] = [:]

    init<Kind: GatewayKind>(_ object: GatewayObject<Kind>) where Kind.Spec == RouteSpec {
        (kind, origin, metadata, spec) = (Kind.name, object.origin, object.metadata, object.spec)
        let named = (spec.hostnames ?? []).map(GatewayHost.init)
        hosts = named.isEmpty ? [GatewayHost(nil)] : named
    }

    var isGRPC: Bool { kind == GRPCRoute.name }

    mutating func lookUp(in objects: KnownObjects, by grants: GrantBook) {
        for reference in (spec.rules ?? []).flatMap(\.references) where backends[reference] == nil {
            do throws(GatewayFlaw) {
                let found = try backend(reference, in: objects, by: grants)
                backends[reference] = .success(found)
            } catch {
                backends[reference] = .failure(error)
            }
        }
    }

    /// The first of its references that leads nowhere.
    var unresolved: GatewayFlaw? {
        for rule in spec.rules ?? [] {
            for reference in rule.references { if case .failure(let flaw)? = backends[reference] { return flaw } }
            if rule.allFilters.contains(where: { $0.type == "ExtensionRef" }) {
                return GatewayFlaw("InvalidKind", "Apus has no kinds for the filter ExtensionRef")
            }
        }
        return nil
    }

    private func backend(_ reference: ObjectReference, in objects: KnownObjects, by grants: GrantBook)
        throws(GatewayFlaw) -> Backend
    {
        guard reference.isOf(kind: "Service") else {
            throw GatewayFlaw("InvalidKind", "the backend \(reference.name) is no Service")
        }
        let key = try grants.key(of: reference, to: "Service", from: kind, in: metadata.home)
        guard let service = objects.services[key] else {
            throw GatewayFlaw("BackendNotFound", "the Service \(key) does not exist")
        }
        // It could name a Service of a namespace that has granted nothing.
        guard service.externalHost == nil else {
            throw GatewayFlaw("InvalidKind", "the Service \(key) is of the type ExternalName")
        }
        let wanted = Ingress.Port(number: reference.port)
        guard let port = service.port(wanted) else {
            throw GatewayFlaw("BackendNotFound", "the Service \(key) has no port \(wanted.text) of TCP")
        }
        let name = port.appProtocol?.lowercased() ?? ""
        guard !["https", "kubernetes.io/wss"].contains(name) else {
            throw GatewayFlaw(
                "UnsupportedProtocol",
                "the Service \(key) wants TLS, which routes do not speak to backends"
            )
        }
        let speaksHTTP2 = isGRPC || ["kubernetes.io/h2c", "grpc"].contains(name)
        return Backend(port: ServicePort(service: key, port: wanted), speaksHTTP2: speaksHTTP2)
    }
}
