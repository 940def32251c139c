import Access
import ApusConfiguration
import Base
import Cryptography
import HTTPWire
import NIOCore
import Routing
import Sharing

/// The browser side of the OIDC authorization code flow: login redirect, callback and logout.
final class OIDCLoginFlow: Sendable {
    enum FlowEndpoint { case callback, signOut }

    /// A copy of the request data that the flow needs, since the head is released before the provider responds.
    struct RequestInfo: Sendable {
        private static let fields = (referer: RequestHeaderLookup("referer"), site: RequestHeaderLookup("sec-fetch-site"))

        let host: String
        /// Scheme and host.
        let origin: String
        /// The path and query to return to after login.
        let target: String
        let isOfOtherSite: Bool
        let cookies: OIDCCookies
        let query: [String: String]

        init(_ request: RequestView, cookies: OIDCCookies) {
            func text(_ bytes: UnsafeRawBufferPointer?) -> String? { bytes.map { String(decoding: $0, as: UTF8.self) } }
            let head = request.parser.request
            self.host = OIDCLoginFlow.host(request.askedHost)
            let origin = "\(request.client.scheme)://\(self.host)"
            var target =
                Array(request.path) + (head.hasQuery ? [UInt8(ascii: "?")] + head.query.slice(of: request.bytes) : [])
            // A form submission cannot be replayed, so return to the form's page.
            let referer = Self.fields.referer.withFirst(in: request, text)
            if head.method != .get, let referer, referer.hasPrefix(origin + "/") {
                target = Array(referer.utf8.dropFirst(origin.utf8.count))
            }
            let written = target.map { $0 > 0x20 && $0 < 0x7F ? String(Unicode.Scalar($0)) : PercentEncoding.escaped([$0]) }
                .joined()
            (self.origin, self.target, self.cookies) = (
                origin, written.hasPrefix("/") ? written : "/", cookies
            )
            self.isOfOtherSite = ["cross-site", "same-site"].contains(Self.fields.site.withFirst(in: request, text))
            let pairs = QueryPairs(head.query.slice(of: request.bytes))
            self.query = ["code", "state", "iss", "error"].reduce(into: [:]) { $0[$1] = pairs.withFirst($1.utf8, text) }
        }
    }

    /// The callback parameters that are removed from logs and traces.
    static let secretParameters: Set<[UInt8]> = Set(["code", "state", "session_state"].map { Array($0.utf8) })
    /// The longest return target stored in `state`.
    ///
    /// Longer ones go in a cookie, since providers limit URL length.
    private static let targetSizeMax = 600

    let keeper: OIDCSessionManager
    private let paths: (callback: [UInt8], signOut: [UInt8])

    init(_ keeper: OIDCSessionManager) {
        self.keeper = keeper
        self.paths = (
            Array("\(keeper.provider.client.path)/callback".utf8), Array("\(keeper.provider.client.path)/sign_out".utf8)
        )
    }

    /// The host that cookies are bound to.
    static func host(_ asked: UnsafeRawBufferPointer) -> String {
        String(decoding: asked, as: UTF8.self).lowercased()
    }

    func step(at path: UnsafeRawBufferPointer) -> FlowEndpoint? {
        if path.count == self.paths.callback.count, path.elementsEqual(self.paths.callback) { return .callback }
        return path.count == self.paths.signOut.count && path.elementsEqual(self.paths.signOut) ? .signOut : nil
    }

    /// Handles a callback or logout request for whichever client it belongs to.
    static func answer(_ step: FlowEndpoint, _ visit: RequestInfo, by clients: [OIDCLoginFlow]) async -> Authentication.Verdict {
        for steps in clients {
            if step == .callback, let attempt = steps.attempt(of: visit) { return await steps.complete(attempt, visit) }
            if step == .signOut, visit.cookies[steps.keeper.seal.mark] != nil { return await steps.signOut(visit) }
        }
        if step == .signOut { return .answered(self.signedOut(cookies: []), cause: "no active session") }
        let advice = "It was started in another browser, or cookies are blocked. Cookies require HTTPS."
        return self.failure(
            400,
            "This sign-in cannot be completed",
            advice,
            again: "/",
            cause: "state does not match the browser's cookie"
        )
    }

    // MARK: Login redirect

