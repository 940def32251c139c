enum GatewayClass: GatewayResourceKind {
    typealias Status = GatewayClassStatus

    static let name = "GatewayClass"
    static let resource = (version: "v1", name: "gatewayclasses")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.gatewayClasses }

    struct Spec: Codable, Equatable {
        var controllerName: String
        var parametersRef: PresenceOnlyField?

        private enum CodingKeys: String, CodingKey { case controllerName, parametersRef }
    }
}

enum Gateway: GatewayResourceKind {
    typealias Status = GatewayStatus

    static let name = "Gateway"
    static let resource = (version: "v1", name: "gateways")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.gateways }

    struct Spec: Codable, Equatable {
        var gatewayClassName: String
        var listeners: [Listener]
        var addresses: [GatewayStatus.Address]?
        var infrastructure: Infrastructure?
        var tls: GatewayTLSConfig?
        var allowedListeners: AllowedListeners?

        private enum CodingKeys: String, CodingKey {
            case gatewayClassName, listeners, addresses, infrastructure, tls, allowedListeners
        }
    }

    struct Infrastructure: Codable, Equatable {
        var labels: [String: String]?
        var annotations: [String: String]?
        var parametersRef: PresenceOnlyField?

        private enum CodingKeys: String, CodingKey { case labels, annotations, parametersRef }
    }

    struct AllowedListeners: Codable, Equatable {
        var namespaces: Namespaces?

        private enum CodingKeys: String, CodingKey { case namespaces }
    }

    struct GatewayTLSConfig: Codable, Equatable {
        var frontend: FrontendTLS?
        var backend: BackendTLS?

        private enum CodingKeys: String, CodingKey { case frontend, backend }
    }

    struct BackendTLS: Codable, Equatable {
        var clientCertificateRef: ObjectReference?

        private enum CodingKeys: String, CodingKey { case clientCertificateRef }
    }

    struct FrontendTLS: Codable, Equatable {
        var `default`: ClientTLS?
        var perPort: [PortTLS]?

        private enum CodingKeys: String, CodingKey { case `default`, perPort }
    }

    struct PortTLS: Codable, Equatable {
        var port: Int
        var tls: ClientTLS?

        private enum CodingKeys: String, CodingKey { case port, tls }
    }

    struct ClientTLS: Codable, Equatable {
        var validation: ClientValidation?

        private enum CodingKeys: String, CodingKey { case validation }
    }

    struct ClientValidation: Codable, Equatable {
        var caCertificateRefs: [ObjectReference]?
        var mode: String?

        private enum CodingKeys: String, CodingKey { case caCertificateRefs, mode }
    }

    struct Listener: Codable, Equatable {
        var name: String
        var hostname: String?
        var port: Int
        var `protocol`: String
        var tls: TLS?
        var allowedRoutes: AllowedRoutes?

        private enum CodingKeys: String, CodingKey { case name, hostname, port, `protocol`, tls, allowedRoutes }
    }

    struct TLS: Codable, Equatable {
        var mode: String?
        var options: [String: String]?
        var certificateRefs: [ObjectReference]?
        /// Set if the listener configures client certificate validation in the form used before Gateway API 1.4.
        var frontendValidation: PresenceOnlyField?

        private enum CodingKeys: String, CodingKey { case mode, options, certificateRefs, frontendValidation }
    }

    struct AllowedRoutes: Codable, Equatable {
        var namespaces: Namespaces?
        var kinds: [RouteKind]?

        private enum CodingKeys: String, CodingKey { case namespaces, kinds }
    }

    struct Namespaces: Codable, Equatable {
        var from: String?
        var selector: LabelSelector?

        private enum CodingKeys: String, CodingKey { case from, selector }
    }

    struct RouteKind: Codable, Equatable {
        var group: String?
        var kind: String

        private enum CodingKeys: String, CodingKey { case group, kind }
    }
}

/// Additional listeners for a Gateway, which Apus reads only to reject them.
enum ListenerSet: GatewayResourceKind {
    typealias Status = GatewayStatus

    static let name = "ListenerSet"
    static let resource = (version: "v1", name: "listenersets")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.listenerSets }

    struct Spec: Codable, Equatable {
        var parentRef: ObjectReference

        private enum CodingKeys: String, CodingKey { case parentRef }
    }
}

/// A Kubernetes label selector.
///
/// All requirements must match.
struct LabelSelector: Codable, Equatable, Sendable {
    var matchLabels: [String: String]?
    var matchExpressions: [Requirement]?

    private enum CodingKeys: String, CodingKey { case matchLabels, matchExpressions }

    struct Requirement: Codable, Equatable {
        var key: String
        var `operator`: String
        var values: [String]?

        private enum CodingKeys: String, CodingKey { case key, `operator`, values }
    }

    func selects(_ labels: [String: String]) -> Bool {
        guard (matchLabels ?? [:]).allSatisfy({ labels[$0.key] == $0.value }) else { return false }
        return (matchExpressions ?? []).allSatisfy { requirement in
            let value = labels[requirement.key]
            let isListed = value.map { requirement.values?.contains($0) == true } ?? false
            return switch requirement.operator {
            case "In": isListed
            case "NotIn": !isListed
            case "Exists": value != nil
            case "DoesNotExist": value == nil
            default: false
            }
        }
    }
}
