import Access
import ApusConfiguration
import Base
import Cryptography
import NIOConcurrencyHelpers
import Sharing

/// Begins, refreshes and ends the sessions of one client, together with the other members.
///
/// A cookie has all that requests need where that fits. The cluster's table has the whole session as of its last refresh, or
/// that it has ended. One member refreshes a session, since a provider may take a refresh token only once.
final class SessionKeeper: Sendable {
    /// The kinds of keys in the table.
    enum Kind: UInt8 {
        /// The sealed session; the entry's number is its revision, or ``SessionKeeper/ended``.
        case session
        /// Until the entry's end nobody asks the provider, which was away.
        case pause
        /// The sign-in that led to the session is complete.
        case begun

        func key(_ id: (high: UInt64, low: UInt64)) -> SharedKey {
            SharedKey(high: id.high, low: id.low, kind: self.rawValue)
        }
    }

    static let ended = UInt32.max
    /// Milliseconds between two tries at a provider that is away.
    private static let pauseTime: UInt64 = 30_000

    let provider: Provider
    let seal: SignInSeal
    let secrets: [SymmetricKey]
    let table: SharedTable
    private let all: SignIns

    init(_ provider: Provider, secrets: [SymmetricKey], of all: SignIns) {
        (self.provider, self.secrets, self.all, self.table) = (provider, secrets, all, all.table)
        self.seal = SignInSeal(secrets: secrets, client: provider.client)
    }

    func open(_ text: [UInt8], at host: String) -> SignInSession? {
        self.seal.open(SignInSession.self, text, context: "session \(host)")
    }

    private func sealed(_ session: SignInSession, at host: String) -> [UInt8] {
        var random = SystemRandomNumberGenerator()
        return self.seal.seal(session, context: "session \(host)", using: &random)
    }

    /// The value of a session's cookie.
    func cookie(of session: SignInSession, at host: String) -> [UInt8] {
        session.forms.map { self.sealed($0, at: host) }.first { $0.count <= SignInSession.cookieSizeMax } ?? []
    }

    /// A cookie's session as the cluster keeps it, unless the cookie is newer.
    func whole(_ shown: SignInSession, at host: String) -> SignInSession {
        let kept = self.table[Kind.session.key(shown.id)].flatMap { self.open($0.content, at: host) }
        return kept.flatMap { $0.revision >= shown.revision ? $0 : nil } ?? shown
    }

    // MARK: Beginning and end

    /// Whether a sign-in is complete already, at any node.
    func isUsed(_ attempt: SignInAttempt) -> Bool { self.table[Kind.begun.key(attempt.id)] != nil }

    /// Completes a sign-in; returns when all members can serve the person.
    func begin(_ attempt: SignInAttempt, code: String, callback: String, at host: String) async throws(SignInFault)
        -> SignInSession
    {
        let tokens = try await self.provider.tokens(for: [
            ("grant_type", "authorization_code"), ("code", code), ("redirect_uri", callback),
            ("code_verifier", attempt.verifier),
        ])
        let now = WallClock.milliseconds
        var session = SignInSession(attempt, end: now + self.provider.client.lifetime.nanoseconds / 1_000_000)
        try session.take(tokens, claims: try await self.provider.claims(in: tokens, for: session), now: now)
        guard session.claims.count + session.idToken.utf8.count <= SignInSession.sizeMax else {
            throw .refused("the provider says more than \(SignInSession.sizeMax >> 10) KiB of a person")
        }
        let end = attempt.began + SignInAttempt.lifetime
        let begun = self.note(.begun, of: session, SharedEntry(time: now, end: end, expiry: end))
        let records = begun + self.keep(session, at: host)
        await self.all.members?.send(records)
        return session
    }

    /// Ends a session on all nodes, whoever has a copy of its cookie.
    func end(_ session: SignInSession) async {
        // No refresh that is under way elsewhere may replace it.
        var entry = SharedEntry(time: 1 << 62, end: session.end, expiry: session.end)
        (entry.number, entry.isPrecious) = (Self.ended, true)
        let records = self.note(.session, of: session, entry)
        await self.all.members?.send(records)
    }

