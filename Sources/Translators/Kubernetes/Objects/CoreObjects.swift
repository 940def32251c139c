import ApusConfiguration
import Base

/// A Kubernetes Service.
struct KubernetesService: KubernetesObject {
    static let resource = (group: "api/v1", name: "services")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.services }

    var metadata: ObjectMetadata
    var spec: Spec
    var status: LoadBalancerStatus?

    private enum CodingKeys: String, CodingKey { case metadata, spec, status }

    struct Spec: Codable, Equatable {
        var type: String?
        var ports: [NamedPort]?
        var clusterIP: String?
        var externalIPs: [String]?
        var externalName: String?
        // The Services that Apus creates for Gateways copy these fields from the template Service.
        var ipFamilies: [String]?
        var selector: [String: String]?
        var ipFamilyPolicy: String?
        var externalTrafficPolicy: String?
        var loadBalancerClass: String?
        var loadBalancerSourceRanges: [String]?

        private enum CodingKeys: String, CodingKey {
            case type, ports, clusterIP, externalIPs, externalName, ipFamilies, selector, ipFamilyPolicy,
                externalTrafficPolicy, loadBalancerClass, loadBalancerSourceRanges
        }
    }

    /// The sorted IP addresses and hostnames at which clients reach the Service.
    var addresses: [String] {
        var texts = (status?.addresses.compactMap { $0.ip ?? $0.hostname } ?? []) + (spec.externalIPs ?? [])
        if texts.isEmpty, spec.type != "LoadBalancer", let own = spec.clusterIP, own != "None" { texts = [own] }
        return Set(texts).sorted()
    }

    /// The target of an ExternalName Service, or nil for other types.
    var externalNameHost: String? {
        guard spec.type == "ExternalName", let name = spec.externalName?.lowercased() else { return nil }
        return name.hasSuffix(".") ? String(name.dropLast()) : name
    }

    /// The Service fields that Ingress translation uses.
    struct RoutingInfo: Equatable, Sendable {
        var externalNameHost: String?
        var ports: [NamedPort]

        /// Finds a Service's TCP port by number or name.
        ///
        /// As in ingress-nginx, a name that matches no port is compared with each `targetPort`.
        func port(_ wanted: Ingress.Port) -> NamedPort? {
            ports.first { $0.isTCP && (wanted.name == nil ? $0.port == wanted.number : $0.name == wanted.name) }
                ?? wanted.name.flatMap { name in ports.first { $0.isTCP && $0.targetPortName == name } }
        }

        /// Finds the Service port that an Ingress backend refers to.
        ///
        /// As in ingress-nginx, a number that matches no port is compared with each `targetPort`.
        func ingressBackendPort(_ wanted: Ingress.Port) -> NamedPort? {
            port(wanted) ?? wanted.number.flatMap { number in ports.first { $0.isTCP && $0.targetPort == number } }
        }
    }

    var routingInfo: RoutingInfo { RoutingInfo(externalNameHost: externalNameHost, ports: spec.ports ?? []) }

    func port(matching ingressPort: Ingress.Port) -> NamedPort? { routingInfo.port(ingressPort) }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        guard let metadata = (new ?? old)?.metadata else { return }
        objects.servicesWithBackendChanges.insert(metadata.namespacedName)
        if old?.spec != new?.spec { objects.pendingChanges.changedServiceKeys.insert(metadata.namespacedName) }
        if old?.spec != new?.spec || metadata.labels?[GatewayServiceReconciler.templateServiceLabelKey] != nil {
            objects.pendingChanges.affectsGateways = true
        }
    }
}

/// A port of a Service or EndpointSlice.
///
/// The two are matched by name.
struct NamedPort: Codable, Equatable {
    var name: String?
    var port: Int?
    var `protocol`: String?
    var appProtocol: String?
    /// The numeric target port, or nil if the Service refers to it by name.
    var targetPort: Int?
    var targetPortName: String?

