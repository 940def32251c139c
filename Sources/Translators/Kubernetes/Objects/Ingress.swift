struct Ingress: KubernetesObject {
    static let resource = (group: "apis/networking.k8s.io/v1", name: "ingresses")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.ingresses }

    var metadata: ObjectMetadata
    var spec: Spec
    var status: LoadBalancerStatus?

    private enum CodingKeys: String, CodingKey { case metadata, spec, status }

    struct Spec: Codable, Equatable {
        var ingressClassName: String?
        var defaultBackend: Backend?
        var tls: [TLS]?
        var rules: [Rule]?

        private enum CodingKeys: String, CodingKey { case ingressClassName, defaultBackend, tls, rules }
    }

    struct TLS: Codable, Equatable {
        var hosts: [String]?
        var secretName: String?

        private enum CodingKeys: String, CodingKey { case hosts, secretName }
    }

    struct Rule: Codable, Equatable {
        var host: String?
        var http: Paths?

        private enum CodingKeys: String, CodingKey { case host, http }
    }

    struct Paths: Codable, Equatable {
        var paths: [Path]

        private enum CodingKeys: String, CodingKey { case paths }
    }

    struct Path: Codable, Equatable {
        var path: String?
        var pathType: String?
        var backend: Backend

        private enum CodingKeys: String, CodingKey { case path, pathType, backend }
    }

    struct Backend: Codable, Equatable {
        /// The backend Service, or nil if the backend references another kind of resource.
        var service: Service?

        private enum CodingKeys: String, CodingKey { case service }
    }

    struct Service: Codable, Hashable {
        var name: String
        var port: Port

        private enum CodingKeys: String, CodingKey { case name, port }
    }

    /// A Service port, by name or number.
    struct Port: Codable, Hashable {
        var name: String?
        var number: Int?

        private enum CodingKeys: String, CodingKey { case name, number }

        var text: String { name ?? "\(number ?? 0)" }
    }

    /// Compares everything except the status, which Apus itself writes.
    func isSameIgnoringStatus(as other: Self) -> Bool { metadata == other.metadata && spec == other.spec }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        if let old, let new, old.isSameIgnoringStatus(as: new) { return }
        if let key = (new ?? old)?.metadata.namespacedName { objects.pendingChanges.changedIngressKeys.insert(key) }
    }
}

/// The external addresses in the status of an Ingress or Service.
struct LoadBalancerStatus: Codable, Equatable {
    var loadBalancer: Addresses?

    private enum CodingKeys: String, CodingKey { case loadBalancer }

    struct Addresses: Codable, Equatable {
        var ingress: [Address]?

        private enum CodingKeys: String, CodingKey { case ingress }
    }

    struct Address: Codable, Hashable {
        var ip: String?
        var hostname: String?

        private enum CodingKeys: String, CodingKey { case ip, hostname }
    }

    var addresses: [Address] { loadBalancer?.ingress ?? [] }
}

struct IngressClass: KubernetesObject {
    static let resource = (group: "apis/networking.k8s.io/v1", name: "ingressclasses")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.ingressClasses }
    /// An IngressClass with this label set to `true` is served only by nodes whose `kubernetes.class` names it.
    static let dedicatedClassLabelKey = ObjectMetadata.apusLabelPrefix + "dedicated"

    var metadata: ObjectMetadata
    var spec: Spec

    private enum CodingKeys: String, CodingKey { case metadata, spec }

    struct Spec: Codable, Equatable {
        var controller: String?

        private enum CodingKeys: String, CodingKey { case controller }
    }
}
