import ApusConfiguration
import Auth
import Synchronization

/// A decrypted OIDC session, evaluated for one route.
final class CachedOIDCSession: Sendable {
    let sealedValue: [UInt8]
    let host: String
    let id: (high: UInt64, low: UInt64)
    let revision: UInt32
    let expiry: UInt64
    let refreshTimes: (due: UInt64, late: UInt64)
    /// The user's identity, or nil if the cookie holds only a reference to a session in the shared table.
    let client: AuthenticatedClient?
    /// Why the route's `allow` rules reject the user, or nil if access is allowed.
    let accessDeniedReason: String?
    /// The time until which the cookie is accepted without checking the session table.
    let validUntil = Atomic<UInt64>(0)
    /// The OIDC session table's modification count when the cookie was last validated.
    ///
    /// A later modification may be a logout, so it forces revalidation even before ``validUntil``.
    let tableChangeCountAtValidation = Atomic<UInt64>(0)

    init(_ session: OIDCSession, sealedValue: [UInt8], host: String, rules: Route.OIDC) {
        (self.sealedValue, self.host, self.id, self.revision) = (sealedValue, host, session.id, session.revision)
        (self.expiry, self.refreshTimes) = (session.expiresAt, session.tokenRefreshDeadlines)
        let claims = JWTClaims(json: session.claimsJSON)
        self.client = claims.map { AuthenticatedClient($0.backendHeaders(for: rules), fallback: $0.displayName) }
        self.accessDeniedReason = claims.flatMap { OIDCAllowRuleEvaluator($0, policy: rules.policy).denialMessage }
    }

    /// The approximate memory that the session takes.
    var byteCount: Int {
        256 + self.sealedValue.count + self.host.utf8.count + (self.client?.byteCount ?? 0)
            + (self.accessDeniedReason?.utf8.count ?? 0)
    }
}

/// Identifies a cookie as one ``OIDCAuthenticator`` has evaluated it.
struct OIDCCookieKey: Hashable {
    let authenticator: UInt64
    let hash: UInt64
}

typealias OIDCCookieCache = CredentialCache<OIDCCookieKey, CachedOIDCSession>

extension OIDCCookieCache {
    /// Keeps a session until it expires, but at most for five minutes, since its user or its route may be gone.
    func insert(_ session: CachedOIDCSession, for key: OIDCCookieKey, unixMilliseconds: UInt64, now: UInt64) {
        let milliseconds: UInt64 = min(300_000, session.expiry - min(session.expiry, unixMilliseconds))
        let entry: Entry = Entry(value: session, bytes: session.byteCount, expiry: now + milliseconds * 1_000_000)
        self.insert(entry, for: key, rank: .token)
    }
}