    private enum CodingKeys: String, CodingKey { case name, port, `protocol`, appProtocol, targetPort }

    var isTCP: Bool { self.protocol ?? "TCP" == "TCP" }
}

extension NamedPort {
    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        name = try fields.decodeIfPresent(String.self, forKey: .name)
        port = try fields.decodeIfPresent(Int.self, forKey: .port)
        self.protocol = try fields.decodeIfPresent(String.self, forKey: .protocol)
        appProtocol = try fields.decodeIfPresent(String.self, forKey: .appProtocol)
        targetPort = try? fields.decodeIfPresent(Int.self, forKey: .targetPort)
        if targetPort == nil { targetPortName = try? fields.decodeIfPresent(String.self, forKey: .targetPort) }
    }

    func encode(to encoder: any Encoder) throws {
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encodeIfPresent(name, forKey: .name)
        try fields.encodeIfPresent(port, forKey: .port)
        try fields.encodeIfPresent(self.protocol, forKey: .protocol)
        try fields.encodeIfPresent(appProtocol, forKey: .appProtocol)
        try fields.encodeIfPresent(targetPort, forKey: .targetPort)
        try fields.encodeIfPresent(targetPortName, forKey: .targetPort)
    }
}

struct EndpointSlice: KubernetesObject {
    static let resource = (group: "apis/discovery.k8s.io/v1", name: "endpointslices")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.endpointSlices }

    var metadata: ObjectMetadata
    var addressType: String
    var ports: [NamedPort]?
    var endpoints: [Endpoint]?
    /// The value of ``ObjectMetadata/serviceNameLabel``, which takes much less memory than a dictionary of labels.
    private var serviceName: String?

    private enum CodingKeys: String, CodingKey { case metadata, addressType, ports, endpoints }

    struct Endpoint: Codable, Equatable {
        /// The first of the endpoint's `addresses`; Kubernetes gives the others no meaning.
        var address: String?
        var conditions: Conditions?
        var zone: String?
        var hints: Hints?

        private enum CodingKeys: String, CodingKey { case addresses, conditions, zone, hints }

        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: CodingKeys.self)
            address = try fields.decode([String].self, forKey: .addresses).first
            conditions = try fields.decodeIfPresent(Conditions.self, forKey: .conditions)
            zone = try fields.decodeIfPresent(String.self, forKey: .zone)
            hints = try fields.decodeIfPresent(Hints.self, forKey: .hints)
        }

        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: CodingKeys.self)
            try fields.encode(address.map { [$0] } ?? [], forKey: .addresses)
            try fields.encodeIfPresent(conditions, forKey: .conditions)
            try fields.encodeIfPresent(zone, forKey: .zone)
            try fields.encodeIfPresent(hints, forKey: .hints)
        }
    }

    struct Conditions: Codable, Equatable {
        var ready: Bool?
        var serving: Bool?
        var terminating: Bool?

        private enum CodingKeys: String, CodingKey { case ready, serving, terminating }
    }

    struct Hints: Codable, Equatable {
        var forZones: [Zone]?

        private enum CodingKeys: String, CodingKey { case forZones }
    }
    struct Zone: Codable, Equatable {
        var name: String

        private enum CodingKeys: String, CodingKey { case name }
    }

    /// The `namespace/name` of the Service that owns this EndpointSlice.
    private var owningServiceName: String? {
        serviceName.map { "\(metadata.namespace ?? "")/\($0)" }
    }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        if let old, let service = old.owningServiceName {
            objects.endpointSliceKeysByService[service]?.remove(old.metadata.namespacedName)
            if objects.endpointSliceKeysByService[service]?.isEmpty == true {
                objects.endpointSliceKeysByService[service] = nil
            }
            objects.servicesWithBackendChanges.insert(service)
        }
        if let new, let service = new.owningServiceName {
            objects.endpointSliceKeysByService[service, default: []].insert(new.metadata.namespacedName)
            objects.servicesWithBackendChanges.insert(service)
        }
    }
}

