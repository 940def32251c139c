package import ApusConfiguration
import Base
import Cryptography

/// The reason an OIDC login failed.
///
/// It contains no secrets and is safe to log.
package enum OIDCError: Error, Sendable, Equatable {
    /// The provider denied the login, or its token is invalid.
    case rejected(String)
    /// The provider is unreachable or sent a malformed response.
    case unavailable(String)

    package var message: String {
        switch self {
        case .rejected(let text), .unavailable(let text): text
        }
    }

    /// Returns `text` if it looks like an RFC 6749 error code.
    ///
    /// Anything else is untrusted and is replaced.
    package static func sanitizedErrorCode(_ text: String) -> String {
        text.utf8.count <= 40 && text.utf8.allSatisfy { (97...122).contains($0) || $0 == 95 } ? text : "an error"
    }
}

/// A provider's discovery document (OpenID Connect Discovery 1.0), and builders for requests to it.
package struct OIDCProviderMetadata: Sendable, Equatable {
    package typealias NameValuePairs = [(name: String, value: String)]

    /// How the client sends its credentials: `client_secret_basic` or `client_secret_post`.
    package enum ClientAuthMethod: Sendable { case basic, post }

    /// The maximum size in bytes of the ID token in a logout URL, since servers commonly limit a request line to 8 KiB.
    private static let maxIDTokenHintSize = 7_500

    private let clientSettings: Route.OIDC.Client
    private let authorizationEndpoint: String
    package let tokenEndpoint: String
    package let jwksURI: String
    package let userInfoEndpoint: String?
    package let revocationEndpoint: String?
    private let endSessionEndpoint: String?
    /// Whether authorization responses include `iss` (RFC 9207).
    private let sendsIssuerParameter: Bool
    /// The client authentication methods to try, in order of preference.
    package let clientAuthMethods: [ClientAuthMethod]

    package static func discoveryURL(forIssuer issuer: String) -> String {
        (issuer.hasSuffix("/") ? String(issuer.dropLast()) : issuer) + "/.well-known/openid-configuration"
    }

    package init(document: [UInt8], for client: Route.OIDC.Client) throws(OIDCError) {
        guard let metadata = JSONValue.decodeObject(document: document), let issuer = metadata["issuer"]?.string else {
            throw .unavailable("the discovery document is not a JSON object with an issuer")
        }
        guard !issuer.contains("{tenantid}") else {
            throw .unavailable("issuer mismatch: multi-tenant issuers are unsupported; put the tenant ID in 'issuer'")
        }
        guard issuer.utf8.elementsEqual(client.issuer.utf8) else {
            throw .unavailable(
                "issuer mismatch: set 'issuer' to the provider's \(TextSanitizer.sanitize(issuer, maxBytes: 200))"
            )
        }
        func url(_ name: String) -> String? {
            // Accept plain HTTP endpoints only if the configured issuer URL also uses plain HTTP.
            let schemes = client.issuer.hasPrefix("http://") ? ["https://", "http://"] : ["https://"]
            guard let text = metadata[name]?.string, schemes.contains(where: text.hasPrefix),
                text.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "#") })
            else { return nil }
            return text
        }
        guard let authorizationEndpoint = url("authorization_endpoint"), let tokenEndpoint = url("token_endpoint"),
            let jwksURI = url("jwks_uri")
        else {
            throw .unavailable("the discovery document lacks an HTTPS authorization, token or JWKS endpoint")
        }
        if let methods = metadata["code_challenge_methods_supported"]?.asStringList, !methods.contains("S256") {
            throw .unavailable("the provider does not support PKCE with S256")
        }
        (self.clientSettings, self.authorizationEndpoint, self.tokenEndpoint, self.jwksURI) = (
            client, authorizationEndpoint, tokenEndpoint, jwksURI
        )
        (userInfoEndpoint, revocationEndpoint, endSessionEndpoint) = (
            url("userinfo_endpoint"), url("revocation_endpoint"), url("end_session_endpoint")
        )
        sendsIssuerParameter = metadata["authorization_response_iss_parameter_supported"] == .bool(true)
        let supportsPost =
            metadata["token_endpoint_auth_methods_supported"]?.asStringList.contains("client_secret_post") == true
        // Providers disagree on how to escape the client secret in Basic auth, so prefer sending it in the POST body.
        clientAuthMethods = client.secret == nil ? [.post] : supportsPost ? [.post, .basic] : [.basic]
    }

    // MARK: Front channel

    /// The authorization URL to which the user is redirected.
    package func loginURL(_ attempt: OIDCLoginAttempt, state: String, callbackURL: String) -> String {
        let challenge = Base64.encodedString(of: SHA256.hash(Array(attempt.codeVerifier.utf8)), as: .url)
        // Google issues refresh tokens only with `access_type`. Other providers ignore unknown parameters (RFC 6749
        // section 3.1).
        let additional: NameValuePairs = clientSettings.loginParameters.merging(["access_type": "offline"]) {
            configured,
            _ in
            configured
        }
        .sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
        return Self.url(
            authorizationEndpoint,
            appendingQuery: [
                ("response_type", "code"), ("client_id", clientSettings.id), ("redirect_uri", callbackURL),
                ("scope", clientSettings.scopes.joined(separator: " ")), ("state", state), ("nonce", attempt.nonce),
                ("code_challenge", challenge), ("code_challenge_method", "S256"),
            ] + additional
        )
    }

    /// Validates the optional `iss` parameter of an authorization response.
    package func isValidIssuerParameter(_ issuer: String?) -> Bool {
        issuer.map { $0 == clientSettings.issuer } ?? !sendsIssuerParameter
    }

    /// The provider's logout URL; nil if it has no end session endpoint.
    package func logoutURL(idToken: String, returnURL: String?) -> String? {
        let pairs = [
            ("client_id", clientSettings.id),
            ("id_token_hint", idToken.utf8.count <= Self.maxIDTokenHintSize ? idToken : ""),
            ("post_logout_redirect_uri", returnURL ?? ""),
            // Amazon Cognito uses `logout_uri` instead of `post_logout_redirect_uri`.
            ("logout_uri", returnURL ?? ""),
        ]
        return endSessionEndpoint.map { Self.url($0, appendingQuery: pairs.filter { !$0.1.isEmpty }) }
    }

    // MARK: Back channel

    /// The headers and body of a POST with client authentication.
    package func authenticatedRequest(formParameters pairs: NameValuePairs, method: ClientAuthMethod) -> (
        fields: NameValuePairs, body: [UInt8]
    ) {
        var (headers, pairs): (NameValuePairs, NameValuePairs) = (
            [("Content-Type", "application/x-www-form-urlencoded"), ("Accept", "application/json")], pairs
        )
        if let secret = clientSettings.secret, method == .basic {
            let login = "\(Self.percentEncoded(clientSettings.id)):\(Self.percentEncoded(secret))"
            headers.append(("Authorization", "Basic \(Base64.encodedString(of: Array(login.utf8)))"))
        } else {
            pairs += [("client_id", clientSettings.id)] + (clientSettings.secret.map { [("client_secret", $0)] } ?? [])
        }
        return (headers, Array(Self.formEncoded(pairs).utf8))
    }

    private static func url(_ endpoint: String, appendingQuery pairs: NameValuePairs) -> String {
        endpoint + (endpoint.contains("?") ? "&" : "?") + formEncoded(pairs)
    }

    private static func formEncoded(_ pairs: NameValuePairs) -> String {
        pairs.map { "\(percentEncoded($0.name))=\(percentEncoded($0.value))" }.joined(separator: "&")
    }

    private static func percentEncoded(_ text: String) -> String { PercentEncoding.encodeURLComponent(text.utf8) }
}
