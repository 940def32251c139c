import FoundationEssentials

/// A Kubernetes object, reduced to the fields that Apus reads.
///
/// It uses the API server's JSON encoding, so that Apus cluster members can send it to each other.
protocol KubernetesObject: Codable, Equatable, Sendable {
    /// The group, version and resource name in API paths, such as `("api/v1", "services")`.
    static var resource: (group: String, name: String) { get }
    /// The API groups and versions to try if the Kubernetes API server does not serve ``resource``.
    static var fallbackGroupVersions: [String] { get }
    /// The name that identifies this resource kind in the object cache and in queries between Apus cluster members.
    static var cacheName: String { get }
    /// Whether the API server should send only the metadata of each object.
    static var isMetadataOnly: Bool { get }
    /// The key path of the dictionary that caches objects of this kind by `namespace/name`.
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { get }

    var metadata: ObjectMetadata { get }

    /// Marks what must be translated again after an object is added, updated or deleted.
    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects)
}

extension KubernetesObject {
    static var fallbackGroupVersions: [String] { [] }
    static var cacheName: String { resource.name }
    static var isMetadataOnly: Bool { false }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        objects.pendingChanges.requiresFullTranslation = true
    }

    /// The API path of the collection, in one namespace or in all.
    static func collectionPath(in namespace: String? = nil, group: String? = nil) -> String {
        "/\(group ?? resource.group)\(namespace.map { "/namespaces/\($0)" } ?? "")/\(resource.name)"
    }
}

struct ObjectMetadata: Codable, Equatable, Sendable {
    /// The label by which an EndpointSlice names its Service.
    static let serviceNameLabel = "kubernetes.io/service-name"
    /// The prefix of the labels and annotations that Apus writes.
    static let apusLabelPrefix = "apus/"

    var name: String
    var namespace: String?
    var uid: String?
    var generation: Int?
    /// The creation time as an RFC 3339 timestamp in UTC.
    var creationTimestamp: String?
    /// The annotations that Ingress controllers read, and the version of a Gateway API CRD.
    ///
    /// Others are dropped, because they may contain full copies of the object.
    var annotations: [String: String]?
    /// The ``serviceNameLabel`` and Apus labels.
    ///
    /// Other labels are dropped, except on a Namespace or a Gateway's Service.
    var labels: [String: String]?

    private enum CodingKeys: String, CodingKey {
        case name, namespace, uid, generation, creationTimestamp, annotations, labels
    }

    /// `NAMESPACE/NAME`, or the name of an object without a namespace.
    var namespacedName: String { namespace.map { "\($0)/\(name)" } ?? name }

    /// The namespace, or `default` if it is unset.
    var effectiveNamespace: String { namespace ?? "default" }

    /// Sorts objects oldest first, with ties broken by `namespace/name`.
    var creationSortKey: (String, String) { (creationTimestamp ?? "", namespacedName) }

    /// The creation time in Unix seconds.
    ///
    /// An object without a timestamp sorts as newest.
    var creationUnixSeconds: Int {
        creationTimestamp.flatMap { try? Date($0, strategy: .iso8601) }.map { Int($0.timeIntervalSince1970) } ?? .max
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        name = try fields.decode(String.self, forKey: .name)
        namespace = try fields.decodeIfPresent(String.self, forKey: .namespace)
        uid = try fields.decodeIfPresent(String.self, forKey: .uid)
        // Ignore a non-integer generation: ``IngressCompatibilityChecker`` encodes it as a string and does not need it.
        generation = try? fields.decodeIfPresent(Int.self, forKey: .generation)
        creationTimestamp = try fields.decodeIfPresent(String.self, forKey: .creationTimestamp)
        annotations = try fields.decodeIfPresent([String: String].self, forKey: .annotations)
        labels = try fields.decodeIfPresent([String: String].self, forKey: .labels)
        // Keep all labels and annotations of a Service that Apus created for a Gateway, because reconciling it compares
        // them.
        guard labels?[GatewayServiceReconciler.templateServiceLabelKey] == nil else { return }
        annotations = annotations?.filter {
            IngressAnnotations.isIngressControllerKey($0.key) || $0.key == CRDSummary.versionAnnotation
        }
        if annotations?.isEmpty == true { annotations = nil }
        labels = labels?.filter {
            $0.key == Self.serviceNameLabel || $0.key.hasPrefix(Self.apusLabelPrefix)
        }
        if labels?.isEmpty == true { labels = nil }
    }
}

