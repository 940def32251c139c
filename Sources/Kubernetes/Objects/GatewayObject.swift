/// A kind of Gateway API.
protocol GatewayKind: Sendable {
    associatedtype Spec: Codable, Equatable, Sendable
    associatedtype Status: GatewayAPIStatus

    /// As manifests and references have it.
    static var name: String { get }
    /// Its version and its name in paths.
    static var resource: (version: String, name: String) { get }
    static var table: WritableKeyPath<KnownObjects, [String: GatewayObject<Self>]> { get }
}

enum GatewayAPI {
    static let group = "gateway.networking.k8s.io"
}

/// An object of Gateway API.
struct GatewayObject<Kind: GatewayKind>: APIObject {
    static var resource: (group: String, name: String) {
        ("apis/\(GatewayAPI.group)/\(Kind.resource.version)", Kind.resource.name)
    }
    static var table: WritableKeyPath<KnownObjects, [String: Self]> { Kind.table }

    var metadata: ObjectMetadata
    var spec: Kind.Spec
    var status: Kind.Status?
    /// `metadata.resourceVersion`, by which a status does not replace a newer one; nil in a member's copy.
    var version: String?

    /// Where people look for it, such as `httproute shop/web`.
    var origin: String { "\(Kind.name.lowercased()) \(metadata.key)" }

    private enum CodingKeys: CodingKey { case metadata, spec, status }
    private struct Versioned: Decodable {
        var resourceVersion: String?

        private enum CodingKeys: String, CodingKey { case resourceVersion }
    }

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        metadata = try fields.decode(ObjectMetadata.self, forKey: .metadata)
        version = try fields.decode(Versioned.self, forKey: .metadata).resourceVersion
        spec = try fields.decode(Kind.Spec.self, forKey: .spec)
        status = try fields.decodeIfPresent(Kind.Status.self, forKey: .status)
    }

    static func note(_ old: Self?, _ new: Self?, in objects: inout KnownObjects) {
        if old?.metadata != new?.metadata || old?.spec != new?.spec { objects.changes.concernGateways = true }
    }
}

/// How an object names another one; what is missing has a default that depends on the place.
struct ObjectReference: Codable, Hashable, Sendable {
    var group: String?
    var kind: String?
    var namespace: String?
    var name: String
    /// A listener of a Gateway.
    var sectionName: String?
    var port: Int?

    private enum CodingKeys: String, CodingKey { case group, kind, namespace, name, sectionName, port }

    /// Whether it names an object of a kind, which is also the default.
    func isOf(kind: String, group: String = "") -> Bool { self.kind ?? kind == kind && self.group ?? group == group }

    /// `NAMESPACE/NAME` of what it names; `home`: The namespace of the object that has it.
    func key(from home: String) -> String { "\(namespace ?? home)/\(name)" }
}

/// Why a condition does not hold.
struct GatewayFlaw: Error, Equatable, Sendable {
    /// As Gateway API names it.
    var reason: String
    var message: String

    init(_ reason: String, _ message: String) { (self.reason, self.message) = (reason, message) }
}

/// Stands for a field of which Apus reads only whether it is there.
struct UnreadField: Codable, Equatable, Sendable {
    private enum CodingKeys: CodingKey {}
}
