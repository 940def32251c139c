import ApusConfiguration
import Auth
import Base
import Cryptography
import NIOConcurrencyHelpers
import SharedTables

/// Creates, refreshes and ends the sessions of one OIDC client across the cluster.
///
/// The cookie holds everything that requests need, if it fits. The shared table holds the full session as of its last
/// refresh, or a tombstone. Only one member refreshes a session, since refresh tokens may be single-use.
final class OIDCSessionManager: Sendable {
    /// The kinds of entries in the shared OIDC session table.
    enum EntryKind: UInt8 {
        /// An entry that holds the encrypted OIDC session.
        ///
        /// Its `inlineValue` is the session's revision, or ``OIDCSessionManager/endedSessionRevision`` once the session
        /// has ended.
        case session
        /// The OpenID provider was unavailable, so no token refresh is attempted before the entry's end time.
        case backoff
        /// An entry that marks an OIDC login attempt as having already created its session.
        case loginCompleted

        func sharedTableKey(_ id: (high: UInt64, low: UInt64)) -> SharedTableKey {
            SharedTableKey(high: id.high, low: id.low, kind: self.rawValue)
        }
    }

    static let endedSessionRevision = UInt32.max
    /// Milliseconds between token refresh attempts while the OpenID provider is unavailable.
    private static let refreshBackoffMilliseconds: UInt64 = 30_000

    let provider: OIDCProviderClient
    let encryptor: OIDCStateEncryptor
    let cookieSecrets: [SymmetricKey]
    let sessionTable: SharedTable
    private let registry: OIDCSessionRegistry

    init(_ provider: OIDCProviderClient, cookieSecrets: [SymmetricKey], of registry: OIDCSessionRegistry) {
        (self.provider, self.cookieSecrets, self.registry, self.sessionTable) = (
            provider, cookieSecrets, registry, registry.sessionTable
        )
        self.encryptor = OIDCStateEncryptor(secrets: cookieSecrets, client: provider.clientSettings)
    }

    func decryptSession(_ sealedSession: [UInt8], forHost host: String) -> OIDCSession? {
        self.encryptor.open(OIDCSession.self, from: sealedSession, context: "session \(host)")
    }

    private func encryptSession(_ session: OIDCSession, forHost host: String) -> [UInt8] {
        var random = SystemRandomNumberGenerator()
        return self.encryptor.seal(session, context: "session \(host)", using: &random)
    }

    /// Returns the value of the cookie for an OIDC session.
    func cookieValue(of session: OIDCSession, forHost host: String) -> [UInt8] {
        session.cookieVariantsLargestFirst.map { self.encryptSession($0, forHost: host) }.first {
            $0.count <= OIDCSession.maxCookieValueBytes
        }
            ?? []
    }

    /// Returns the OIDC session from the shared table, or the one from the cookie if that has a newer revision.
    func newestSession(for cookieSession: OIDCSession, host: String) -> OIDCSession {
        let stored = self.sessionTable[EntryKind.session.sharedTableKey(cookieSession.id)].flatMap {
            self.decryptSession($0.content, forHost: host)
        }
        return stored.flatMap { $0.revision >= cookieSession.revision ? $0 : nil } ?? cookieSession
    }

    // MARK: Login and logout

    /// Whether any node has already completed this login attempt.
    func isLoginAttemptCompleted(_ attempt: OIDCLoginAttempt) -> Bool {
        self.sessionTable[EntryKind.loginCompleted.sharedTableKey(attempt.sessionID)] != nil
    }

    /// Exchanges an authorization code for tokens, and returns the session once it is replicated to all cluster
    /// members.
    func createSession(_ attempt: OIDCLoginAttempt, code: String, callbackURL: String, forHost host: String)
        async throws(OIDCError)
        -> OIDCSession
    {
        let tokens = try await self.provider.requestTokens(for: [
            ("grant_type", "authorization_code"), ("code", code), ("redirect_uri", callbackURL),
            ("code_verifier", attempt.codeVerifier),
        ])
        let now = WallClock.unixMilliseconds
        var session = OIDCSession(
            attempt,
            expiresAt: now + self.provider.clientSettings.sessionLifetime.nanoseconds / 1_000_000
        )
        try session.apply(tokens, claims: try await self.provider.claims(in: tokens, for: session), now: now)
        let end = attempt.startedAtUnixMilliseconds + OIDCLoginAttempt.lifetimeMilliseconds
        let begun = self.writeEntry(
            .loginCompleted,
            of: session,
            SharedTableEntry(writtenAt: now, validUntil: end, retainedUntil: end)
        )
        let records = begun + self.store(session, forHost: host)
        await self.registry.clusterOperations?.replicate(records)
        return session
    }

    /// Ends a session, revokes its refresh token, and returns the URL to which the browser should go next.
    func logOutReturningRedirectURL(_ cookieSession: OIDCSession, forHost host: String, returningTo returnURL: String?)
        async -> String?
    {
        let session = self.newestSession(for: cookieSession, host: host)
        await self.endSession(session)
        guard let metadata = try? await self.provider.freshMetadata() else { return returnURL }
        await self.provider.revokeRefreshToken(session.refreshToken)
        return metadata.logoutURL(idToken: session.idToken, returnURL: returnURL) ?? returnURL
    }

    /// Ends a session on all nodes, invalidating every copy of its cookie.
    private func endSession(_ session: OIDCSession) async {
        // Give the tombstone a far-future timestamp, so that a concurrent token refresh cannot overwrite it.
        var entry = SharedTableEntry(
            writtenAt: 1 << 62,
            validUntil: session.expiresAt,
            retainedUntil: session.expiresAt
        )
        (entry.inlineValue, entry.isManual) = (Self.endedSessionRevision, true)
        let records = self.writeEntry(.session, of: session, entry)
        await self.registry.clusterOperations?.replicate(records)
    }