/// Changes to Kubernetes objects that may affect routes, pools or certificates.
struct KubernetesObjectChanges: Equatable, Sendable {
    /// Whether every Ingress and Gateway API object must be translated again.
    var requiresFullTranslation = false
    var affectsGateways = false
    /// Whether a host reservation has ended or was adopted.
    var affectsHostOwners: Bool = false
    /// The `namespace/name` of each added, updated or deleted Ingress.
    var changedIngressKeys: Set<String> = []
    var changedServiceKeys: Set<String> = []
    var changedSecretKeys: Set<String> = []
    var changedNamespaces: Set<String> = []

    var isEmpty: Bool { self == Self() }
}

/// A node's cache of Kubernetes objects, with the changes not yet processed.
struct KubernetesObjects: Sendable {
    var ingresses: [String: Ingress] = [:]
    var ingressClasses: [String: IngressClass] = [:]
    var services: [String: KubernetesService] = [:]
    var endpointSlices: [String: EndpointSlice] = [:]
    var secrets: [String: Secret] = [:]
    var configMaps: [String: ConfigMap] = [:]
    /// The Kubernetes Namespaces that match the configured namespace selector.
    ///
    /// Without a selector, all Namespaces if Gateway API is enabled.
    var namespaces: [String: Namespace] = [:]
    var gatewayClasses: [String: GatewayObject<GatewayClass>] = [:]
    var gateways: [String: GatewayObject<Gateway>] = [:]
    var httpRoutes: [String: GatewayObject<HTTPRoute>] = [:]
    var grpcRoutes: [String: GatewayObject<GRPCRoute>] = [:]
    var tlsRoutes: [String: GatewayObject<TLSRoute>] = [:]
    var tcpRoutes: [String: GatewayObject<TCPRoute>] = [:]
    var udpRoutes: [String: GatewayObject<UDPRoute>] = [:]
    var backendTLSPolicies: [String: GatewayObject<BackendTLSPolicy>] = [:]
    var listenerSets: [String: GatewayObject<ListenerSet>] = [:]
    var caConfigMaps: [String: CAConfigMap] = [:]
    var resourceDefinitions: [String: CRDSummary] = [:]
    /// The HTTP status (403 or 404) of the failed list request for each optional resource kind that has never been listed.
    var listFailureStatusByKind: [String: Int] = [:] {
        didSet { if listFailureStatusByKind != oldValue { pendingChanges.affectsGateways = true } }
    }
    var referenceGrants: [String: ReferenceGrant] = [:]
    /// The EndpointSlices of each Service, both identified by `namespace/name`.
    var endpointSliceKeysByService: [String: Set<String>] = [:]
    var pendingChanges = KubernetesObjectChanges()
    /// The `namespace/name` of each Service whose backends may have changed.
    var servicesWithBackendChanges: Set<String> = []

    /// Why the API server rejected the last write of a Gateway's Service, by the Gateway's `namespace/name`.
    private(set) var serviceWriteErrorsByGateway: [String: String] = [:]

    /// Records the result of writing a Gateway's Service; `error` is nil on success.
    mutating func recordServiceWrite(forGateway gateway: String, error: String?) {
        guard serviceWriteErrorsByGateway[gateway] != error else { return }
        serviceWriteErrorsByGateway = serviceWriteErrorsByGateway.filter { gateways[$0.key] != nil }
        (serviceWriteErrorsByGateway[gateway], pendingChanges.affectsGateways) = (error, true)
    }

    /// Returns and clears the object changes recorded since the last call.
    mutating func takeChanges() -> KubernetesObjectChanges {
        defer { pendingChanges = KubernetesObjectChanges() }
        return pendingChanges
    }

    /// Caches a Kubernetes object, or removes it from the cache if `object` is nil.
    mutating func set<Object: KubernetesObject>(_ object: Object?, forKey key: String) {
        let old = self[keyPath: Object.cacheKeyPath][key]
        guard old != object else { return }
        self[keyPath: Object.cacheKeyPath][key] = object
        Object.recordChange(old, object, in: &self)
    }

    /// Replaces all cached Kubernetes objects of one kind.
    mutating func replaceAll<Object: KubernetesObject>(with newObjects: [Object]) {
        var gone = Set(self[keyPath: Object.cacheKeyPath].keys)
        for object in newObjects {
            gone.remove(object.metadata.namespacedName)
            set(object, forKey: object.metadata.namespacedName)
        }
        for key in gone { set(Object?.none, forKey: key) }
    }
}
