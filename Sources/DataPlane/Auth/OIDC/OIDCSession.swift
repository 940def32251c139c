package import ApusConfiguration
package import Base
import Cryptography

/// The tokens issued for an authorization code or refresh token.
package struct OIDCTokenResponse: Sendable, Equatable {
    package let idToken: String?
    package let accessToken: String?
    let refreshToken: String?
    /// The `expires_in` value in seconds, if present.
    let expiresInSeconds: Double?

    /// Parses a token endpoint response.
    package init(status: Int, body: [UInt8], isTokenRefresh: Bool) throws(OIDCError) {
        if let failure = OAuthErrorResponse(status: status, body: body) {
            throw failure.oidcError(isTokenRefresh: isTokenRefresh)
        }
        guard let response = JSONValue.decodeObject(document: body), response["error"] ?? .null == .null else {
            throw .unavailable("the provider returned an invalid token response")
        }
        func token(_ name: String) -> String? {
            response[name]?.string.flatMap {
                !$0.isEmpty && $0.utf8.allSatisfy { (0x20..<0x7F).contains($0) } ? $0 : nil
            }
        }
        // A token of an unknown type must not be used (RFC 6749 section 7.1).
        let isBearer = (token("token_type") ?? "bearer").lowercased() == "bearer"
        (idToken, accessToken, refreshToken) = (
            token("id_token"), isBearer ? token("access_token") : nil, token("refresh_token")
        )
        expiresInSeconds = response["expires_in"].flatMap { $0.number ?? $0.string.flatMap(Double.init) }.flatMap {
            $0 > 0 ? $0 : nil
        }
    }

    /// Validates the ID token (OpenID Connect Core 1.0, section 3.1.3.7).
    ///
    /// - Parameters:
    ///   - keys: The provider's signing keys.
    ///   - client: The expected audience.
    ///   - session: The session being started or refreshed.
    ///   - now: The Unix time in seconds.
    /// - Returns: The token's claims.
    /// - Throws: The reason the token is rejected.
    package func verifiedIDTokenClaims(keys: JWKSet, client: Route.OIDC.Client, for session: OIDCSession, now: Int)
        throws(OIDCError)
        -> JWTClaims
    {
        guard let idToken else { throw .rejected("the OIDC provider sent no ID token") }
        let claims: JWTClaims
        do throws(JWTError) {
            let rules = JWTValidationRules(issuers: [client.issuer], audiences: [client.id], leewaySeconds: 60)
            claims = try VerifiedJWT(Array(idToken.utf8), keys: keys, rules: rules, now: now).claims
        } catch {
            // An unknown signing key may be temporary: a provider can sign with a new key before all its servers
            // publish it.
            throw error == .unknownKey ? .unavailable(error.message) : .rejected(error.message)
        }
        guard claims["exp"]?.number != nil, claims["sub"]?.string?.isEmpty == false, let issued = claims["iat"]?.number
        else {
            throw .rejected("the ID token lacks a sub, exp or iat claim")
        }
        guard issued <= Double(now + 60) else { throw .rejected(JWTError.notYetValid.message) }
        guard claims["azp"].map({ $0.string == client.id }) ?? (claims["aud"]?.asStringList.count == 1) else {
            throw .rejected("the token was issued to another client")
        }
        // A refreshed ID token may omit the nonce (OpenID Connect Core 1.0, section 12.2).
        let nonce = claims["nonce"]?.string ?? ""
        guard nonce == session.nonce || nonce.isEmpty && session.revision > 0 else {
            throw .rejected("the ID token's nonce does not match this login")
        }
        return claims
    }

    /// Returns the access token's claims if it is a JWT that the provider issued to this client.
    ///
    /// By default, Keycloak lists roles only there.
    package func accessTokenClaims(keys: JWKSet, client: Route.OIDC.Client, now: Int) -> JWTClaims? {
        let rules = JWTValidationRules(issuers: [client.issuer], leewaySeconds: 60)
        guard let accessToken,
            let claims = try? VerifiedJWT(Array(accessToken.utf8), keys: keys, rules: rules, now: now).claims
        else { return nil }
        let recipient = ["azp", "client_id", "aud"].compactMap { claims[$0] }.first
        guard recipient?.asStringList.contains(client.id) == true else { return nil }
        // Drop claims that describe the OAuth grant rather than the user, since they would only enlarge the session
        // cookie.
        return claims.removingClaims(named: ["client_id", "scope", "scp", "allowed-origins"])
    }
}

