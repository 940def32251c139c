import Access
import ApusConfiguration
import Certificates
import HTTPWire
import Routing

/// A route's compiled authentication and CORS rules.
final class RouteAccessPolicy: Sendable {
    enum AuthMethod: Sendable {
        case proof(any Authenticator)
        case service(ForwardAuthService)
        case signIn(OIDCAuthenticator)

        /// The password or token authenticator, if this method has one.
        var proofs: (any Authenticator)? {
            switch self {
            case .proof(let gate): gate
            case .signIn(let gate): gate.tokens
            case .service: nil
            }
        }
    }

    /// Nil if the route needs no authentication.
    let gate: AuthMethod?
    /// The names of the identity headers sent to backends.
    let identityNames: HeaderNameSet
    /// The unescaped name of the query parameter that may carry a token, if any.
    let tokenParameter: [UInt8]?
    /// The CORS rules; nil where backends handle CORS themselves.
    let origins: CORSRules?

    /// Compiles a route's rules, or returns nil if it has none.
    ///
    /// Throws if a password or key file is invalid.
    init?(_ route: Route, findings: AuthResultCache, signIns: inout OIDCAuthenticatorSet?) throws {
        guard route.authentication != nil || route.crossOrigin != nil else { return nil }
        self.tokenParameter = route.authentication?.tokenParameter.map { Array($0.utf8) }
        self.identityNames = HeaderNameSet(route.authentication?.identityHeaders ?? [])
        self.gate = try route.authentication.flatMap { authentication in
            switch authentication {
            case .password(let passwords): .proof(try BasicAuthenticator(passwords, findings: findings))
            case .token(let tokens): .proof(try JWTAuthenticator(tokens, findings: findings))
            case .service(let service): .service(try ForwardAuthService(service))
            case .openID(let rules):
                if let gate = try signIns?.gate(rules, findings: findings) {
                    .signIn(gate)
                } else {
                    throw TLSFileError("openid", "has no cookie encryption keys")
                }
            case .open: nil
            }
        }
        self.origins = route.crossOrigin.map { CORSRules($0) }
    }
}

extension CORSRules {
    init(_ cors: Route.CORS) {
        self.init(
            origins: cors.origins?.map { OriginPattern($0) },
            methods: cors.methods,
            headers: cors.headers,
            exposed: cors.exposedHeaders,
            allowsCredentials: cors.allowsCredentials,
            maxAge: cors.maxAge.map { Int($0.components.seconds) }
        )
    }
}

extension LoopListener {
    /// The access rules of one of the listener's routes; nil when it has none.
    func access(by route: RouteActions) -> RouteAccessPolicy? {
        let place = route.place
        return self.settings.access.isEmpty || self.settings.access[place.group].isEmpty
            ? nil : self.settings.access[place.group][place.index]
    }
}