    private func keep(_ session: SignInSession, at host: String) -> [KeyedEntry] {
        var entry = SharedEntry(time: UInt64(session.revision), end: session.end, expiry: session.end)
        (entry.number, entry.content) = (session.revision, self.sealed(session, at: host))
        return self.note(.session, of: session, entry)
    }

    private func note(_ kind: Kind, of session: SignInSession, _ entry: SharedEntry) -> [KeyedEntry] {
        let key = kind.key(session.id)
        return self.table.change(key) { $0?.number == Self.ended ? nil : entry }.map { [KeyedEntry(key, $0)] } ?? []
    }

    // MARK: Refreshing

    /// Whether a revision of a session has had its refresh, or a try that is not to be repeated yet.
    func isSettled(_ id: (high: UInt64, low: UInt64), revision: UInt32) -> Bool {
        self.table[Kind.pause.key(id)]?.end ?? 0 > WallClock.milliseconds
            || self.table[Kind.session.key(id)]?.number ?? 0 > revision
    }

    /// Has a session refreshed, by whoever's turn it is, unless this node waits for that already; returns at once.
    func refresh(_ text: [UInt8], id: (high: UInt64, low: UInt64), revision: UInt32, at host: String) {
        let key = Kind.session.key(id)
        guard self.all.busy.withLockedValue({ $0.awaited.insert(key).inserted }) else { return }
        Task {
            var request = RefreshRequest()
            (request.mark, request.host, request.text) = (self.seal.mark, host, text)
            let known = await self.all.members?.delegate(request, of: key) ?? self.refreshForMember(request)
            self.table.merge(known ?? [], now: WallClock.milliseconds)
            await self.untilSettled(id, revision: revision, within: .seconds(5))
            self.all.busy.withLockedValue { _ = $0.awaited.remove(key) }
        }
    }

    func untilSettled(_ id: (high: UInt64, low: UInt64), revision: UInt32, within time: Duration) async {
        let end = ContinuousClock.now + time
        while !self.isSettled(id, revision: revision), .now < end { try? await Task.sleep(for: .milliseconds(10)) }
    }

    /// Begins to refresh a session here, unless that is done or under way; returns what is known of it, and nil for no session.
    func refreshForMember(_ request: RefreshRequest) -> [KeyedEntry]? {
        guard let session = self.open(request.text, at: request.host) else { return nil }
        let key = Kind.session.key(session.id)
        // Asked within the lock: a refresh stores its result before it is not busy any more.
        let isDue = self.all.busy.withLockedValue {
            !self.isSettled(session.id, revision: session.revision) && $0.own.insert(key).inserted
        }
        if isDue {
            Task {
                await self.renew(self.whole(session, at: request.host), at: request.host)
                self.all.busy.withLockedValue { _ = $0.own.remove(key) }
            }
        }
        return [key, Kind.pause.key(session.id)].compactMap { key in self.table[key].map { KeyedEntry(key, $0) } }
    }

    private func renew(_ former: SignInSession, at host: String) async {
        var (session, records) = (former, [KeyedEntry]())
        do throws(SignInFault) {
            let tokens = try await self.provider.tokens(for: [
                ("grant_type", "refresh_token"), ("refresh_token", former.refreshToken),
            ])
            var claims: Claims?
            do throws(SignInFault) {
                if tokens.id != nil { claims = try await self.provider.claims(in: tokens, for: former) }
            } catch .unavailable {
                // The former refresh token is used up, so the new one is kept with the former claims.
            } catch {
                throw error
            }
            try session.take(tokens, claims: claims, now: WallClock.milliseconds)
            records = self.keep(session, at: host)
        } catch .unavailable {
            let (now, end) = (WallClock.milliseconds, WallClock.milliseconds + Self.pauseTime)
            // It is remembered for longer, so that no request waits for the next try.
            records = self.note(.pause, of: former, SharedEntry(time: now, end: end, expiry: end + 10 * Self.pauseTime))
        } catch {
            return await self.end(former)
        }
        await self.all.members?.send(records)
    }
}
