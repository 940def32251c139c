/// A Gateway API resource kind.
protocol GatewayResourceKind: Sendable {
    associatedtype Spec: Codable, Equatable, Sendable
    associatedtype Status: GatewayAPIStatus

    /// The kind's name in manifests and references.
    static var name: String { get }
    /// The version and resource name in API paths.
    static var resource: (version: String, name: String) { get }
    /// The versions under which older CRDs serve the kind, newest first.
    static var fallbackAPIVersions: [String] { get }
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { get }
}

extension GatewayResourceKind {
    static var fallbackAPIVersions: [String] { [] }
}

enum GatewayAPI {
    static let group = "gateway.networking.k8s.io"
    /// The names of the resource kinds, such as TCPRoute, that a Gateway does not need for HTTP routing.
    ///
    /// They may be unavailable with older CRDs or RBAC rules, or from cluster members that do not watch them.
    static let kindsNotRequiredForHTTP: Set<String> = [
        TLSRoute.resource.name, TCPRoute.resource.name, UDPRoute.resource.name, BackendTLSPolicy.resource.name,
        ListenerSet.resource.name, CAConfigMap.cacheName, CRDSummary.cacheName,
    ]
}

/// A Gateway API object.
struct GatewayObject<Kind: GatewayResourceKind>: KubernetesObject {
    static var resource: (group: String, name: String) {
        ("apis/\(GatewayAPI.group)/\(Kind.resource.version)", Kind.resource.name)
    }
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { Kind.cacheKeyPath }
    static var fallbackGroupVersions: [String] { Kind.fallbackAPIVersions.map { "apis/\(GatewayAPI.group)/\($0)" } }

    var apiVersion: String?
    var metadata: ObjectMetadata
    var spec: Kind.Spec
    var status: Kind.Status?
    /// The `resourceVersion`, which guards status writes against conflicts.
    ///
    /// Nil if the object was copied from another Apus cluster member.
    var resourceVersion: String?

    /// Identifies the object in messages, such as `httproute shop/web`.
    var kindAndNamespacedName: String { "\(Kind.name.lowercased()) \(metadata.namespacedName)" }

    private enum CodingKeys: CodingKey { case apiVersion, metadata, spec, status }
    private struct VersionMetadata: Decodable {
        var resourceVersion: String?

        private enum CodingKeys: String, CodingKey { case resourceVersion }
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        apiVersion = try fields.decodeIfPresent(String.self, forKey: .apiVersion)
        metadata = try fields.decode(ObjectMetadata.self, forKey: .metadata)
        resourceVersion = try fields.decode(VersionMetadata.self, forKey: .metadata).resourceVersion
        spec = try fields.decode(Kind.Spec.self, forKey: .spec)
        status = try fields.decodeIfPresent(Kind.Status.self, forKey: .status)
    }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        if old?.metadata != new?.metadata || old?.spec != new?.spec { objects.pendingChanges.affectsGateways = true }
        // Translate again if a BackendTLSPolicy's status changes: another controller may have taken or freed an entry
        // in its size-limited `ancestors` list.
        if Kind.Status.self == BackendTLSPolicyStatus.self, old?.status != new?.status {
            objects.pendingChanges.affectsGateways = true
        }
    }
}

/// A reference to another object.
///
/// The defaults for omitted fields depend on the context.
struct ObjectReference: Codable, Hashable, Sendable {
    var group: String?
    var kind: String?
    var namespace: String?
    var name: String
    /// The name of a Gateway listener.
    var sectionName: String?
    var port: Int?

    private enum CodingKeys: String, CodingKey { case group, kind, namespace, name, sectionName, port }

    /// Whether the reference is to this kind, which is assumed if the kind is omitted.
    func refersTo(kind: String, group: String = "") -> Bool {
        self.kind ?? kind == kind && self.group ?? group == group
    }

    /// The target's `NAMESPACE/NAME`, defaulting to the namespace of the referring object.
    func namespacedName(defaultNamespace: String) -> String { "\(namespace ?? defaultNamespace)/\(name)" }
}

/// The reason and message of a failed status condition.
struct GatewayError: Error, Equatable, Sendable {
    /// The condition reason as Gateway API defines it.
    var reason: String
    var message: String

    init(_ reason: String, _ message: String) { (self.reason, self.message) = (reason, message) }
}

/// A field whose content is ignored; only its presence matters.
struct PresenceOnlyField: Codable, Equatable, Sendable {
    private enum CodingKeys: CodingKey {}
}