    private func store(_ session: OIDCSession, forHost host: String) -> [SharedTableRecord] {
        var entry = SharedTableEntry(
            writtenAt: UInt64(session.revision),
            validUntil: session.expiresAt,
            retainedUntil: session.expiresAt
        )
        (entry.inlineValue, entry.content) = (session.revision, self.encryptSession(session, forHost: host))
        return self.writeEntry(.session, of: session, entry)
    }

    private func writeEntry(_ kind: EntryKind, of session: OIDCSession, _ entry: SharedTableEntry)
        -> [SharedTableRecord]
    {
        self.sessionTable.writeUnlessRevisionIsOlder(entry, at: kind.sharedTableKey(session.id))
    }

    // MARK: Refreshing

    /// Whether the tokens of this revision of an OIDC session have been refreshed, or their refresh is in backoff.
    func isRefreshDoneOrInBackoff(sessionID: (high: UInt64, low: UInt64), revision: UInt32) -> Bool {
        self.sessionTable[EntryKind.backoff.sharedTableKey(sessionID)]?.validUntil ?? 0 > WallClock.unixMilliseconds
            || self.sessionTable[EntryKind.session.sharedTableKey(sessionID)]?.inlineValue ?? 0 > revision
    }

    /// Asks the cluster member that owns an OIDC session to refresh its tokens in the background, unless already asked.
    func requestRefresh(
        _ sealedSession: [UInt8],
        id: (high: UInt64, low: UInt64),
        revision: UInt32,
        forHost host: String
    ) {
        let key = EntryKind.session.sharedTableKey(id)
        guard self.registry.refreshesInProgress.withLockedValue({ $0.awaited.insert(key).inserted }) else { return }
        Task {
            var request = OIDCRefreshRequest()
            (request.oidcClientFingerprint, request.host, request.sealedSession) = (
                self.encryptor.clientFingerprint, host, sealedSession
            )
            let known =
                await self.registry.clusterOperations?.delegateTokenRefreshToMember(request, sessionKey: key)
                ?? self.handleRefreshRequest(request)
            self.sessionTable.merge(known ?? [], now: WallClock.unixMilliseconds)
            await self.waitForRefresh(sessionID: id, revision: revision, timeout: .seconds(5))
            self.registry.refreshesInProgress.withLockedValue { _ = $0.awaited.remove(key) }
        }
    }

    func waitForRefresh(sessionID: (high: UInt64, low: UInt64), revision: UInt32, timeout: Duration) async {
        let end = ContinuousClock.now + timeout
        while !self.isRefreshDoneOrInBackoff(sessionID: sessionID, revision: revision), .now < end {
            try? await Task.sleep(for: .milliseconds(10))
        }
    }

    /// Starts a local token refresh unless one is done or running.
    ///
    /// Returns the session's table entries, or nil if the session cannot be decrypted.
    func handleRefreshRequest(_ request: OIDCRefreshRequest) -> [SharedTableRecord]? {
        guard let session = self.decryptSession(request.sealedSession, forHost: request.host) else { return nil }
        let key = EntryKind.session.sharedTableKey(session.id)
        // Check under the lock to avoid refreshing twice: a token refresh stores its result before it leaves
        // `refreshesInProgress`.
        let isDue = self.registry.refreshesInProgress.withLockedValue {
            !self.isRefreshDoneOrInBackoff(sessionID: session.id, revision: session.revision)
                && $0.own.insert(key).inserted
        }
        if isDue {
            Task {
                await self.refreshTokens(self.newestSession(for: session, host: request.host), forHost: request.host)
                self.registry.refreshesInProgress.withLockedValue { _ = $0.own.remove(key) }
            }
        }
        return [key, EntryKind.backoff.sharedTableKey(session.id)].compactMap { key in
            self.sessionTable[key].map { SharedTableRecord(key, $0) }
        }
    }

    private func refreshTokens(_ previousSession: OIDCSession, forHost host: String) async {
        var (session, records) = (previousSession, [SharedTableRecord]())
        do throws(OIDCError) {
            let tokens = try await self.provider.requestTokens(for: [
                ("grant_type", "refresh_token"), ("refresh_token", previousSession.refreshToken),
            ])
            let claims = try await self.provider.claims(in: tokens, for: previousSession)
            try session.apply(tokens, claims: claims, now: WallClock.unixMilliseconds)
            records = self.store(session, forHost: host)
            if self.sessionTable[EntryKind.session.sharedTableKey(session.id)]?.inlineValue == Self.endedSessionRevision
            {
                // The user logged out during the refresh, which revoked only the previous refresh token, so revoke the
                // new one too.
                return await self.provider.revokeRefreshToken(session.refreshToken)
            }
        } catch .unavailable {
            let (now, end) = (WallClock.unixMilliseconds, WallClock.unixMilliseconds + Self.refreshBackoffMilliseconds)
            // Keep the backoff entry after it expires, as a sign that the provider was recently down. While it exists,
            // requests proceed without waiting for a token refresh.
            records = self.writeEntry(
                .backoff,
                of: previousSession,
                SharedTableEntry(
                    writtenAt: now,
                    validUntil: end,
                    retainedUntil: end + 10 * Self.refreshBackoffMilliseconds
                )
            )
        } catch {
            self.provider.logRejectedRefresh(of: previousSession, error)
            return await self.endSession(previousSession)
        }
        await self.registry.clusterOperations?.replicate(records)
    }
}
