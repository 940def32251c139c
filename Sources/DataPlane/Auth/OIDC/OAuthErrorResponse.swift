import Base

/// An error from a provider's token or revocation endpoint (RFC 6749 section 5.2).
package struct OAuthErrorResponse {
    private let status: Int
    /// The `error` field of the provider's JSON response; nil if the provider omits it.
    private let code: String?

    /// Parses a provider's error response; nil if the response indicates success.
    package init?(status: Int, body: [UInt8]) {
        self.status = status
        code = JSONValue.decodeObject(document: body)?["error"]?.string.map(OIDCError.sanitizedErrorCode)
        if status == 200, code == nil { return nil }
    }

    /// Whether the provider rejected Apus's OAuth client credentials, as opposed to rejecting the user.
    package var isInvalidClient: Bool { code == "invalid_client" }

    /// Whether another client authentication method might succeed.
    package var mayNeedOtherClientAuthMethod: Bool {
        status == 400
            ? isInvalidClient || code == "unauthorized_client" : [401, 403].contains(status) && code != "invalid_grant"
    }

    /// Classifies the error as a rejection of the grant or a failure of the provider.
    func oidcError(isTokenRefresh: Bool) -> OIDCError {
        let message = "the provider returned status \(status)" + (code.map { ": \($0)" } ?? "")
        guard status < 500, ![408, 425, 429].contains(status), !isInvalidClient,
            !["server_error", "temporarily_unavailable", "slow_down"].contains(code)
        else { return .unavailable(message) }
        // At login, only these codes mean that the user was rejected; others suggest a misconfigured OIDC client. For a
        // token refresh, providers use many codes, so any code counts. A 404 or redirect without a code is no
        // rejection: it comes from a proxy in front of the provider.
        let userErrors = [
            "invalid_grant", "invalid_request", "access_denied", "token_inactive", "interaction_required",
        ]
        let isRejection =
            isTokenRefresh ? code != nil || [400, 401, 403].contains(status) : userErrors.contains(code ?? "")
        return isRejection ? .rejected(message) : .unavailable(message)
    }
}
