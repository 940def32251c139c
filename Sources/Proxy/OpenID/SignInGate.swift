import Access
import ApusConfiguration
import Balancing
import Base
import HTTPWire
import NIOConcurrencyHelpers
import Routing
import Sharing
import Synchronization

/// Implements `openid` on a route: accepts session cookies and bearer tokens, and redirects browsers to log in.
final class OIDCAuthenticator: Sendable {
    /// A decrypted session evaluated for this route, cached so that the cookie is decrypted only once.
    private final class CachedSession: Sendable {
        let text: [UInt8]
        let host: String
        let id: (high: UInt64, low: UInt64)
        let revision: UInt32
        let end: UInt64
        let refreshTimes: (due: UInt64, late: UInt64)
        /// Nil if the cookie only refers to a session in the shared table.
        let client: AuthenticatedClient?
        let isAllowed: Bool
        /// The time until which the cookie is accepted without checking the session table.
        let goodUntil = Atomic<UInt64>(0)
        /// The table's change count at that check.
        ///
        /// Any later change may be a logout, and voids ``validUntil``.
        let goodAtChanges = Atomic<UInt64>(0)

        init(_ session: OIDCSession, text: [UInt8], host: String, rules: Route.OIDC) {
            (self.text, self.host, self.id, self.revision) = (text, host, session.id, session.revision)
            (self.end, self.refreshTimes) = (session.end, session.refreshTimes)
            let claims = Claims(json: session.claims)
            self.client = claims.map { AuthenticatedClient($0.fields(for: rules), fallback: $0.name) }
            self.isAllowed = claims?.meet(rules) == true
        }
    }

    /// The limit on the total bytes of cached sealed sessions.
    private static let knownSizeMax = 16 << 20
    /// How long a request waits for expired tokens to be refreshed before it proceeds anyway.
    private static let refreshPatience = Duration.seconds(3)
    private static let readers = LoginRedirectPolicy(.browsers)

    let rules: Route.OIDC
    let steps: OIDCLoginFlow
    /// Nil without `jwt`.
    let tokens: JWTAuthenticator?
    private let keeper: OIDCSessionManager
    private let mark: String
    private let known = NIOLockedValueBox<(people: [UInt64: CachedSession], size: Int)>(([:], 0))
    private let salt = UInt64.random(in: .min ... .max)

    init(_ rules: Route.OIDC, keeper: OIDCSessionManager, findings: AuthResultCache) throws {
        (self.rules, self.keeper, self.steps) = (rules, keeper, OIDCLoginFlow(keeper))
        self.mark = keeper.seal.mark
        self.tokens = try rules.tokens.map { try JWTAuthenticator($0, findings: findings, beside: rules) }
    }

    /// Authenticates a request by its session cookie, or returns nil if its bearer token should decide.
    func look(at request: RequestView, cookies: OIDCCookies, hasToken: @autoclosure () -> Bool) -> Authentication
        .LookupResult?
    {
        let (now, changes) = (WallClock.milliseconds, self.keeper.table.changes)
        let shown = cookies.withValue(of: self.mark) { self.person($0, at: request.askedHost) }
        if let shown, shown.goodAtChanges.load(ordering: .acquiring) == changes,
            now < shown.goodUntil.load(ordering: .relaxed), let client = shown.client
        {
            return .known(.admitted(client))
        }
        guard let shown, let person = self.newest(shown, now: now) else {
            if hasToken() { return nil }
            guard Self.readers.include(request) else { return .known(Self.stranger) }
            let visit = OIDCLoginFlow.RequestInfo(request, cookies: cookies)
            return .awaited { await self.steps.begin(visit) }
        }
        if person === shown, shown.isAllowed {
            let pause = self.keeper.table[OIDCSessionManager.Kind.pause.key(shown.id)]?.end ?? 0
            shown.goodUntil.store(min(shown.end, max(shown.refreshTimes.due, pause)), ordering: .relaxed)
            shown.goodAtChanges.store(changes, ordering: .releasing)
        }
        guard now >= person.refreshTimes.due, !self.keeper.isSettled(person.id, revision: person.revision) else {
            return .known(self.verdict(on: person, shown: shown, isBrowser: Self.readers.include(request)))
        }
        self.keeper.refresh(person.text, id: person.id, revision: person.revision, at: person.host)
        let isBrowser = Self.readers.include(request)
        guard now >= person.refreshTimes.late, self.keeper.table[OIDCSessionManager.Kind.pause.key(person.id)] == nil else {
            return .known(self.verdict(on: person, shown: shown, isBrowser: isBrowser))
        }
        let visit = OIDCLoginFlow.RequestInfo(request, cookies: cookies)
        return .awaited {
            await self.keeper.untilSettled(person.id, revision: person.revision, within: Self.refreshPatience)
            if let next = self.newest(shown, now: WallClock.milliseconds) {
                return self.verdict(on: next, shown: shown, isBrowser: isBrowser)
            }
            return isBrowser ? await self.steps.begin(visit) : Self.stranger
        }
    }

    private static let stranger = Authentication.Verdict.refused(
        cause: Authentication.noCredentials,
        challenge: "Bearer"
    )

    /// Applies `allow`, and renews the cookie if the `presented` session is outdated.
    private func verdict(on person: CachedSession, shown: CachedSession, isBrowser: @autoclosure () -> Bool) -> Authentication.Verdict
    {
        guard person.isAllowed, let client = person.client else {
            let answer = isBrowser() ? self.steps.forbidden(person.client?.user ?? "") : .error(403)
            return .answered(answer, cause: "access denied: user claims do not match allow")
        }
        guard person.revision > shown.revision, let session = self.keeper.open(person.text, at: person.host) else {
            return .admitted(client)
        }
        let cookie = self.steps.field(for: session, at: person.host)
        return .admitted(client, cookies: [cookie, ("Cache-Control", Array("private".utf8))])
    }

    /// Returns the latest revision of a session, or nil if it has ended or is no longer stored.
    private func newest(_ shown: CachedSession, now: UInt64) -> CachedSession? {
        guard now < shown.end else { return nil }
        guard let entry = self.keeper.table[OIDCSessionManager.Kind.session.key(shown.id)],
            entry.number > shown.revision || shown.client == nil
        else { return shown.client == nil ? nil : shown }
        guard entry.number != OIDCSessionManager.ended else { return nil }
        var host = shown.host
        return host.withUTF8 { host in
            entry.content.withUnsafeBytes { self.person($0, at: UnsafeRawBufferPointer(host)) }
        }
    }

    private func person(_ shown: UnsafeRawBufferPointer, at askedHost: UnsafeRawBufferPointer) -> CachedSession? {
        // A sealed value starts with random bytes. Only a client that knows them reaches the comparison, so its timing
        // leaks nothing.
        let hash = XXH64.hash(UnsafeRawBufferPointer(rebasing: shown.prefix(32)), seed: self.salt)
        if let known = self.known.withLockedValue({ $0.people[hash] }), known.text.isEqual(to: shown) {
            var host = known.host
            if host.withUTF8({ ASCII.equals(askedHost, lowercase: UnsafeRawBufferPointer($0)) }) { return known }
        }
        let (text, host) = (Array(shown), OIDCLoginFlow.host(askedHost))
        guard let session = self.keeper.open(text, at: host) else { return nil }
        let person = CachedSession(session, text: text, host: host, rules: self.rules)
        self.known.withLockedValue { known in
            if known.size > Self.knownSizeMax { known = ([:], 0) }
            known.people[hash] = person
            known.size += text.count
        }
        return person
    }
}
