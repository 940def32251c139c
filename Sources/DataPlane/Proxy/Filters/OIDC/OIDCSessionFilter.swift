import Routing

/// Admits a route's requests by their OIDC session cookie, or else by their bearer token.
final class OIDCSessionFilter: HTTPFilter {
    let authenticator: OIDCAuthenticator
    private let bearerTokenFilter: CredentialFilter?
    private let authVerdictConverter: AuthVerdictHandler

    init(_ authenticator: OIDCAuthenticator, verdictHandler: AuthVerdictHandler) {
        self.authenticator = authenticator
        self.bearerTokenFilter = authenticator.jwtAuthenticator.map {
            CredentialFilter($0, verdictHandler: verdictHandler)
        }
        self.authVerdictConverter = verdictHandler
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        let lookup = self.authenticator.authenticateByCookie(
            request,
            cookies: context.state(OIDCRequestState.self).cookies,
            hasBearerToken: self.bearerTokenFilter?.credential(in: request, context) != nil
        )
        switch lookup {
        case .known(let verdict)?: return self.authVerdictConverter.filterResult(of: verdict, request, context)
        case .pending(let findVerdict)?:
            return .suspend { suspended in
                Task { self.authVerdictConverter.resume(suspended, with: await findVerdict()) }
            }
        case nil:
            return self.bearerTokenFilter?.onRequest(request, context) ?? .reject(RequestRejection(.internalError))
        }
    }
}
