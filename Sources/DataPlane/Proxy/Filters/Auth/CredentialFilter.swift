import Auth
import ClientLimits
import HTTPWire
import NIOCore
import Routing

/// Implements `basic_auth` and `jwt`: admits requests with a valid password or token.
///
/// A request whose credential is neither cached nor quick to verify is suspended while another thread verifies it.
final class CredentialFilter: HTTPFilter {
    let authenticator: any Authenticator
    private let authVerdictConverter: AuthVerdictHandler

    init(_ authenticator: any Authenticator, verdictHandler: AuthVerdictHandler) {
        self.authenticator = authenticator
        self.authVerdictConverter = verdictHandler
    }

    func credential(in request: RequestView, _ context: FilterContext) -> PresentedCredential? {
        self.authenticator.credential(in: request, queryToken: context.activeState(ExtractedQueryAuthToken.self)?.value)
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard let credential = self.credential(in: request, context) else {
            let challenge = self.authenticator.wwwAuthenticateValue(hadCredential: false)
            return self.authVerdictConverter.filterResult(
                of: .rejected(cause: Authentication.noCredentialsCause, challenge: challenge),
                request,
                context
            )
        }
        let (cache, address, now) = (self.authenticator.authCache, request.client.address, context.worker.now)
        switch cache.cachedResult(of: credential, now: now) ?? cache.verifyIfQuick(credential, now: now) {
        case .unavailable?, nil: break
        case let cached:
            return self.filterResult(of: self.verdict(on: credential, cached), on: credential, request, context)
        }
        return .suspend { suspended in
            cache.verify(credential, of: address, headBytes: suspended.bufferedBytes, now: now) { result in
                let verdict = self.verdict(on: credential, result)
                suspended.eventLoop.execute {
                    suspended.resume { self.filterResult(of: verdict, on: credential, $0, $1) }
                }
            }
        }
    }

    private func filterResult(
        of verdict: Authentication.Verdict,
        on credential: PresentedCredential,
        _ request: RequestView,
        _ context: FilterContext
    ) -> FilterResult {
        if case .rejected(let cause, _) = verdict {
            // Expiry is checked after the signature, so an expired or not yet valid JWT is genuine and not a failed
            // login.
            let isAuthentic = cause == JWTError.expired.message || cause == JWTError.notYetValid.message
            context.setRejectionCause(
                isAuthentic ? .blameless : .failedLogin(credential: credential.cacheKey.hashValue)
            )
        }
        return self.authVerdictConverter.filterResult(of: verdict, request, context)
    }

    private func verdict(on credential: PresentedCredential, _ result: PresentedCredential.VerificationResult?)
        -> Authentication.Verdict
    {
        switch result {
        case .valid(let client)?: .admitted(client ?? credential.client)
        case .invalid(let cause)?:
            .rejected(cause: cause, challenge: self.authenticator.wwwAuthenticateValue(hadCredential: true))
        case .unavailable(let cause)?: .unavailable(cause)
        case nil: .unavailable("too many pending credential checks")
        }
    }
}
