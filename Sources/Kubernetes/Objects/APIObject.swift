import FoundationEssentials

/// An object of the API server, with only those of its fields that Apus reads.
///
/// It is encoded as the server encodes it, so that members can pass it on.
protocol APIObject: Codable, Equatable, Sendable {
    /// Its kind's group, version and name in paths, such as `("api/v1", "services")`.
    static var resource: (group: String, name: String) { get }
    /// Where those of its kind are kept, by ``ObjectMetadata/key``.
    static var table: WritableKeyPath<KnownObjects, [String: Self]> { get }

    var metadata: ObjectMetadata { get }

    /// Notes what has to be done since an object came, changed or went.
    static func note(_ old: Self?, _ new: Self?, in objects: inout KnownObjects)
}

extension APIObject {
    static func note(_ old: Self?, _ new: Self?, in objects: inout KnownObjects) { objects.changes.concernAll = true }

    /// The path of the objects of a namespace, or of all.
    static func path(in namespace: String? = nil) -> String {
        "/\(resource.group)\(namespace.map { "/namespaces/\($0)" } ?? "")/\(resource.name)"
    }
}

struct ObjectMetadata: Codable, Equatable, Sendable {
    /// The label by which an EndpointSlice names its Service.
    static let serviceLabel = "kubernetes.io/service-name"
    /// How the labels and annotations begin that Apus writes.
    static let ownLabelPrefix = "apus/"

    var name: String
    var namespace: String?
    var uid: String?
    var generation: Int?
    /// RFC 3339 in UTC.
    var creationTimestamp: String?
    /// Only those for controllers of Ingresses: others may hold whole copies of the object.
    var annotations: [String: String]?
    /// Only ``serviceLabel`` and those of Apus; of a Namespace all.
    var labels: [String: String]?

    private enum CodingKeys: String, CodingKey {
        case name, namespace, uid, generation, creationTimestamp, annotations, labels
    }

    /// `NAMESPACE/NAME`, or the name of an object without a namespace.
    var key: String { namespace.map { "\($0)/\(name)" } ?? name }

    /// The namespace of an object that has one.
    var home: String { namespace ?? "default" }

    /// Sorts the oldest first, and those of one second by their keys.
    var age: (String, String) { (creationTimestamp ?? "", key) }

    /// Seconds since 1970; an object that no server has seen yet is younger than all others.
    var created: Int {
        creationTimestamp.flatMap { try? Date($0, strategy: .iso8601) }.map { Int($0.timeIntervalSince1970) } ?? .max
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        name = try fields.decode(String.self, forKey: .name)
        namespace = try fields.decodeIfPresent(String.self, forKey: .namespace)
        uid = try fields.decodeIfPresent(String.self, forKey: .uid)
        // The review of manifests gives it as a text, and has no use for it.
        generation = try? fields.decodeIfPresent(Int.self, forKey: .generation)
        creationTimestamp = try fields.decodeIfPresent(String.self, forKey: .creationTimestamp)
        let all = try fields.decodeIfPresent([String: String].self, forKey: .annotations)
        annotations = all?.filter { IngressAnnotations.isForControllers($0.key) }
        if annotations?.isEmpty == true { annotations = nil }
        labels = try fields.decodeIfPresent([String: String].self, forKey: .labels)?.filter {
            $0.key == Self.serviceLabel || $0.key.hasPrefix(Self.ownLabelPrefix)
        }
        if labels?.isEmpty == true { labels = nil }
    }
}

/// The changes of objects by which routes, pools or certificates may be others.
struct ObjectChanges: Equatable, Sendable {
    /// Whether any Ingress and any object of Gateway API may be translated in another way.
    var concernAll = false
    var concernGateways = false
    /// Keys of the objects that came, changed or went.
    var ingresses: Set<String> = []
    var services: Set<String> = []
    var secrets: Set<String> = []
    var namespaces: Set<String> = []

    var isEmpty: Bool { self == Self() }
}

/// All objects that a node knows, and what their changes have left to do.
struct KnownObjects: Sendable {
    var ingresses: [String: Ingress] = [:]
    var classes: [String: IngressClass] = [:]
    var services: [String: ServiceObject] = [:]
    var slices: [String: EndpointSlice] = [:]
    var secrets: [String: Secret] = [:]
    var configMaps: [String: ConfigMap] = [:]
    /// Those that the configuration's selector finds; without one all, where Gateways are served.
    var namespaces: [String: Namespace] = [:]
    var gatewayClasses: [String: GatewayObject<GatewayClass>] = [:]
    var gateways: [String: GatewayObject<Gateway>] = [:]
    var httpRoutes: [String: GatewayObject<HTTPRoute>] = [:]
    var grpcRoutes: [String: GatewayObject<GRPCRoute>] = [:]
    var grants: [String: ReferenceGrant] = [:]
    /// By the key of a Service, those of its EndpointSlices.
    var slicesOfServices: [String: Set<String>] = [:]
    var changes = ObjectChanges()
    /// Keys of the Services whose backends may have changed.
    var changedServices: Set<String> = []

    /// The changes since the last call.
    mutating func takeChanges() -> ObjectChanges {
        defer { changes = ObjectChanges() }
        return changes
    }

    /// Keeps an object, or with nil forgets it.
    mutating func set<Object: APIObject>(_ new: Object?, at key: String) {
        let old = self[keyPath: Object.table][key]
        guard old != new else { return }
        self[keyPath: Object.table][key] = new
        Object.note(old, new, in: &self)
    }

    /// Keeps these objects, and forgets all others of their kind.
    mutating func replace<Object: APIObject>(_ all: [Object]) {
        var gone = Set(self[keyPath: Object.table].keys)
        for object in all {
            gone.remove(object.metadata.key)
            set(object, at: object.metadata.key)
        }
        for key in gone { set(Object?.none, at: key) }
    }
}
