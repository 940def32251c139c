import Access
import ApusConfiguration
import Certificates
import HTTPWire
import Routing

/// A route's compiled authentication and CORS rules.
final class RouteAccess: Sendable {
    enum Gate: Sendable {
        case proof(any ProofGate)
        case service(AuthService)
        case signIn(SignInGate)

        /// The password or token authenticator, if this method has one.
        var proofs: (any ProofGate)? {
            switch self {
            case .proof(let gate): gate
            case .signIn(let gate): gate.tokens
            case .service: nil
            }
        }
    }

    /// Nil if the route needs no authentication.
    let gate: Gate?
    /// The names of the identity headers sent to backends.
    let identityNames: FieldNames
    /// The unescaped name of the query parameter that may carry a token, if any.
    let tokenParameter: [UInt8]?
    /// The CORS rules; nil where backends handle CORS themselves.
    let origins: CrossOriginRules?

    /// Compiles a route's rules, or returns nil if it has none.
    ///
    /// Throws if a password or key file is invalid.
    init?(_ route: Route, findings: ProofCache, signIns: inout SignInGates?) throws {
        guard route.authentication != nil || route.crossOrigin != nil else { return nil }
        self.tokenParameter = route.authentication?.tokenParameter.map { Array($0.utf8) }
        self.identityNames = FieldNames(route.authentication?.identityHeaders ?? [])
        self.gate = try route.authentication.flatMap { authentication in
            switch authentication {
            case .password(let passwords): .proof(try PasswordGate(passwords, findings: findings))
            case .token(let tokens): .proof(try TokenGate(tokens, findings: findings))
            case .service(let service): .service(try AuthService(service))
            case .openID(let rules):
                if let gate = try signIns?.gate(rules, findings: findings) {
                    .signIn(gate)
                } else {
                    throw TLSFault("openid", "has no cookie encryption keys")
                }
            case .open: nil
            }
        }
        self.origins = route.crossOrigin.map { CrossOriginRules($0) }
    }
}

extension CrossOriginRules {
    init(_ cors: Route.CrossOrigin) {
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
    func access(by route: RouteActions) -> RouteAccess? {
        let place = route.place
        return self.settings.access.isEmpty || self.settings.access[place.group].isEmpty
            ? nil : self.settings.access[place.group][place.index]
    }
}
