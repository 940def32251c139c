/// A ConfigMap in any namespace, reduced to the CA certificates that Gateway API objects may reference.
struct CAConfigMap: KubernetesObject {
    static let resource = ConfigMap.resource
    static let cacheName = "ca-configmaps"
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.caConfigMaps }

    var metadata: ObjectMetadata
    var data: Content?

    private enum CodingKeys: String, CodingKey { case metadata, data }

    struct Content: Codable, Equatable {
        var certificates: String?

        private enum CodingKeys: String, CodingKey { case certificates = "ca.crt" }
    }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        if old?.data?.certificates != new?.data?.certificates { objects.pendingChanges.affectsGateways = true }
    }
}
