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
        /// `openid`, optionally combined with `jwt`.
        indirect case oidc(OIDC)
        /// `off` on a route whose listener authenticates.
        ///
        /// The listener's identity headers are stripped from requests.
        case open(hiding: [String])

        /// The headers that pass an authenticated client's identity to backends.
        package var identityHeaders: [String] {
            switch self {
            case .basicAuth(let passwords): passwords.userHeader.map { [$0] } ?? []
            case .forwardAuth(let service): service.copiedHeaders
            case .token(let tokens): tokens.claimHeaders.map(\.name)
            case .oidc(let signIn): (signIn.claimHeaders + (signIn.jwt?.claimHeaders ?? [])).map(\.name)
            case .open: []
            }
        }

        /// The query parameter that may carry a token, if any.
        package var tokenParameter: String? {
            switch self {
            case .token(let tokens): tokens.parameter
            case .oidc(let signIn): signIn.jwt?.parameter
            case .basicAuth, .forwardAuth, .open: nil
            }
        }
    }

    /// The `basic_auth` settings of a route or listener (RFC 7617).
    package struct BasicAuth: Sendable, Equatable {
        /// `users_file`: an `htpasswd` file; nil if the users are listed in ``users``.
        package var file: String?
        /// `users`: password hashes by user name.
        package var users: [String: String] = [:]
        /// The realm shown in the browser's password prompt.
        ///
        /// Default `Restricted`.
        package var realm = "Restricted"
        /// The header that passes the user name to the backend, if any.
        package var userHeader: String?
    }

    /// The `forward_auth` settings of a route or listener: an external service authorizes each request.
    package struct ForwardAuth: Sendable, Equatable {
        /// The index of the auth service's pool in ``Configuration/pools``.
        package var pool: Int
        /// The path that is requested from the service, with a query if there is one.
        ///
        /// Default `/`.
        package var path: String
        /// The `Host` header sent to the auth service; nil, the default, forwards the client's.
        package var host: String?
        /// Headers copied from the auth response to the backend request; clients cannot set them.
        package var copiedHeaders: [String]
        /// The redirect target when the auth service returns 401; nil forwards the 401 to the client.
        package var loginURL: String?
        /// Which clients get login redirects, including the auth service's own; all others get 401.
        ///
        /// Default `browsers`.
        package var loginFor = LoginAudience.browsers
        /// Whether the login page gets the original request's path or full URL to return to.
        ///
        /// Nil passes the path if the login page is on the same host, otherwise the URL.
        package var returnTarget: ReturnTarget?
        /// The request headers sent to the auth service, besides those that Apus adds; nil sends all.
        package var sentHeaders: [String]?

        /// `login_for`: which clients are redirected to the login page.
        package enum LoginAudience: String, Sendable, CaseIterable {
            /// Clients that request a web page.
            case browsers
            case all
            case none
        }

        /// `return_to`: whether the login page gets the original request's path or its full URL.
        package enum ReturnTarget: String, Sendable, CaseIterable { case path, url }
    }

    /// The `jwt` of a route or a listener: JSON Web Tokens (RFC 7519).
    package struct JWTAuth: Sendable, Equatable {
        /// Public keys as a JWK Set (RFC 7517).
        package var keys: JWKSLocation
        /// Accepted issuers of tokens; empty for any issuer whose key is among ``keys``.
        package var issuers: [String]
        /// Accepted audiences, one of which a token must be for; empty for any.
        package var audiences: [String]
        /// The allowed clock skew between the issuer and this node.
        ///
        /// Default 1 min, as in Envoy.
        package var leeway: Duration
        /// The cookie that carries the token; nil uses `Authorization: Bearer`.
        package var cookie: String?
        /// The query parameter that carries the token if the request has no other token.
        package var parameter: String?
        /// Maps backend request headers to the claims that supply their values.
        package var claimHeaders: [HeaderLine]
    }

    package enum JWKSLocation: Sendable, Equatable {
        /// A local JWKS file (`jwks_file`).
        case file(String)
        /// A URL to fetch the JWKS from (`jwks_url`).
        case url(String)
    }

    /// The `cors` of a route or a listener.
    package struct CORS: Sendable, Equatable {
        /// Allowed origins, where one `*` may match part of the host or a port; nil allows all.
        package var origins: [String]?
        /// Allowed methods; empty allows all.
        package var methods: [String] = []
        /// Allowed request headers; empty allows all.
        package var headers: [String] = []
        /// Response headers exposed to scripts, besides the CORS-safelisted ones.
        package var exposedHeaders: [String] = []
        /// Whether browsers send cookies and passwords along.
        package var allowsCredentials = false
        /// How long a browser may cache a preflight response; nil uses the browser's default.
        package var maxAge: Duration?
    }
}

extension Listener {
    /// Headers that are never stripped, although authentication may overwrite them: credentials, and headers that Apus
    /// reads itself.
    fileprivate static let unstrippedHeaders: Set<String> = [
        "authorization", "cookie", "forwarded", "x-real-ip", "x-forwarded-for", "x-forwarded-proto", "x-forwarded-host",
        "x-forwarded-port", "x-forwarded-prefix", "x-forwarded-client-cert", "x-request-id", "traceparent",
        "tracestate", "via", "cdn-loop", "max-forwards",
    ]

    /// Normalizes a header name, since many applications treat `_` and `.` as `-`.
    static func normalizedHeaderName(_ name: String) -> String {
        name.lowercased().replacing("_", with: "-").replacing(".", with: "-")
    }
}

extension [Route] {
    /// The identity headers of all these routes.
    package var identityHeaders: [String] { flatMap { $0.authentication?.identityHeaders ?? [] } }

    /// Headers stripped on every route of the listener, because at least one route uses them as identity headers.
    package var strippedHeaders: [String] {
        let others = flatMap { route in
            if case .open(let names)? = route.authentication { names } else { [String]() }
        }
        return Set((identityHeaders + others).map(Listener.normalizedHeaderName)).subtracting(
            Listener.unstrippedHeaders
        ).sorted()
    }
}