extension EndpointSlice {
    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        metadata = try fields.decode(ObjectMetadata.self, forKey: .metadata)
        serviceName = metadata.labels?[ObjectMetadata.serviceNameLabel]
        // Drop the unused metadata to save memory, because a cluster may have thousands of slices.
        (metadata.uid, metadata.creationTimestamp, metadata.labels) = (nil, nil, nil)
        addressType = try fields.decode(String.self, forKey: .addressType)
        ports = try fields.decodeIfPresent([NamedPort].self, forKey: .ports)
        endpoints = try fields.decodeIfPresent([Endpoint].self, forKey: .endpoints)
    }

    func encode(to encoder: any Encoder) throws {
        var labeled: ObjectMetadata = metadata
        labeled.labels = serviceName.map { [ObjectMetadata.serviceNameLabel: $0] }
        var fields = encoder.container(keyedBy: CodingKeys.self)
        try fields.encode(labeled, forKey: .metadata)
        try fields.encode(addressType, forKey: .addressType)
        try fields.encodeIfPresent(ports, forKey: .ports)
        try fields.encodeIfPresent(endpoints, forKey: .endpoints)
    }
}

struct Secret: KubernetesObject {
    static let resource = (group: "api/v1", name: "secrets")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.secrets }

    var metadata: ObjectMetadata
    /// The Secret's Base64-encoded certificates, keys and password hashes.
    ///
    /// Its other entries are not kept in memory.
    private var data: [String: String]?

    private enum CodingKeys: String, CodingKey { case metadata, data }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        if let key = (new ?? old)?.metadata.namespacedName { objects.pendingChanges.changedSecretKeys.insert(key) }
        objects.pendingChanges.affectsGateways = true
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        metadata = try fields.decode(ObjectMetadata.self, forKey: .metadata)
        data = try fields.decodeIfPresent([String: String].self, forKey: .data)?.filter { key, value in
            if ["tls.crt", "tls.key", "ca.crt", "ca.crl", "auth"].contains(key) { return true }
            guard value.utf8.count <= 256, let bytes = Base64.decode(Array(value.utf8)) else { return false }
            return bytes.starts(with: "$".utf8) || bytes.starts(with: "{SHA}".utf8)
        }
    }

    var dataKeys: [String] { data?.keys.sorted() ?? [] }

    /// The Secret's certificate, not yet assigned to any hostname, or nil without `tls.crt` and `tls.key`.
    var certificate: InMemoryCertificate? {
        guard let chain = self["tls.crt"], let key = self["tls.key"], !chain.isEmpty else { return nil }
        return InMemoryCertificate(
            name: "secret \(metadata.namespacedName)",
            chainPEM: chain,
            privateKeyPEM: key,
            hosts: []
        )
    }

    subscript(key: String) -> [UInt8]? { data?[key].flatMap { Base64.decode(Array($0.utf8)) } }
}

struct ConfigMap: KubernetesObject {
    static let resource = (group: "api/v1", name: "configmaps")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.configMaps }

    var metadata: ObjectMetadata
    var data: [String: String]?

    private enum CodingKeys: String, CodingKey { case metadata, data }
}

struct Namespace: KubernetesObject {
    static let resource = (group: "api/v1", name: "namespaces")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.namespaces }

    var metadata: ObjectMetadata

    private enum CodingKeys: String, CodingKey { case metadata }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        if let key = (new ?? old)?.metadata.namespacedName { objects.pendingChanges.changedNamespaces.insert(key) }
        objects.pendingChanges.affectsGateways = true
    }

    private struct MetadataLabels: Decodable {
        var labels: [String: String]?

        private enum CodingKeys: String, CodingKey { case labels }
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        metadata = try fields.decode(ObjectMetadata.self, forKey: .metadata)
        // Keep a Namespace's labels, because Gateway listeners select namespaces by label.
        metadata.labels = try fields.decode(MetadataLabels.self, forKey: .metadata).labels
    }
}
