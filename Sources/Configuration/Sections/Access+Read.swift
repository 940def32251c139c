/// The authentication, CORS and request ID settings of a listener, or of a route that overrides them.
struct AccessSettings: Sendable, Equatable {
    /// The keys that select an authentication method.
    private static let authentication = ["basic_auth", "forward_auth", "openid", "jwt"]
    static let configurationKeys = authentication + ["cors", "request_id"]

    private(set) var authentication: Route.AuthenticationMethod?
    private(set) var cors: Route.CORS?
    private var addsRequestID = false

    init() {}

    var isOIDC: Bool { if case .oidc = authentication { true } else { false } }

    /// Parses the access settings of a listener or route, inheriting unset values from `outer`.
    init(_ section: Section, pools: PoolNameResolver, within outer: AccessSettings = AccessSettings()) {
        self = outer
        let given = Self.authentication.filter { section.field($0) != nil }
        if given.count > 1, given != ["openid", "jwt"] {
            section.field.fail("\(given.joined(separator: " and ")) exclude each other; keep one")
        }
        if outer.authentication != nil { for key in given { section.field(key)?.rejectInFragment() } }
        if let key = given.first, let field = section.field(key) {
            let hidden = outer.authentication?.identityHeaders ?? []
            let open = hidden.isEmpty ? nil : Route.AuthenticationMethod.open(hiding: hidden)
            authentication = field.isOff ? open : Self.read(field, key, pools: pools, within: outer.authentication)
        }
        // `jwt: off` must not also disable the inherited OIDC login.
        if given == ["jwt"], section.field("jwt")?.isOff == true, case .oidc(var oidc) = outer.authentication {
            oidc.jwt = nil
            authentication = .oidc(oidc)
        }
        if given == ["openid", "jwt"], let field = section.field("jwt") {
            let tokens = field.isOff ? nil : Route.JWTAuth.read(field)
            if case .oidc(var oidc) = authentication {
                oidc.jwt = tokens
                authentication = .oidc(oidc)
            } else if let tokens {
                authentication = .token(tokens)
            }
        }
        if let field = section.field("cors") { cors = field.isOff ? nil : Route.CORS.read(field) }
        addsRequestID = section.read("request_id", default: addsRequestID) { $0.boolean() }
    }

    private static func read(
        _ field: ConfigurationValue,
        _ key: String,
        pools: PoolNameResolver,
        within outer: Route.AuthenticationMethod?
    )
        -> Route.AuthenticationMethod?
    {
        let oidc: Route.OIDC? = if case .oidc(let oidc) = outer { oidc } else { nil }
        return switch key {
        case "openid": Route.OIDC.read(field, within: oidc).map(Route.AuthenticationMethod.oidc)
        case "basic_auth": Route.BasicAuth.read(field).map(Route.AuthenticationMethod.basicAuth)
        case "forward_auth": Route.ForwardAuth.read(field, pools: pools).map(Route.AuthenticationMethod.forwardAuth)
        default: Route.JWTAuth.read(field).map(Route.AuthenticationMethod.token)
        }
    }

    /// Reports keys that have no effect on a route.
    func reportIneffectiveKeys(_ section: Section, of route: Route) {
        if case .redirect = route.target {
            for key in Self.authentication where section.field(key)?.isOff == false {
                section.field(key)?.fail("has no effect, since redirects are not authenticated; remove it")
            }
        }
        let methods = route.match.methods
        if let field = section.field("cors"), !field.isOff, !methods.isEmpty, !methods.contains("OPTIONS") {
            field.warn("CORS preflights use OPTIONS, which this route does not match; add it to match.methods")
        }
    }

    func applied(to route: Route) -> Route {
        var route = route
        route.cors = cors
        if case .redirect = route.target {} else { route.authentication = authentication }
        if addsRequestID {
            route.requestHeaders.addRequestID()
            route.responseHeaders.addRequestID()
        }
        return route
    }
}

extension Route.HeaderChanges {
    private static let requestIDHeaderName = "x-request-id"

    /// Sets `X-Request-ID`, unless the route changes that header itself.
    fileprivate mutating func addRequestID() {
        let names = (set + add).map { $0.name.lowercased() } + remove
        if !names.contains(Self.requestIDHeaderName) {
            set.append(Route.HeaderLine(name: Self.requestIDHeaderName, value: "${request_id}"))
        }
    }
}

extension Listener {
    /// Warns if passwords or tokens arrive without TLS.
    func warnOfPlaintextCredentials(_ section: Section) {
        let receivesCredentials = routes.contains { route in
            switch route.authentication {
            case .basicAuth, .token, .oidc: true
            case .forwardAuth, .open, nil: false
            }
        }
        // A trusted proxy in front may have terminated TLS, which the configuration does not reveal.
        guard receivesCredentials, tls == nil, trustedProxies.isEmpty, acceptProxy.isEmpty, address?.isLocalOnly != true
        else {
            return
        }
        let place =
            ["basic_auth", "openid", "jwt", "routes"].lazy.compactMap { section.field($0) }.first ?? section.field
        place.warn(
            "passwords and tokens arrive without TLS and can be intercepted; add 'tls' to the listener, or list "
                + "the proxy that terminates TLS in trusted_proxies"
        )
    }
}
