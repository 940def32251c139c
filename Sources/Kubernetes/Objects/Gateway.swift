enum GatewayClass: GatewayKind {
    typealias Status = GatewayClassStatus

    static let name = "GatewayClass"
    static let resource = (version: "v1", name: "gatewayclasses")
    static var table: WritableKeyPath<KnownObjects, [String: GatewayObject<Self>]> { \.gatewayClasses }

    struct Spec: Codable, Equatable {
        var controllerName: String
        var parametersRef: UnreadField?
    }
}

enum Gateway: GatewayKind {
    typealias Status = GatewayStatus

    static let name = "Gateway"
    static let resource = (version: "v1", name: "gateways")
    static var table: WritableKeyPath<KnownObjects, [String: GatewayObject<Self>]> { \.gateways }

    struct Spec: Codable, Equatable {
        var gatewayClassName: String
        var listeners: [Listener]
        var addresses: [GatewayStatus.Address]?
        var infrastructure: Infrastructure?
        var tls: Verification?
    }

    struct Infrastructure: Codable, Equatable {
        var annotations: [String: String]?
        var parametersRef: UnreadField?
    }

    struct Verification: Codable, Equatable {
        /// Asks clients for certificates.
        var frontend: UnreadField?
    }

    struct Listener: Codable, Equatable {
        var name: String
        var hostname: String?
        var port: Int
        var `protocol`: String
        var tls: TLS?
        var allowedRoutes: AllowedRoutes?
    }

    struct TLS: Codable, Equatable {
        var certificateRefs: [ObjectReference]?
        /// Where versions before 1.4 ask clients for certificates.
        var frontendValidation: UnreadField?
    }

    struct AllowedRoutes: Codable, Equatable {
        var namespaces: Namespaces?
        var kinds: [RouteKind]?
    }

    struct Namespaces: Codable, Equatable {
        var from: String?
        var selector: LabelSelector?
    }

    struct RouteKind: Codable, Equatable {
        var group: String?
        var kind: String
    }
}

/// Chooses objects by their labels; all its conditions must hold.
struct LabelSelector: Codable, Equatable, Sendable {
    var matchLabels: [String: String]?
    var matchExpressions: [Requirement]?

    struct Requirement: Codable, Equatable {
        var key: String
        var `operator`: String
        var values: [String]?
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
