import Routing

/// A namespace for the result types that all authentication methods share.
enum Authentication {
    /// The rejection cause for a request without credentials, such as a browser's first request.
    static let noCredentialsCause = "no credentials"

    /// The outcome of authentication.
    enum Verdict: Sendable {
        /// The client is authenticated, and the response sets these cookies.
        case admitted(AuthenticatedClient, cookies: [RawHeader] = [])
        /// The request is rejected, with an optional `WWW-Authenticate` challenge.
        case rejected(cause: String, challenge: String?)
        /// The request is not forwarded and gets this response, such as the auth service's denial or a login redirect.
        case customResponse(RouteGeneratedResponse, cause: String)
        /// The user is authenticated but not authorized, and gets this response.
        case forbidden(RouteGeneratedResponse, user: String, cause: String)
        /// Authentication could not be completed for the given reason.
        case unavailable(String)
    }

    /// The result of the synchronous part of authentication.
    enum LookupResult {
        case known(Verdict)
        /// The result needs an asynchronous query to the OIDC provider or other cluster members, which the closure
        /// performs.
        case pending(@Sendable () async -> Verdict)
    }
}
