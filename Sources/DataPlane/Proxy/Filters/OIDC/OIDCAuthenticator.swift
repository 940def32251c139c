import ApusConfiguration
import Auth
import Balancing
import Base
import HTTPWire
import NIOCore
import Routing
import SharedTables
import Synchronization

/// Implements `openid` on a route: accepts session cookies and bearer tokens, and redirects browsers to log in.
final class OIDCAuthenticator: Sendable {
    /// How long a request waits for expired tokens to be refreshed before it proceeds anyway.
    private static let tokenRefreshWaitTimeout = Duration.seconds(3)
    private static let redirectPolicy = LoginRedirectPolicy(.browsers)

    let settings: Route.OIDC
    let loginFlow: OIDCLoginFlow
    /// The bearer token authenticator, or nil if `jwt` is not configured.
    let jwtAuthenticator: JWTAuthenticator?
    private let sessionManager: OIDCSessionManager
    private let cookieName: String
    private let sessionCache: OIDCCookieCache
    /// Also separates this route's entries in the cache from those of routes with other rules or keys.
    private let cacheHashSeed = UInt64.random(in: .min ... .max)

    init(_ rules: Route.OIDC, registry: OIDCSessionRegistry, authCache: AuthResultCache) throws {
        let sessionManager: OIDCSessionManager = registry.sessionManager(of: rules.client)
        self.sessionCache = registry.cookieCache
        (self.settings, self.sessionManager, self.loginFlow) = (rules, sessionManager, OIDCLoginFlow(sessionManager))
        self.cookieName = sessionManager.encryptor.clientFingerprint
        self.jwtAuthenticator = try rules.jwt.map { try JWTAuthenticator($0, authCache: authCache, beside: rules) }
    }

    /// Authenticates a request by its session cookie, or returns nil if its bearer token should decide.
    func authenticateByCookie(_ request: RequestView, cookies: OIDCCookies, hasBearerToken: @autoclosure () -> Bool)
        -> Authentication
        .LookupResult?
    {
        let (now, changes) = (WallClock.unixMilliseconds, self.sessionManager.sessionTable.writeCount)
        let presented = cookies.withValue(of: self.cookieName) {
            self.cachedSession(sealedValue: $0, host: request.requestedHost)
        }
        if let presented, presented.tableChangeCountAtValidation.load(ordering: .acquiring) == changes,
            now < presented.validUntil.load(ordering: .relaxed), let client = presented.client
        {
            return .known(.admitted(client))
        }
        guard let presented, let cached = self.latestRevision(of: presented, now: now) else {
            if hasBearerToken() { return nil }
            guard Self.redirectPolicy.shouldRedirect(request) else { return .known(Self.unauthenticatedVerdict) }
            let visit = OIDCLoginFlow.RequestInfo(request, cookies: cookies)
            return .pending { await self.loginFlow.beginLogin(visit) }
        }
        if cached === presented, presented.accessDeniedReason == nil {
            let backoff =
                self.sessionManager.sessionTable[OIDCSessionManager.EntryKind.backoff.sharedTableKey(presented.id)]?
                .validUntil ?? 0
            presented.validUntil.store(
                min(presented.expiry, max(presented.refreshTimes.due, backoff)),
                ordering: .relaxed
            )
            presented.tableChangeCountAtValidation.store(changes, ordering: .releasing)
        }
        guard now >= cached.refreshTimes.due,
            !self.sessionManager.isRefreshDoneOrInBackoff(sessionID: cached.id, revision: cached.revision)
        else {
            return .known(
                self.authorize(
                    cached,
                    cookieSession: presented,
                    isBrowser: Self.redirectPolicy.shouldRedirect(request)
                )
            )
        }
        self.sessionManager.requestRefresh(
            cached.sealedValue,
            id: cached.id,
            revision: cached.revision,
            forHost: cached.host
        )
        let isBrowser = Self.redirectPolicy.shouldRedirect(request)
        guard now >= cached.refreshTimes.late,
            self.sessionManager.sessionTable[OIDCSessionManager.EntryKind.backoff.sharedTableKey(cached.id)] == nil
        else {
            return .known(self.authorize(cached, cookieSession: presented, isBrowser: isBrowser))
        }
        let visit = OIDCLoginFlow.RequestInfo(request, cookies: cookies)
        return .pending {
            await self.sessionManager.waitForRefresh(
                sessionID: cached.id,
                revision: cached.revision,
                timeout: Self.tokenRefreshWaitTimeout
            )
            if let next = self.latestRevision(of: presented, now: WallClock.unixMilliseconds) {
                return self.authorize(next, cookieSession: presented, isBrowser: isBrowser)
            }
            return isBrowser ? await self.loginFlow.beginLogin(visit) : Self.unauthenticatedVerdict
        }
    }

