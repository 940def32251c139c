import ApusConfiguration
import Base

/// A port of a Service, whose endpoints are the backends of pools.
struct ServicePort: Hashable, Sendable {
    /// The Service's `namespace/name`.
    var serviceKey: String
    var port: Ingress.Port
    var isUDP = false
    /// Whether the Service's ClusterIP is used as the only backend instead of its pods, as service meshes require.
    var usesClusterIP = false
    /// Whether this Service port comes from the URL in an auth or mirror annotation rather than from an Ingress backend.
    ///
    /// ingress-nginx resolves such a URL through DNS and connects to its port. Apus therefore ignores the `targetPort`
    /// of an ExternalName Service, and accepts a port that a headless Service does not list.
    var isFromAuthOrMirrorURL = false
    /// The `namespace/name` of a fallback Service, whose first port is used while the primary Service has no endpoints.
    var fallbackServiceKey: String?
    /// The port to use on the fallback Service, or nil to use its first port.
    var fallbackPort: Ingress.Port?

    /// The `namespace/name` of the Service and of its fallback, if any.
    var referencedServiceKeys: [String] { fallbackServiceKey.map { [serviceKey, $0] } ?? [serviceKey] }

    /// The name under which this port's endpoints are supplied to service discovery.
    var backendListName: String {
        "\(serviceKey):\(port.text)\(isUDP ? "/udp" : "")\(isFromAuthOrMirrorURL ? " by URL" : "")"
            + "\(usesClusterIP ? " itself" : "")\(fallbackServiceKey.map { " or \($0)" } ?? "")"
            + (fallbackPort.map { ":\($0.text)" } ?? "")
    }

    var protocolName: String { isUDP ? "UDP" : "TCP" }

    /// This port's entry in the Service, if it has one.
    func matchingPort(in service: KubernetesService) -> NamedPort? {
        isUDP
            ? service.spec.ports?.first { $0.protocol == protocolName && $0.port == port.number }
            : service.port(matching: port)
    }

    /// The reason why the Service port in an auth or mirror URL cannot have backends, if any.
    func authOrMirrorServiceError(in service: KubernetesService?, using source: KubernetesSourceSettings) -> String? {
        guard let service else { return "the Service \(serviceKey) does not exist" }
        if let host = service.externalNameHost {
            guard !source.allowsExternalHost(host) else { return nil }
            return "the Service \(serviceKey) points to a host that is not in external_hosts"
        }
        guard matchingPort(in: service) == nil, service.spec.clusterIP != "None" else { return nil }
        return "the Service \(serviceKey) has no port \(port.text)"
    }

    /// The Service port's current backends, or those of the fallback Service if there are none.
    func backends(in objects: KubernetesObjects, using source: KubernetesSourceSettings) -> [BackendListEntry] {
        let own = primaryBackends(in: objects, using: source)
        guard own.isEmpty, let fallbackServiceKey, let first = objects.services[fallbackServiceKey]?.spec.ports?.first
        else {
            return own
        }
        return ServicePort(serviceKey: fallbackServiceKey, port: fallbackPort ?? .init(number: first.port))
            .primaryBackends(
                in: objects,
                using: source
            )
    }

    /// The Service's backends, or none if the Service or port is missing.
    ///
    /// Terminating endpoints that are still serving become backups: they get new requests only if no other is left.
    private func primaryBackends(in objects: KubernetesObjects, using source: KubernetesSourceSettings)
        -> [BackendListEntry]
    {
        guard let object = objects.services[serviceKey] else { return [] }
        if let host = object.externalNameHost {
            guard source.allowsExternalHost(host), let number = object.port(matching: port)?.port ?? port.number else {
                return []
            }
            return [
                Self.makeBackendListEntry(
                    for: .host(
                        host,
                        port: isFromAuthOrMirrorURL ? number : object.port(matching: port)?.targetPort ?? number
                    )
                )
            ]
        }
        // Match by `targetPort` too, as for an Ingress backend: if another Ingress serves an `auth-url`, this port is
        // copied from that Ingress unresolved.
        let named =
            isUDP || isFromAuthOrMirrorURL ? matchingPort(in: object) : object.routingInfo.ingressBackendPort(port)
        guard named != nil || isFromAuthOrMirrorURL && object.spec.clusterIP == "None" else { return [] }
        if usesClusterIP, let address = object.spec.clusterIP, address != "None", let number = named?.port {
            return [Self.makeBackendListEntry(for: .ip(address, port: number))]
        }
        // Use only the Service's primary IP family, so that a dual-stack pod becomes one backend.
        let family = object.spec.ipFamilies?.first ?? "IPv4"
        let all = (objects.endpointSliceKeysByService[serviceKey] ?? []).compactMap { objects.endpointSlices[$0] }
        let slices = all.contains { $0.addressType == family } ? all.filter { $0.addressType == family } : all
        var found: [String: BackendListEntry] = [:]
        for slice in slices where slice.addressType != "FQDN" {
            var podPort = port.number
            if let named {
                podPort = slice.ports?.first(where: { $0.isTCP != isUDP && $0.name ?? "" == named.name ?? "" })?.port
            }
            guard let number = podPort else { continue }
            for endpoint in slice.endpoints ?? [] {
                let state = endpoint.conditions
                let isReady = state?.ready ?? true
                guard let address = endpoint.address, isReady || state?.serving == true else { continue }
                var backend = Self.makeBackendListEntry(for: .ip(address, port: number))
                backend.backupLevel = isReady && state?.terminating != true ? nil : 1
                backend.zone = endpoint.hints?.forZones?.first?.name ?? endpoint.zone
                // Deduplicate: an endpoint that is moving between EndpointSlices appears in both.
                if found[backend.name] == nil || backend.backupLevel != nil { found[backend.name] = backend }
            }
        }
        let backends = found.values.sorted { $0.name < $1.name }
        // If Kubernetes has assigned the endpoints to zones through topology hints, keep those zones even if some have few pods.
        let hasHints = slices.contains { $0.endpoints?.contains { $0.hints?.forZones != nil } == true }
        return hasHints ? backends : Self.removingZonesWithFewPods(from: backends)
    }

    /// Removes the zone from the backends in each zone that has under 70 % of the average number of ready pods.
    ///
    /// Apus nodes in such a zone then balance over all pods instead of overloading the few local ones.
    private static func removingZonesWithFewPods(from backends: [BackendListEntry]) -> [BackendListEntry] {
        let ready = backends.filter { $0.backupLevel == nil }
        let counts = Dictionary(ready.map { ($0.zone, 1) }, uniquingKeysWith: +)
        return backends.map { backend in
            var backend = backend
            if let count = counts[backend.zone], count * counts.count * 10 < ready.count * 7 { backend.zone = nil }
            return backend
        }
    }

    private static func makeBackendListEntry(for address: Endpoint) -> BackendListEntry {
        BackendListEntry(name: address.text, address: address)
    }
}
