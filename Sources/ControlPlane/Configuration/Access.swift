// Client authentication and CORS settings of a route.

extension Route {
    /// How clients authenticate: one of `basic_auth`, `forward_auth`, `jwt` and `openid`.
    package enum AuthenticationMethod: Sendable, Equatable {
        /// HTTP Basic authentication (`basic_auth`).
        case basicAuth(BasicAuth)
        /// Authorization by an external service (`forward_auth`).
        case forwardAuth(ForwardAuth)
        /// JWT validation (`jwt`).
        case token(JWTAuth)
        /// OpenID Connect login (`openid`), optionally combined with JWT validation (`jwt`).
        indirect case oidc(OIDC)
        /// The route turns off the authentication that it would inherit from its listener.
        ///
        /// `hiding` lists the listener's identity headers, which are stripped from requests so that clients cannot
        /// forge them.
        case open(hiding: [String])

        /// The headers that pass an authenticated client's identity to backends.
        package var identityHeaders: [String] {
            switch self {
            case .basicAuth(let passwords): passwords.userHeader.map { [$0] } ?? []
            case .forwardAuth(let service): service.copiedResponseHeaders
            case .token(let tokens): tokens.claimHeaders.map(\.name)
            case .oidc(let signIn): (signIn.claimHeaders + (signIn.jwt?.claimHeaders ?? [])).map(\.name)
            case .open: []
            }
        }

        /// The query parameter that may carry a token, if any.
        package var tokenParameter: String? {
            switch self {
            case .token(let tokens): tokens.tokenQueryParameter
            case .oidc(let signIn): signIn.jwt?.tokenQueryParameter
            case .basicAuth, .forwardAuth, .open: nil
            }
        }
    }

    /// The `basic_auth` settings of a route or listener (RFC 7617).
    package struct BasicAuth: Sendable, Equatable {
        /// `users_file`: an `htpasswd` file; nil if the users are listed in ``passwordHashesByUser``.
        package var usersFile: String?
        /// `users`: password hashes by user name.
        package var passwordHashesByUser: [String: String]
        /// The realm shown in the browser's password prompt.
        ///
        /// Default `Restricted`.
        package var realm = "Restricted"
        /// The header that passes the user name to the backend, if any.
        package var userHeader: String?

        package init(usersFile: String? = nil, passwordHashesByUser: [String: String] = [:], userHeader: String? = nil)
        {
            self.usersFile = usersFile
            self.passwordHashesByUser = passwordHashesByUser
            self.userHeader = userHeader
        }
    }

    /// The `forward_auth` settings of a route or listener: an external service authorizes each request.
    package struct ForwardAuth: Sendable, Equatable {
        /// The index of the auth service's pool in ``Configuration/pools``.
        package var poolIndex: Int
        /// The path, with an optional query, that is requested from the auth service.
        ///
        /// Default `/`.
        package var path: String
        /// The `Host` header sent to the auth service; nil, the default, forwards the client's.
        package var host: String?
        /// Headers copied from the auth response to the backend request; clients cannot set them.
        package var copiedResponseHeaders: [String]
        /// The redirect target when the auth service returns 401; nil forwards the 401 to the client.
        package var loginURL: String?
        /// Which clients get login redirects, including the auth service's own; all others get 401.
        ///
        /// Default `browsers`.
        package var loginRedirectAudience = LoginAudience.browsers
        /// Whether the login page gets the original request's path or full URL to return to.
        ///
        /// Nil passes the path if the login page is on the same host, otherwise the URL.
        package var returnTarget: ReturnTarget?
        /// The request headers sent to the auth service, besides those that Apus adds; nil sends all.
        package var sentRequestHeaders: [String]?
        /// The path and header changes applied to the request that the auth service sees.
        ///
        /// They come only from Traefik middlewares that precede `forwardauth`.
        package var precedingChanges: RequestChangesBeforeForwardAuth?

        package init(poolIndex: Int, path: String, copiedResponseHeaders: [String], loginURL: String? = nil) {
            self.poolIndex = poolIndex
            self.path = path
            self.copiedResponseHeaders = copiedResponseHeaders
            self.loginURL = loginURL
        }

        /// `login_for`: which clients are redirected to the login page.
        package enum LoginAudience: String, Sendable, CaseIterable {
            /// Only clients that request an HTML page are redirected to the login page.
            case browsers
            case all
            case none
        }

        /// `return_to`: whether the login page gets the original request's path or its full URL.
        package enum ReturnTarget: String, Sendable, CaseIterable { case path, url }
    }