/// A logged-in user's session.
///
/// Times are Unix milliseconds.
package struct OIDCSession: BinaryPackable, Sendable {
    /// The maximum size of the session cookie's value, in bytes.
    ///
    /// Browsers allow 4,096 bytes including the name.
    package static let maxCookieValueBytes = 3_800
    /// The maximum size in bytes of an OIDC session stored in the cluster.
    private static let maxStoredSessionBytes = 256 << 10
    /// The claims that describe the token rather than the user.
    private static let tokenMetadataClaimNames = [
        "aud", "azp", "exp", "iat", "nbf", "nonce", "at_hash", "c_hash", "jti", "typ",
    ]

    package private(set) var id: (high: UInt64, low: UInt64) = (0, 0)
    /// A counter that is incremented each time the session's tokens are refreshed.
    package private(set) var revision: UInt32 = 0
    package private(set) var expiresAt: UInt64 = 0
    /// The token refresh deadlines in Unix milliseconds: a request after `due` starts a refresh, and one after `late`
    /// also waits for it.
    package private(set) var tokenRefreshDeadlines: (due: UInt64, late: UInt64) = (.max, .max)
    /// The claims as JSON; empty in a cookie that only references a session stored in the cluster.
    package private(set) var claimsJSON: [UInt8] = []
    package private(set) var refreshToken = ""
    package private(set) var idToken = ""
    /// The claim names in the last UserInfo response and access token, so that a token refresh can detect removed claims.
    ///
    /// Both lists are empty if the session was read from a cookie or stored without them.
    private var claimNamesBySource: (userInfo: [String], accessToken: [String]) = ([], [])

    package init() {}

    /// Creates the session for a login attempt, before any tokens have been received.
    package init(_ attempt: OIDCLoginAttempt, expiresAt: UInt64) {
        (id, self.expiresAt) = (attempt.sessionID, expiresAt)
    }

    /// The `nonce` of the login that created the session.
    package var nonce: String { Base64.encodedString(of: SHA256.hash(Array("\(id.high) \(id.low)".utf8)), as: .url) }

    /// Updates the session with new tokens and claims.
    package mutating func apply(_ tokens: OIDCTokenResponse, claims sources: OIDCClaimSources, now: UInt64)
        throws(OIDCError)
    {
        let expiry = sources.idToken?["exp"]?.number.map { $0 - Double(now / 1_000) }
        try updateClaims(from: sources)
        (revision, refreshToken) = (revision + 1, tokens.refreshToken ?? refreshToken)
        if sources.idToken != nil { idToken = tokens.idToken ?? idToken }
        guard claimsJSON.count + idToken.utf8.count <= Self.maxStoredSessionBytes else {
            throw .rejected("claims and ID token exceed \(Self.maxStoredSessionBytes >> 10) KiB")
        }
        let seconds = [tokens.expiresInSeconds, expiry].compactMap(\.self).min() ?? 300
        let lifetime = UInt64(min(max(seconds, 2), 86_400) * 1_000)
        if !refreshToken.isEmpty { tokenRefreshDeadlines = (now + lifetime * 3 / 4, now + lifetime) }
    }

    /// Updates the session's claims from a new ID token or UserInfo response, keeping those whose source was not
    /// refreshed.
    private mutating func updateClaims(from sources: OIDCClaimSources) throws(OIDCError) {
        var retained = JWTClaims(json: claimsJSON) ?? JWTClaims([:])
        let subject = retained["sub"] ?? sources.idToken?["sub"]
        if let new = sources.idToken {
            guard new["sub"] == subject else { throw .rejected("the token's subject does not match the session") }
            let names = Set(claimNamesBySource.userInfo)
            retained.valuesByName = retained.valuesByName.filter {
                sources.isUserInfoUnavailable && (names.isEmpty || names.contains($0.key))
            }
        }
        var current = sources.idToken ?? JWTClaims([:])
        if let new = sources.userInfo {
            guard new["sub"] == subject else {
                throw .rejected("the UserInfo response and the ID token have different subjects")
            }
            (current, retained) = (
                current.addingMissingClaims(new), retained.removingClaims(named: claimNamesBySource.userInfo)
            )
            claimNamesBySource.userInfo = Array(new.valuesByName.keys)
        }
        if let new = sources.accessToken?.removingClaims(named: Self.tokenMetadataClaimNames), new["sub"] == subject {
            (current, retained) = (
                current.addingMissingClaims(new), retained.removingClaims(named: claimNamesBySource.accessToken)
            )
            claimNamesBySource.accessToken = Array(new.valuesByName.keys)
        }
        claimsJSON = current.addingMissingClaims(retained).removingClaims(named: Self.tokenMetadataClaimNames).json
    }

    /// The two forms in which the session can be stored in a cookie, largest first.
    ///
    /// The first omits the ID token, which only logout needs. The second is just a reference to the session stored in
    /// the cluster.
    package var cookieVariantsLargestFirst: [Self] {
        var shorter = self
        (shorter.idToken, shorter.claimNamesBySource) = ("", ([], []))
        var reference = shorter
        (reference.refreshToken, reference.claimsJSON) = ("", [])
        return [shorter, reference]
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&id.high)
        packer.packInteger(&id.low)
        packer.packInteger(&revision)
        packer.packInteger(&expiresAt)
        packer.packInteger(&tokenRefreshDeadlines.due)
        packer.packInteger(&tokenRefreshDeadlines.late)
        packer.packBytes(&claimsJSON)
        packer.packString(&refreshToken)
        packer.packString(&idToken)
        packer.packStrings(&claimNamesBySource.userInfo)
        packer.packStrings(&claimNamesBySource.accessToken)
    }
}
