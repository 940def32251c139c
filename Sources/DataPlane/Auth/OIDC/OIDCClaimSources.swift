/// The claims received during one login or refresh, in order of precedence.
///
/// A source is nil if it was absent, unavailable or not meant for this client.
package struct OIDCClaimSources: Sendable {
    package var idToken: JWTClaims?
    package var userInfo: JWTClaims?
    package var accessToken: JWTClaims?
    /// Whether the UserInfo endpoint failed temporarily, so that its previous claims still apply.
    package var isUserInfoUnavailable = false

    package init() {}
}