    /// The `jwt` settings of a route or listener: JSON Web Token validation (RFC 7519).
    package struct JWTAuth: Sendable, Equatable {
        /// The file or URL of the JWK Set (RFC 7517) with the public keys that verify tokens.
        package var jwksLocation: JWKSLocation
        /// The accepted `iss` claims; empty accepts any issuer whose key is in the JWK Set.
        package var issuers: [String]
        /// The accepted `aud` claims, of which a token needs one; empty accepts only tokens without an audience.
        package var audiences: [String]
        /// `any_audience`: whether `aud` is ignored.
        package var acceptsAnyAudience: Bool
        /// The allowed clock skew between the issuer and this node.
        ///
        /// Default 1 min, as in Envoy.
        package var leeway: Duration
        /// The cookie that carries the token; nil uses `Authorization: Bearer`.
        package var tokenCookie: String?
        /// The query parameter that carries the token if the request has no other token.
        package var tokenQueryParameter: String?
        /// Maps backend request headers to the claims that supply their values.
        package var claimHeaders: [HeaderLine]
        /// The `allow` rules that the route inherits from its listener, for the tokens of that issuer only.
        package var inheritedPolicy: OIDC.Policy?

        package init(
            jwksLocation: JWKSLocation,
            issuers: [String],
            audiences: [String],
            acceptsAnyAudience: Bool = false,
            leeway: Duration,
            tokenCookie: String? = nil,
            tokenQueryParameter: String? = nil,
            claimHeaders: [HeaderLine]
        ) {
            self.jwksLocation = jwksLocation
            self.issuers = issuers
            self.audiences = audiences
            self.acceptsAnyAudience = acceptsAnyAudience
            self.leeway = leeway
            self.tokenCookie = tokenCookie
            self.tokenQueryParameter = tokenQueryParameter
            self.claimHeaders = claimHeaders
        }
    }

    package enum JWKSLocation: Sendable, Equatable {
        /// A local JWKS file (`jwks_file`).
        case file(String)
        /// A URL to fetch the JWKS from (`jwks_url`).
        case url(String)
    }

    /// The `cors` settings of a route or listener.
    package struct CORS: Sendable, Equatable {
        /// Allowed origins, where one `*` may match part of the host or a port; nil allows all.
        package var allowedOrigins: [String]?
        /// The HTTP methods that cross-origin requests may use; empty allows all.
        package var allowedMethods: [String]
        /// The request headers that cross-origin requests may use; empty allows all.
        package var allowedHeaders: [String]
        /// Response headers exposed to scripts, besides the CORS-safelisted ones.
        package var exposedHeaders: [String]
        /// Whether cross-origin requests may include credentials (`Access-Control-Allow-Credentials`).
        package var allowsCredentials: Bool
        /// How long a browser may cache a preflight response; nil uses the browser's default.
        package var maxAge: Duration?

        package init(
            allowedOrigins: [String]? = nil,
            allowedMethods: [String] = [],
            allowedHeaders: [String] = [],
            exposedHeaders: [String] = [],
            allowsCredentials: Bool = false,
            maxAge: Duration? = nil
        ) {
            self.allowedOrigins = allowedOrigins
            self.allowedMethods = allowedMethods
            self.allowedHeaders = allowedHeaders
            self.exposedHeaders = exposedHeaders
            self.allowsCredentials = allowsCredentials
            self.maxAge = maxAge
        }
    }
}

extension Listener {
    /// Request headers that are not stripped from client requests even if a route uses them to pass the user's identity.
    ///
    /// They carry credentials or are read by Apus itself. Authentication may still overwrite them.
    fileprivate static let neverStrippedHeaders: Set<String> = [
        "authorization", "cookie", "forwarded", "x-real-ip", "x-forwarded-for", "x-forwarded-proto", "x-forwarded-host",
        "x-forwarded-port", "x-forwarded-prefix", "x-forwarded-client-cert", "x-request-id", "traceparent",
        "tracestate", "via", "cdn-loop", "max-forwards",
    ]

    /// Normalizes a header name, since many applications treat `_` and `.` as `-`.
    package static func normalizedHeaderName(_ name: String) -> String {
        name.lowercased().replacing("_", with: "-").replacing(".", with: "-")
    }
}

extension [Route] {
    /// The headers in which any of these routes passes an authenticated client's identity to backends.
    package var identityHeaders: [String] { flatMap { $0.authentication?.identityHeaders ?? [] } }

    /// The headers in which any route passes the user's identity; all routes strip them so that clients cannot forge them.
    package var strippedIdentityHeaders: [String] {
        let others = flatMap { route in
            if case .open(let names)? = route.authentication { names } else { [String]() }
        }
        return Set((identityHeaders + others).map(Listener.normalizedHeaderName)).subtracting(
            Listener.neverStrippedHeaders
        ).sorted()
    }
}
