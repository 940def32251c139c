import ApusConfiguration
import Base

extension AccessSettings {
    /// The keys that select an authentication method.
    static let authenticationKeys = ["basic_auth", "forward_auth", "openid", "jwt"]

    /// Parses the access settings of a listener or route, inheriting unset values from `inherited`.
    init(
        _ section: ConfigurationSection,
        pools: PoolNameResolver,
        inheriting inherited: AccessSettings = AccessSettings()
    ) {
        self = inherited
        let presentKeys = Self.authenticationKeys.filter { section.field($0) != nil }
        if presentKeys.count > 1, presentKeys != ["openid", "jwt"] {
            section.field.reportError("\(presentKeys.joined(separator: " and ")) are mutually exclusive; keep one")
        }
        if inherited.authentication != nil {
            for key in presentKeys { section.field(key)?.rejectIfFromDynamicSource() }
        }
        if let key = presentKeys.first, let field = section.field(key) {
            let hidden = inherited.authentication?.identityHeaders ?? []
            let open = hidden.isEmpty ? nil : Route.AuthenticationMethod.open(hiding: hidden)
            authentication =
                field.isOff
                ? open : Self.readAuthentication(field, key: key, pools: pools, inheriting: inherited.authentication)
        }
        // `jwt: off` must not also disable the inherited OIDC login.
        if presentKeys == ["jwt"], section.field("jwt")?.isOff == true, case .oidc(var oidc) = inherited.authentication
        {
            oidc.jwt = nil
            authentication = .oidc(oidc)
        }
        if presentKeys == ["openid", "jwt"], let field = section.field("jwt") {
            let tokens = field.isOff ? nil : Route.JWTAuth.read(field)
            if case .oidc(var oidc) = authentication {
                oidc.jwt = tokens
                authentication = .oidc(oidc)
            } else if let tokens {
                authentication = .token(tokens)
            }
        }
        if case .oidc(let oidc) = inherited.authentication, !oidc.allowRules.isEmpty {
            restrictTokens(section, by: oidc.policy)
        }
        if let field = section.field("cors") { cors = field.isOff ? nil : Route.CORS.read(field) }
        addsRequestID = section.boolean("request_id") ?? addsRequestID
    }

    /// Applies the listener's `allow` to the route's own `jwt`, unless the route's `openid` decides who is admitted.
    private mutating func restrictTokens(_ section: ConfigurationSection, by policy: Route.OIDC.Policy) {
        guard let field = section.field("jwt"), !field.isOff else { return }
        let openid: ConfigurationValue? = section.field("openid")
        switch authentication {
        case .token(var tokens) where openid == nil:
            guard tokens.mayHaveIssuer(of: policy) else {
                return field.reportWarning(
                    "allows every valid JWT, because the listener's 'allow' is for another issuer; "
                        + "add 'openid: {}' to apply it, or 'openid: off' to confirm"
                )
            }
            tokens.inheritedPolicy = policy
            authentication = .token(tokens)
        case .oidc(var oidc) where openid?.entry("issuer") != nil && openid?.entry("allow") == nil:
            let isSameIssuer: Bool = policy.covers(issuer: oidc.client.issuer)
            let inherited: Route.OIDC.Policy = isSameIssuer ? oidc.policy : policy
            oidc.jwt?.inheritedPolicy = inherited
            authentication = .oidc(oidc)
        default: break
        }
    }

    private static func readAuthentication(
        _ field: ConfigurationValue,
        key: String,
        pools: PoolNameResolver,
        inheriting inherited: Route.AuthenticationMethod?
    )
        -> Route.AuthenticationMethod?
    {
        let oidc: Route.OIDC? = if case .oidc(let oidc) = inherited { oidc } else { nil }
        return switch key {
        case "openid": Route.OIDC.read(field, inheriting: oidc).map(Route.AuthenticationMethod.oidc)
        case "basic_auth": Route.BasicAuth.read(field).map(Route.AuthenticationMethod.basicAuth)
        case "forward_auth": Route.ForwardAuth.read(field, pools: pools).map(Route.AuthenticationMethod.forwardAuth)
        default: Route.JWTAuth.read(field).map(Route.AuthenticationMethod.token)
        }
    }

    /// Reports authentication and CORS settings that cannot work on this route, such as `basic_auth` on a redirect.
    func reportIneffectiveKeys(_ section: ConfigurationSection, of route: Route) {
        if route.onlyRedirects {
            for key in Self.authenticationKeys where section.field(key)?.isOff == false {
                section.field(key)?.reportError("has no effect, since redirects are not authenticated; remove it")
            }
        }
        let methods = route.match.methods
        if let field = section.field("cors"), !field.isOff, !methods.isEmpty, !methods.contains("OPTIONS") {
            field.reportWarning("CORS preflights use OPTIONS, which this route does not match; add it to match.methods")
        }
    }

    func applied(to route: Route) -> Route {
        var route = route
        route.cors = cors
        if !route.onlyRedirects { route.authentication = authentication }
        if addsRequestID {
            route.requestHeaders.addRequestID()
            route.responseHeaders.addRequestID()
        }
        return route
    }
}

extension Route.JWTAuth {
    fileprivate func mayHaveIssuer(of policy: Route.OIDC.Policy) -> Bool {
        issuers.isEmpty || issuers.contains(where: policy.covers)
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
    func warnOfPlaintextCredentials(_ section: ConfigurationSection) {
        let receivesCredentials = routes.contains { route in
            switch route.authentication {
            case .basicAuth, .token, .oidc: true
            case .forwardAuth, .open, nil: false
            }
        }
        // Do not warn about plaintext credentials behind a trusted proxy, which may have terminated TLS.
        guard receivesCredentials, tls == nil, downstreamProxies.isEmpty,
            address?.isLocalOnly != true
        else {
            return
        }
        let warningTarget =
            ["basic_auth", "openid", "jwt", "routes"].lazy.compactMap { section.field($0) }.first ?? section.field
        warningTarget.reportWarning(
            "passwords and tokens arrive without TLS and can be intercepted; add 'tls' to the listener, or list "
                + "the proxy that terminates TLS in trusted_proxies"
        )
    }
}
