import ApusConfiguration
import Base

/// Creates a Service per Gateway, which provides its address and forwards to ports on the Apus nodes.
///
/// One cluster member writes these Services. All nodes read them to learn which ports to open.
struct GatewayServiceReconciler {
    /// The label on each generated Gateway Service that names the template Service it was copied from.
    static let templateServiceLabelKey = ObjectMetadata.apusLabelPrefix + "gateways-of"
    /// The delay before repeating a Service write that had no effect.
    private static let writeResendInterval = Duration.seconds(5)

    private let settings: GatewaySettings
    private let templateService: KubernetesService?
    private let namespace: String
    private let templateServiceName: String
    private let objects: KubernetesObjects
    /// The Gateway Services by name.
    private var servicesByName: [String: KubernetesService] = [:]
    /// Target ports by Service name and Service port.
    private var targetPortsByService: [String: [Int: Int]] = [:]
    private var allocatedTargetPorts: Set<Int> = []
    /// The API writes needed to reconcile the Services.
    private(set) var pendingWrites: [IngressStatusReporter.APIWrite] = []

    init(_ settings: GatewaySettings, in objects: KubernetesObjects) {
        (self.settings, templateService) = (settings, objects.services[settings.service])
        self.objects = objects
        namespace = String(settings.service.prefix { $0 != "/" })
        templateServiceName = String(settings.service.dropFirst(namespace.count + 1))
        let own = objects.services.values.map(\.metadata).filter {
            $0.labels?[Self.templateServiceLabelKey] == templateServiceName && $0.namespace == namespace
        }
        // If two cluster members allocated the same target port concurrently, the older Service keeps it.
        for metadata in own.sorted(by: { $0.creationSortKey < $1.creationSortKey }) {
            servicesByName[metadata.name] = objects.services[metadata.namespacedName]
            for port in servicesByName[metadata.name]?.spec.ports ?? [] {
                guard let number = port.port, let target = port.targetPort, settings.localPortRange.contains(target),
                    allocatedTargetPorts.insert(target).inserted
                else { continue }
                targetPortsByService[metadata.name, default: [:]][number] = target
            }
        }
    }

    /// The name of a Gateway's Service.
    ///
    /// It includes a hash of the UID, so other Gateways cannot force a collision.
    func serviceName(for gateway: ObjectMetadata) -> String {
        let words = "\(templateServiceName)-\(gateway.name)".replacing(".", with: "-").prefix(46)
        return "\(words)-\(String(HashMixer.hash(gateway.uid ?? gateway.namespacedName), radix: 16))"
    }

    /// Maps each port of a Gateway to its current `targetPort` in the Gateway's Kubernetes Service.
    func targetPortsByGatewayPort(of gateway: ObjectMetadata) -> [Int: Int] {
        targetPortsByService[serviceName(for: gateway)] ?? [:]
    }

    func addresses(of gateway: ObjectMetadata) -> [String] {
        servicesByName[serviceName(for: gateway)]?.addresses ?? []
    }

    /// Queues any write needed for a Gateway's Service to expose these listeners, and returns an error while it is not ready.
    ///
    /// TCP and UDP listeners with the same port number share a target port.
    mutating func reconcile(_ listeners: [Gateway.Listener], for gateway: ObjectMetadata) -> GatewayError? {
        let ports = Set(listeners.map(\.port))
        guard let templateService, templateService.spec.selector != nil else {
            return GatewayError("NoResources", "the Service \(settings.service) is missing or has no selector")
        }
        let (name, present) = (serviceName(for: gateway), self.targetPortsByGatewayPort(of: gateway))
        var wanted: [Int: Int] = [:]
        for port in ports.sorted() { wanted[port] = present[port] ?? allocateTargetPort(hashKey: "\(name) \(port)") }
        guard wanted.count == ports.count else {
            return GatewayError(
                "NoResources",
                "all \(settings.localPortRange.count) target ports for Gateways are in use"
            )
        }
        let entries = ports.sorted().flatMap { port in
            Set(listeners.filter { $0.port == port }.map(\.serviceProtocol)).sorted().map {
                NamedPort(
                    name: "\($0 == "UDP" ? "udp" : "port")-\(port)",
                    port: port,
                    protocol: $0,
                    targetPort: wanted[port]
                )
            }
        }
        if let write = serviceUpsertRequest(name: name, ports: entries, for: gateway, template: templateService) {
            pendingWrites.append(write)
            if let error = objects.serviceWriteErrorsByGateway[gateway.namespacedName] {
                return GatewayError("NoResources", "the API server \(error)")
            }
        }
        guard ports.allSatisfy({ present[$0] != nil }) else {
            return GatewayError(
                "Pending",
                "the Service \(namespace)/\(name) does not have all of the Gateway's ports yet"
            )
        }
        guard addresses(of: gateway).isEmpty else { return nil }
        return GatewayError("AddressNotAssigned", "the Service \(namespace)/\(name) has no address yet")
    }

