/// The authentication, CORS and request ID settings of a listener, or of a route that overrides them.
struct AccessSettings: Sendable, Equatable {
    /// The keys that select an authentication method.
    private static let authentication = ["basic_auth", "forward_auth", "openid", "jwt"]
    static let names = authentication + ["cors", "request_id"]

    private(set) var authentication: Route.AuthenticationMethod?
    private(set) var crossOrigin: Route.CORS?
    private var namesRequests = false

    init() {}

    var isOpenID: Bool { if case .openID = authentication { true } else { false } }

    /// Reads a section; what it does not set is taken from `outer`.
    init(_ section: Section, pools: PoolNames, within outer: AccessSettings = AccessSettings()) {
        self = outer
        let given = Self.authentication.filter { section.field($0) != nil }
        if given.count > 1, given != ["openid", "jwt"] {
            section.field.fail("\(given.joined(separator: " and ")) exclude each other; keep one")
        }
        if outer.authentication != nil { for key in given { section.field(key)?.refuseInPart() } }
        if let key = given.first, let field = section.field(key) {
            let hidden = outer.authentication?.identityHeaders ?? []
            let open = hidden.isEmpty ? nil : Route.AuthenticationMethod.open(hiding: hidden)
            authentication = field.isOff ? open : Self.read(field, key, pools: pools, within: outer.authentication)
        }
        // `jwt: off` must not also disable the inherited OIDC login.
        if given == ["jwt"], section.field("jwt")?.isOff == true, case .openID(var signIn) = outer.authentication {
            signIn.tokens = nil
            authentication = .openID(signIn)
        }
        if given == ["openid", "jwt"], let field = section.field("jwt") {
            let tokens = field.isOff ? nil : Route.JWTAuth.read(field)
            if case .openID(var signIn) = authentication {
                signIn.tokens = tokens
                authentication = .openID(signIn)
            } else if let tokens {
                authentication = .token(tokens)
            }
        }
        if let field = section.field("cors") { crossOrigin = field.isOff ? nil : Route.CORS.read(field) }
        namesRequests = section.read("request_id", default: namesRequests) { $0.boolean() }
    }

    private static func read(_ field: ConfigurationValue, _ key: String, pools: PoolNames, within outer: Route.AuthenticationMethod?)
        -> Route.AuthenticationMethod?
    {
        let signIn: Route.OIDC? = if case .openID(let signIn) = outer { signIn } else { nil }
        return switch key {
        case "openid": Route.OIDC.read(field, within: signIn).map(Route.AuthenticationMethod.openID)
        case "basic_auth": Route.BasicAuth.read(field).map(Route.AuthenticationMethod.password)
        case "forward_auth": Route.ForwardAuth.read(field, pools: pools).map(Route.AuthenticationMethod.service)
        default: Route.JWTAuth.read(field).map(Route.AuthenticationMethod.token)
        }
    }

    /// Reports keys that have no effect on a route.
    func check(_ section: Section, of route: Route) {
        if case .redirect = route.target {
            for key in Self.authentication where section.field(key)?.isOff == false {
                section.field(key)?.fail("has no effect with redirect, which reveals nothing secret; remove it")
            }
        }
        let methods = route.match.methods
        if let field = section.field("cors"), !field.isOff, !methods.isEmpty, !methods.contains("OPTIONS") {
            field.warn("CORS preflights use OPTIONS, which this route does not match; add it to match.methods")
        }
    }

    func applied(to route: Route) -> Route {
        var route = route
        route.crossOrigin = crossOrigin
        if case .redirect = route.target {} else { route.authentication = authentication }
        if namesRequests {
            route.requestHeaders.nameRequest()
            route.responseHeaders.nameRequest()
        }
        return route
    }
}

extension Route.HeaderChanges {
    private static let requestID = "x-request-id"

    /// Sets `X-Request-ID`, unless the route changes that header itself.
    fileprivate mutating func nameRequest() {
        let names = (set + add).map { $0.name.lowercased() } + remove
        if !names.contains(Self.requestID) {
            set.append(Route.HeaderLine(name: Self.requestID, value: "${request_id}"))
        }
    }
}

extension Listener {
    /// Warns if passwords or tokens arrive without TLS.
    func checkSecrecy(_ section: Section) {
        let needsSecrecy = routes.contains { route in
            switch route.authentication {
            case .password, .token, .openID: true
            case .service, .open, nil: false
            }
        }
        // A trusted proxy in front may have terminated TLS, which the configuration does not reveal.
        guard needsSecrecy, tls == nil, trustedProxies.isEmpty, acceptProxy.isEmpty, address?.isOfThisHost != true
        else {
            return
        }
        let place =
            ["basic_auth", "openid", "jwt", "routes"].lazy.compactMap { section.field($0) }.first ?? section.field
        place.warn(
            "passwords and tokens arrive without TLS and can be intercepted; add tls to the listener, or list "
                + "the proxy that terminates TLS in trusted_proxies"
        )
    }
}