    /// Redirects a browser to the provider's authorization endpoint.
    ///
    /// `state` is bound to a random cookie of that browser. Tabs share the cookie unless they start at the same moment.
    func begin(_ visit: RequestInfo) async -> Authentication.Verdict {
        let facts: OIDCProviderMetadata
        do throws(OIDCError) { facts = try await self.keeper.provider.presentFacts() } catch {
            return Self.failure(error, again: visit.target)
        }
        var random = SystemRandomNumberGenerator()
        let known = visit.cookies.names(after: "tab-").first {
            $0.utf8.count == 22 && $0.utf8.allSatisfy(Base64.isURLDigit)
        }
        let browser = known ?? Base64.text(of: random.bytes(16), as: .url)
        let seconds = OIDCLoginAttempt.lifetime / 1_000
        var cookies = [OIDCCookies.field("tab-\(browser)", Array("1".utf8), seconds: seconds)]
        var attempt = OIDCLoginAttempt(target: visit.target, now: WallClock.milliseconds, using: &random)
        if visit.target.utf8.count > Self.targetSizeMax {
            let page = Base64.encode(Array(visit.target.utf8), as: .url)
            if page.count <= OIDCSession.cookieSizeMax {
                cookies.append(OIDCCookies.field("page", page, seconds: seconds))
            }
            let path = visit.target.prefix { $0 != "?" }
            attempt.target = "\(path.utf8.count > Self.targetSizeMax ? "/" : path) \(Self.mark(of: page))"
        }
        let state = self.keeper.seal.seal(attempt, context: "state \(visit.host) \(browser)", using: &random)
        let url = facts.signInURL(
            attempt,
            state: String(decoding: state, as: UTF8.self),
            callback: self.callback(for: visit)
        )
        return .answered(Self.redirect(to: url, cookies: cookies), cause: Authentication.noCredentials)
    }

    private static func mark(of page: [UInt8]) -> String {
        Base64.text(of: Array(SHA256.hash(page).prefix(18)), as: .url)
    }

    private func callback(for visit: RequestInfo) -> String {
        visit.origin + String(decoding: self.paths.callback, as: UTF8.self)
    }

    // MARK: Callback

    private func attempt(of visit: RequestInfo) -> OIDCLoginAttempt? {
        guard let state = visit.query["state"].map({ Array($0.utf8) }) else { return nil }
        return visit.cookies.names(after: "tab-").lazy.compactMap {
            self.keeper.seal.open(OIDCLoginAttempt.self, state, context: "state \(visit.host) \($0)")
        }.first
    }

    private func complete(_ attempt: OIDCLoginAttempt, _ visit: RequestInfo) async -> Authentication.Verdict {
        let parts = attempt.target.split(separator: " ")
        var (target, cookies) = (String(parts.first ?? "/"), [RawHeader]())
        if parts.count == 2, let page = visit.cookies["page"], Self.mark(of: page) == parts[1],
            let bytes = Base64.decode(page, as: .url)
        {
            (target, cookies) = (String(decoding: bytes, as: UTF8.self), [OIDCCookies.field("page", [], seconds: 0)])
        }
        // Ignore the code and redirect: a logged-in user gets the page, and anyone else starts a new login.
        guard WallClock.milliseconds < attempt.began + OIDCLoginAttempt.lifetime, !self.keeper.isUsed(attempt) else {
            return .answered(
                Self.redirect(to: visit.origin + target, cookies: cookies),
                cause: "state expired or already used"
            )
        }
        do throws(OIDCError) {
            guard try await self.keeper.provider.facts().isSender(visit.query["iss"]) else {
                throw .refused("issuer mismatch in callback")
            }
            guard visit.query["error"] == nil, let code = visit.query["code"] else {
                let code = OIDCError.code(visit.query["error"] ?? "no_code")
                let isAway = code == "server_error" || code == "temporarily_unavailable"
                throw isAway ? .unavailable("provider returned \(code)") : .refused("provider returned \(code)")
            }
            let session = try await self.keeper.begin(
                attempt,
                code: code,
                callback: self.callback(for: visit),
                at: visit.host
            )
            return .answered(
                Self.redirect(to: visit.origin + target, cookies: cookies + [self.field(for: session, at: visit.host)]),
                cause: "signed in"
            )
        } catch {
            return Self.failure(error, again: target)
        }
    }