    /// Queues the deletion of each generated Service whose Gateway is not in `gateways`.
    mutating func queueServiceDeletions(exceptFor gateways: [ObjectMetadata]) {
        for name in Set(servicesByName.keys).subtracting(gateways.map(serviceName(for:))).sorted() {
            let path = "\(KubernetesService.collectionPath(in: namespace))/\(name)"
            let options = ["preconditions": ["uid": servicesByName[name]?.metadata.uid]]
            pendingWrites.append(
                .init(id: path, method: "DELETE", path: path, body: options, resendInterval: Self.writeResendInterval)
            )
        }
    }

    /// Allocates a free `targetPort` for a Gateway's Service, or returns nil if none is left.
    ///
    /// The search starts at a hash of the given string, so that a just-released port is rarely reused for another
    /// Gateway.
    private mutating func allocateTargetPort(hashKey: String) -> Int? {
        let all = settings.localPortRange
        let start = Int(HashMixer.hash(hashKey) % UInt64(all.count))
        let free = (0..<all.count).lazy.map { all.lowerBound + (start + $0) % all.count }.first {
            [allocatedTargetPorts] in
            !allocatedTargetPorts.contains($0)
        }
        if let free { allocatedTargetPorts.insert(free) }
        return free
    }

    /// The Kubernetes API request that creates or updates a Gateway's Service, or nil if the Service is up to date.
    private func serviceUpsertRequest(
        name: String,
        ports: [NamedPort],
        for gateway: ObjectMetadata,
        template: KubernetesService
    ) -> IngressStatusReporter.APIWrite? {
        var spec = template.spec
        spec.ports = ports
        // Make the template Service the owner, so that Kubernetes deletes this Service when Apus is uninstalled. An
        // owner must be in the same namespace.
        let owner = ["apiVersion": "v1", "kind": "Service", "name": templateServiceName, "uid": template.metadata.uid]
        var annotations = settings.serviceAnnotations
        annotations[ObjectMetadata.apusLabelPrefix + "gateway"] = gateway.namespacedName
        var labels = objects.gateways[gateway.namespacedName]?.spec.infrastructure?.labels ?? [:]
        labels[Self.templateServiceLabelKey] = templateServiceName
        // A Gateway's name may be too long for a label value.
        labels[GatewayAPI.group + "/gateway-name"] = gateway.name.utf8.count <= 63 ? gateway.name : nil
        let present = servicesByName[name]
        let service = GatewayServiceManifest(
            name: name,
            labels: labels,
            annotations: annotations,
            ownerReference: owner,
            spec: spec,
            existingService: present
        )
        guard !service.isUpToDate else { return nil }
        return IngressStatusReporter.APIWrite(
            id: "\(name) \(gateway.generation ?? 0) \(ports.compactMap(\.targetPort))",
            method: present == nil ? "POST" : "PATCH",
            path: KubernetesService.collectionPath(in: namespace) + (present == nil ? "" : "/\(name)"),
            body: service,
            resendInterval: Self.writeResendInterval,
            owningGateway: gateway.namespacedName
        )
    }
}