    private static let unauthenticatedVerdict = Authentication.Verdict.rejected(
        cause: Authentication.noCredentialsCause,
        challenge: "Bearer"
    )

    /// Checks the user against the route's `allow` rules, and renews the session cookie if it is outdated.
    ///
    /// `cookieSession` is the OIDC session from the client's cookie, and `latestSession` is its latest revision.
    private func authorize(
        _ latestSession: CachedOIDCSession,
        cookieSession: CachedOIDCSession,
        isBrowser: @autoclosure () -> Bool
    )
        -> Authentication.Verdict
    {
        guard latestSession.accessDeniedReason == nil, let client = latestSession.client else {
            let user = latestSession.client?.userName ?? ""
            let response = isBrowser() ? self.loginFlow.forbiddenPage(user) : .error(403)
            return .forbidden(
                response,
                user: user,
                cause: latestSession.accessDeniedReason ?? "access denied: the session has no claims"
            )
        }
        guard latestSession.revision > cookieSession.revision,
            let session = self.sessionManager.decryptSession(latestSession.sealedValue, forHost: latestSession.host)
        else {
            return .admitted(client)
        }
        let cookie = self.loginFlow.sessionCookieHeader(for: session, host: latestSession.host)
        return .admitted(client, cookies: [cookie])
    }

    /// Returns the latest revision of a session, or nil if it has ended or is no longer stored.
    private func latestRevision(of cookieSession: CachedOIDCSession, now: UInt64) -> CachedOIDCSession? {
        guard now < cookieSession.expiry else { return nil }
        guard
            let entry = self.sessionManager.sessionTable[
                OIDCSessionManager.EntryKind.session.sharedTableKey(cookieSession.id)
            ],
            entry.inlineValue > cookieSession.revision || cookieSession.client == nil
        else { return cookieSession.client == nil ? nil : cookieSession }
        guard entry.inlineValue != OIDCSessionManager.endedSessionRevision else { return nil }
        var host = cookieSession.host
        return host.withUTF8 { host in
            entry.content.withUnsafeBytes { self.cachedSession(sealedValue: $0, host: UnsafeRawBufferPointer(host)) }
        }
    }

    private func cachedSession(sealedValue: UnsafeRawBufferPointer, host requestedHost: UnsafeRawBufferPointer)
        -> CachedOIDCSession?
    {
        // The comparison below need not be constant-time: an encrypted cookie starts with random bytes, and only a
        // client that already knows them gets a cache hit.
        let hash = XXH64.hash(UnsafeRawBufferPointer(rebasing: sealedValue.prefix(32)), seed: self.cacheHashSeed)
        let key: OIDCCookieKey = OIDCCookieKey(authenticator: self.cacheHashSeed, hash: hash)
        if let known = self.sessionCache[key]?.value, known.sealedValue.isEqual(to: sealedValue) {
            var host = known.host
            if host.withUTF8({ ASCII.equals(requestedHost, lowercase: UnsafeRawBufferPointer($0)) }) { return known }
        }
        let (sealed, host) = (Array(sealedValue), OIDCLoginFlow.normalizedHost(requestedHost))
        guard let session = self.sessionManager.decryptSession(sealed, forHost: host) else { return nil }
        let cached = CachedOIDCSession(session, sealedValue: sealed, host: host, rules: self.settings)
        let now: UInt64 = NIODeadline.now().uptimeNanoseconds
        self.sessionCache.insert(cached, for: key, unixMilliseconds: WallClock.unixMilliseconds, now: now)
        return cached
    }
}
