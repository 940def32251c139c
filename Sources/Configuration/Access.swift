// Authentication of a route's clients, and what pages of other origins may do there (CORS).

extension Route {
    /// How clients authenticate: one of `basic_auth`, `forward_auth`, `jwt` and `openid`.
    package enum AuthenticationMethod: Sendable, Equatable {
        /// `basic_auth`.
        case password(Passwords)
        /// `forward_auth`.
        case service(ForwardAuth)
        /// `jwt`.
        case token(Tokens)
        /// `openid`, with the `jwt` that may stand beside it.
        indirect case openID(OpenID)
        /// `off` on a route whose listener tells backends who clients are by these header fields: clients cannot send them here.
        case open(hiding: [String])

        /// Header fields that tell backends who the client is, once it has proven that.
        package var identityHeaders: [String] {
            switch self {
            case .password(let passwords): passwords.userHeader.map { [$0] } ?? []
            case .service(let service): service.copiedHeaders
            case .token(let tokens): tokens.claimHeaders.map(\.name)
            case .openID(let signIn): (signIn.claimHeaders + (signIn.tokens?.claimHeaders ?? [])).map(\.name)
            case .open: []
            }
        }

        /// The parameter of the query that may have a token; nil for none.
        package var tokenParameter: String? {
            switch self {
            case .token(let tokens): tokens.parameter
            case .openID(let signIn): signIn.tokens?.parameter
            case .password, .service, .open: nil
            }
        }
    }

    /// The `basic_auth` of a route or a listener: names and passwords (RFC 7617).
    package struct Passwords: Sendable, Equatable {
        /// `users_file`: a file as `htpasswd` writes it; nil when the users are listed in ``users``.
        package var file: String?
        /// `users`: password hashes by user name.
        package var users: [String: String] = [:]
        /// What browsers show when they ask for a password.
        ///
        /// Default `Restricted`.
        package var realm = "Restricted"
        /// A header field that tells the backend the user's name; nil for none.
        package var userHeader: String?
    }

    /// The `forward_auth` of a route or a listener: a service is asked about each request.
    package struct ForwardAuth: Sendable, Equatable {
        /// Index of its pool in ``Configuration/pools``.
        package var pool: Int
        /// The path that is requested from the service, with a query if there is one.
        ///
        /// Default `/`.
        package var path: String
        /// The value of `Host` that the service gets; nil, the default, for the client's.
        package var host: String?
        /// Header fields of the service's answer that the backend gets; it gets fields with these names from nobody else.
        package var copiedHeaders: [String]
        /// Where clients can sign in when the service answers 401; nil passes that answer on to them.
        package var signIn: String?
        /// Who is led there, and to where the service itself leads; all others get 401.
        ///
        /// Default ``SignInFor/browsers``.
        package var signInFor = SignInFor.browsers
        /// What the sign-in is told of the page to which people come back; nil for the path on its own host, and the URL on others.
        package var returnsTo: WayBack?
        /// Names of the request's header fields that the service gets, besides those that the node writes; nil for all.
        package var sentHeaders: [String]?

        /// `sign_in_for`.
        package enum SignInFor: String, Sendable, CaseIterable {
            /// Who asks for a page.
            case browsers
            case all
            case none
        }

        /// `return_to`.
        package enum WayBack: String, Sendable, CaseIterable { case path, url }
    }

    /// The `jwt` of a route or a listener: JSON Web Tokens (RFC 7519).
    package struct Tokens: Sendable, Equatable {
        /// Public keys as a JWK Set (RFC 7517).
        package var keys: KeyPlace
        /// Accepted issuers of tokens; empty for any issuer whose key is among ``keys``.
        package var issuers: [String]
        /// Accepted audiences, one of which a token must be for; empty for any.
        package var audiences: [String]
        /// How far the clocks of the issuer and of this node may differ.
        ///
        /// Default 1 min, as Envoy.
        package var leeway: Duration
        /// The cookie that has the token; nil when it is in `Authorization: Bearer`.
        package var cookie: String?
        /// A parameter of the query that may have the token where a request has none otherwise; nil for none.
        package var parameter: String?
        /// Header fields for the backend, each with the claim whose value it gets.
        package var claimHeaders: [HeaderLine]
    }

    package enum KeyPlace: Sendable, Equatable {
        /// `jwks_file`.
        case file(String)
        /// `jwks_url`.
        case url(String)
    }

    /// The `cors` of a route or a listener.
    package struct CrossOrigin: Sendable, Equatable {
        /// Origins in which one `*` may stand for a part of the host or for a port; nil for all.
        package var origins: [String]?
        /// Methods that pages of these origins may use; empty for all.
        package var methods: [String] = []
        /// Header fields that these pages may send; empty for all.
        package var headers: [String] = []
        /// Header fields of answers that these pages may read, besides those that all pages may read.
        package var exposedHeaders: [String] = []
        /// Whether browsers send cookies and passwords along.
        package var allowsCredentials = false
        /// How long a browser may remember the answer to a preflight request; nil for the browser's own default.
        package var maxAge: Duration?
    }
}

extension Listener {
    /// Header fields that count as clients send them though a proof may replace them: those by which clients prove who they are, and
    /// those that the node reads itself.
    fileprivate static let sentFields: Set<String> = [
        "authorization", "cookie", "forwarded", "x-real-ip", "x-forwarded-for", "x-forwarded-proto", "x-forwarded-host",
        "x-forwarded-port", "x-forwarded-prefix", "x-forwarded-client-cert", "x-request-id", "traceparent",
        "tracestate", "via", "cdn-loop", "max-forwards",
    ]

    /// A field's name as applications compare it, many of which take an underscore or a dot for a hyphen.
    static func folded(_ name: String) -> String {
        name.lowercased().replacing("_", with: "-").replacing(".", with: "-")
    }
}

extension [Route] {
    /// All header fields by which these routes tell backends who the client is.
    package var identityHeaders: [String] { flatMap { $0.authentication?.identityHeaders ?? [] } }

    /// Header fields that clients cannot send on any route of their listener, since one of these tells by them who the client is.
    package var hiddenHeaders: [String] {
        let others = flatMap { route in
            if case .open(let names)? = route.authentication { names } else { [String]() }
        }
        return Set((identityHeaders + others).map(Listener.folded)).subtracting(Listener.sentFields).sorted()
    }
}
