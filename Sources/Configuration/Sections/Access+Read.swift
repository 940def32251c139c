/// The keys for authentication and for requests of other origins: a listener's, which hold for all its routes, or a route's,
/// which take precedence.
struct AccessKeys: Sendable, Equatable {
    /// Keys one of which says how clients prove who they are.
    private static let authentication = ["basic_auth", "forward_auth", "openid", "jwt"]
    static let names = authentication + ["cors", "request_id"]

    private(set) var authentication: Route.AuthenticationMethod?
    private(set) var crossOrigin: Route.CrossOrigin?
    private var namesRequests = false

    init() {}

    var isOpenID: Bool { if case .openID = authentication { true } else { false } }

    /// Reads a section; what it does not set is taken from `outer`.
    init(_ section: Section, pools: PoolNames, within outer: AccessKeys = AccessKeys()) {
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
        // Who turns off tokens beside a sign-in does not mean to let everybody in.
        if given == ["jwt"], section.field("jwt")?.isOff == true, case .openID(var signIn) = outer.authentication {
            signIn.tokens = nil
            authentication = .openID(signIn)
        }
        if given == ["openid", "jwt"], let field = section.field("jwt") {
            let tokens = field.isOff ? nil : Route.Tokens.read(field)
            if case .openID(var signIn) = authentication {
                signIn.tokens = tokens
                authentication = .openID(signIn)
            } else if let tokens {
                authentication = .token(tokens)
            }
        }
        if let field = section.field("cors") { crossOrigin = field.isOff ? nil : Route.CrossOrigin.read(field) }
        namesRequests = section.read("request_id", default: namesRequests) { $0.boolean() }
    }

    private static func read(_ field: Field, _ key: String, pools: PoolNames, within outer: Route.AuthenticationMethod?)
        -> Route.AuthenticationMethod?
    {
        let signIn: Route.OpenID? = if case .openID(let signIn) = outer { signIn } else { nil }
        return switch key {
        case "openid": Route.OpenID.read(field, within: signIn).map(Route.AuthenticationMethod.openID)
        case "basic_auth": Route.Passwords.read(field).map(Route.AuthenticationMethod.password)
        case "forward_auth": Route.ForwardAuth.read(field, pools: pools).map(Route.AuthenticationMethod.service)
        default: Route.Tokens.read(field).map(Route.AuthenticationMethod.token)
        }
    }

    /// Reports keys that have no effect on a route.
    func check(_ section: Section, of route: Route) {
        if case .redirect = route.target {
            for key in Self.authentication where section.field(key)?.isOff == false {
                section.field(key)?.fail("has no effect with redirect, which tells nothing secret; remove it")
            }
        }
        let methods = route.match.methods
        if let field = section.field("cors"), !field.isOff, !methods.isEmpty, !methods.contains("OPTIONS") {
            field.warn("browsers ask by OPTIONS first, which this route does not match; add it to match.methods")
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

    /// Sets the header field with the request's ID, unless the route changes that field itself.
    fileprivate mutating func nameRequest() {
        let names = (set + add).map { $0.name.lowercased() } + remove
        if !names.contains(Self.requestID) {
            set.append(Route.HeaderLine(name: Self.requestID, value: "${request_id}"))
        }
    }
}

extension Listener {
    /// Warns where passwords and tokens can be read on their way.
    func checkSecrecy(_ section: Section) {
        let needsSecrecy = routes.contains { route in
            switch route.authentication {
            case .password, .token, .openID: true
            case .service, .open, nil: false
            }
        }
        // A proxy or load balancer in front that the listener trusts may have ended the client's TLS; nothing here tells whether
        // it has.
        guard needsSecrecy, tls == nil, trustedProxies.isEmpty, acceptProxy.isEmpty, address?.isOfThisHost != true
        else {
            return
        }
        let place =
            ["basic_auth", "openid", "jwt", "routes"].lazy.compactMap { section.field($0) }.first ?? section.field
        place.warn(
            "passwords and tokens come here without TLS, for everybody on their way to read; add tls to the listener, or name "
                + "the proxy before it that has it in trusted_proxies"
        )
    }
}