    /// Returns the `Set-Cookie` header for a session.
    func field(for session: OIDCSession, at host: String) -> RawHeader {
        OIDCCookies.field(
            self.keeper.seal.mark,
            self.keeper.cookie(of: session, at: host),
            seconds: (session.end - min(session.end, WallClock.milliseconds)) / 1_000 + 1
        )
    }

    // MARK: Logout

    private func signOut(_ visit: RequestInfo) async -> Authentication.Verdict {
        guard !visit.isOfOtherSite else {
            let page = Self.page(
                200,
                "Sign out?",
                "Another site sent you to this page.",
                link: ("Sign out", self.signOutPath)
            )
            return .answered(page, cause: "cross-site logout needs confirmation")
        }
        let cookies = [OIDCCookies.field(self.keeper.seal.mark, [], seconds: 0)]
        guard let shown = visit.cookies[self.keeper.seal.mark].flatMap({ self.keeper.open($0, at: visit.host) }) else {
            return .answered(Self.signedOut(cookies: cookies), cause: "no active session")
        }
        let (session, provider) = (self.keeper.whole(shown, at: visit.host), self.keeper.provider)
        await self.keeper.end(session)
        let facts = try? await provider.presentFacts()
        if facts != nil { await provider.revoke(session.refreshToken) }
        guard let url = facts?.signOutURL(idToken: session.idToken) ?? provider.client.signedOut else {
            return .answered(Self.signedOut(cookies: cookies), cause: "signed out")
        }
        return .answered(Self.redirect(to: url, cookies: cookies), cause: "signed out")
    }

    private var signOutPath: String { String(decoding: self.paths.signOut, as: UTF8.self) }

    // MARK: Responses

    func forbidden(_ user: String) -> RouteResponse {
        let advice = "You are signed in as \(user). If you need access, contact the site administrator."
        return Self.page(403, "You may not see this page", advice, link: ("Sign out", self.signOutPath))
    }

    private static func signedOut(cookies: [RawHeader]) -> RouteResponse {
        let advice = "You may still be signed in to your identity provider."
        return self.page(200, "You are signed out of this site", advice, link: ("Sign in again", "/"), cookies: cookies)
    }

    private static func failure(_ fault: OIDCError, again target: String) -> Authentication.Verdict {
        guard case .unavailable = fault else {
            return self.failure(
                403,
                "You are not signed in",
                "The sign-in was refused.",
                again: target,
                cause: fault.text
            )
        }
        let advice = "The identity provider is unavailable. Please try again in a few minutes."
        return self.failure(503, "Signing in is not possible right now", advice, again: target, cause: fault.text)
    }

    private static func failure(_ status: Int, _ title: String, _ advice: String, again target: String, cause: String)
        -> Authentication.Verdict
    {
        // The `/.` prefix keeps a path that starts with `//` from being read as a host.
        .answered(self.page(status, title, advice, link: ("Try again", "/." + target)), cause: cause)
    }

    private static func page(
        _ status: Int,
        _ title: String,
        _ advice: String,
        link: (text: String, target: String),
        cookies: [RawHeader] = []
    ) -> RouteResponse {
        let facts = ErrorResponseInfo(
            status: status,
            phrase: "\(ReasonPhrase.of(status))",
            reason: "",
            time: WallClock.now.timestamp + "Z",
            requestID: ""
        )
        let type: RawHeader = ("Content-Type", Array("text/html; charset=utf-8".utf8))
        return self.answer(
            status,
            cookies + [type],
            body: DefaultErrorPage.page(facts, title: title, advice: advice, link: link)
        )
    }

    /// Redirects with 303, so that browsers do not resubmit a form (RFC 9700 section 4.12).
    private static func redirect(to url: String, cookies: [RawHeader]) -> RouteResponse {
        self.answer(303, cookies + [("Location", Array(url.utf8))], body: "")
    }

    private static func answer(_ status: Int, _ fields: [RawHeader], body: String) -> RouteResponse {
        var head = ByteBuffer(string: "HTTP/1.1 \(status) \(ReasonPhrase.of(status))\r\n")
        for field in fields { head.write(field) }
        head.writeString(
            "Cache-Control: no-store\r\nReferrer-Policy: no-referrer\r\nContent-Length: \(body.utf8.count)\r\n"
        )
        return RouteResponse(status: status, head: head, body: ByteBuffer(string: body))
    }
}
