enum HTTPRoute: GatewayResourceKind {
    typealias Spec = RouteSpec
    typealias Status = RouteStatus

    static let name = "HTTPRoute"
    static let resource = (version: "v1", name: "httproutes")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.httpRoutes }
}

enum GRPCRoute: GatewayResourceKind {
    typealias Spec = RouteSpec
    typealias Status = RouteStatus

    static let name = "GRPCRoute"
    static let resource = (version: "v1", name: "grpcroutes")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.grpcRoutes }
}

enum TLSRoute: GatewayResourceKind {
    typealias Spec = RouteSpec
    typealias Status = RouteStatus

    static let name = "TLSRoute"
    static let resource = (version: "v1", name: "tlsroutes")
    static let fallbackAPIVersions = ["v1alpha3", "v1alpha2"]
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.tlsRoutes }
}

enum TCPRoute: GatewayResourceKind {
    typealias Spec = RouteSpec
    typealias Status = RouteStatus

    static let name = "TCPRoute"
    static let resource = (version: "v1", name: "tcproutes")
    static let fallbackAPIVersions = ["v1alpha2"]
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.tcpRoutes }
}

enum UDPRoute: GatewayResourceKind {
    typealias Spec = RouteSpec
    typealias Status = RouteStatus

    static let name = "UDPRoute"
    static let resource = (version: "v1", name: "udproutes")
    static let fallbackAPIVersions = ["v1alpha2"]
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.udpRoutes }
}

/// The spec of a route of any kind.
///
/// The rules of TLS, TCP and UDP routes have only backends.
struct RouteSpec: Codable, Equatable, Sendable {
    var parentRefs: [ObjectReference]?
    var hostnames: [String]?
    var rules: [Rule]?

    private enum CodingKeys: String, CodingKey { case parentRefs, hostnames, rules }

    struct Rule: Codable, Equatable {
        var matches: [Match]?
        var filters: [Filter]?
        var backendRefs: [Backend]?
        var timeouts: Timeouts?
        var retry: PresenceOnlyField?
        var sessionPersistence: PresenceOnlyField?

        private enum CodingKeys: String, CodingKey {
            case matches, filters, backendRefs, timeouts, retry, sessionPersistence
        }
    }

    struct Timeouts: Codable, Equatable {
        var request: String?
        var backendRequest: String?

        private enum CodingKeys: String, CodingKey { case request, backendRequest }
    }

    struct Backend: Codable, Equatable {
        var group: String?
        var kind: String?
        var namespace: String?
        var name: String
        var port: Int?
        var weight: Int?
        var filters: [Filter]?

        private enum CodingKeys: String, CodingKey { case group, kind, namespace, name, port, weight, filters }

        var reference: ObjectReference { .init(group: group, kind: kind, namespace: namespace, name: name, port: port) }
    }

    // MARK: Conditions

    struct Match: Codable, Equatable {
        var path: ValueMatch?
        var headers: [ValueMatch]?
        var queryParams: [ValueMatch]?
        var method: Method?

        private enum CodingKeys: String, CodingKey { case path, headers, queryParams, method }
    }

    struct ValueMatch: Codable, Equatable {
        var type: String?
        var name: String?
        var value: String?

        private enum CodingKeys: String, CodingKey { case type, name, value }
    }

    enum Method: Codable, Equatable {
        case http(String)
        case call(GRPCMethod)

        init(from decoder: any Decoder) throws {
            self = try (try? String(from: decoder)).map(Self.http) ?? .call(GRPCMethod(from: decoder))
        }

        func encode(to encoder: any Encoder) throws {
            switch self {
            case .http(let name): try name.encode(to: encoder)
            case .call(let call): try call.encode(to: encoder)
            }
        }
    }

    struct GRPCMethod: Codable, Equatable {
        var type: String?
        var service: String?
        var method: String?

        private enum CodingKeys: String, CodingKey { case type, service, method }
    }

    // MARK: Filters

    struct Filter: Codable, Equatable {
        var type: String
        var requestHeaderModifier: HeaderModifier?
        var responseHeaderModifier: HeaderModifier?
        var requestRedirect: RedirectOrRewriteTarget?
        var urlRewrite: RedirectOrRewriteTarget?
        var requestMirror: Mirror?
        var cors: CORS?

        private enum CodingKeys: String, CodingKey {
            case type, requestHeaderModifier, responseHeaderModifier, requestRedirect, urlRewrite, requestMirror, cors
        }
    }

    struct HeaderModifier: Codable, Equatable {
        var set: [Header]?
        var add: [Header]?
        var remove: [String]?

        private enum CodingKeys: String, CodingKey { case set, add, remove }
    }

    struct Header: Codable, Equatable {
        var name: String
        var value: String

        private enum CodingKeys: String, CodingKey { case name, value }
    }

    /// The target of a redirect or rewrite.
    ///
    /// A rewrite uses only the host and path.
    struct RedirectOrRewriteTarget: Codable, Equatable {
        var scheme: String?
        var hostname: String?
        var port: Int?
        var path: PathModifier?
        var statusCode: Int?

        private enum CodingKeys: String, CodingKey { case scheme, hostname, port, path, statusCode }
    }

    struct PathModifier: Codable, Equatable {
        var replaceFullPath: String?
        var replacePrefixMatch: String?

        private enum CodingKeys: String, CodingKey { case replaceFullPath, replacePrefixMatch }
    }

    struct Mirror: Codable, Equatable {
        var backendRef: ObjectReference
        var percent: Int32?
        var fraction: Fraction?

        private enum CodingKeys: String, CodingKey { case backendRef, percent, fraction }
    }

    struct Fraction: Codable, Equatable {
        var numerator: Int32
        var denominator: Int32?

        private enum CodingKeys: String, CodingKey { case numerator, denominator }
    }

    struct CORS: Codable, Equatable {
        var allowOrigins: [String]?
        var allowMethods: [String]?
        var allowHeaders: [String]?
        var exposeHeaders: [String]?
        var allowCredentials: Bool?
        var maxAge: Int?

        private enum CodingKeys: String, CodingKey {
            case allowOrigins, allowMethods, allowHeaders, exposeHeaders, allowCredentials, maxAge
        }
    }
}

extension RouteSpec.Rule {
    /// The rule's filters, followed by those of its backends.
    var allFilters: [RouteSpec.Filter] { (filters ?? []) + (backendRefs ?? []).flatMap { $0.filters ?? [] } }

    /// All backend references, including mirrors.
    var allBackendReferences: [ObjectReference] {
        (backendRefs ?? []).map(\.reference) + allFilters.compactMap(\.requestMirror?.backendRef)
    }
}
