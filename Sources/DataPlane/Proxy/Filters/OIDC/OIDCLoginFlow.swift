import ApusConfiguration
import Auth
import Base
import Cryptography
import HTTPWire
import NIOCore
import Routing
import SharedTables

/// The browser side of the OIDC authorization code flow: login redirect, callback and logout.
final class OIDCLoginFlow: Sendable {
    enum FlowEndpoint { case callback, signOut }

    /// A copy of the request data that the flow needs, since the head is released before the provider responds.
    struct RequestInfo: Sendable {
        private static let headerLookups = (
            referer: RequestHeaderLookup("referer"), site: RequestHeaderLookup("sec-fetch-site")
        )

        private static let prefetchPurposeHeaders = ["sec-purpose", "purpose", "x-moz"].map { RequestHeaderLookup($0) }

        let host: String
        /// The scheme and host that the browser uses.
        let origin: String
        /// The path and query to return to after login.
        let returnTarget: String
        let isCrossOrigin: Bool
        /// Whether the browser is loading a link that the user has not clicked.
        let isPrefetch: Bool
        let cookies: OIDCCookies
        let query: [String: String]

        init(_ request: RequestView, cookies: OIDCCookies) {
            func text(_ bytes: UnsafeRawBufferPointer?) -> String? { bytes.map { String(decoding: $0, as: UTF8.self) } }
            let head = request.parser.request
            self.host = OIDCLoginFlow.normalizedHost(request.requestedHost)
            let origin = BrowserFacingOriginResolver.origin(of: request, host: self.host)
            var target =
                Array(request.path)
                + (head.hasQuery ? [UInt8(ascii: "?")] + head.query.slice(of: request.headBytes) : [])
            // A form submission cannot be replayed, so return to the form's page.
            let referer = Self.headerLookups.referer.withFirstValue(in: request, text)
            if head.method != .get, let referer, referer.hasPrefix(origin + "/") {
                target = Array(referer.utf8.dropFirst(origin.utf8.count))
            }
            let written = target.map {
                $0 > 0x20 && $0 < 0x7F ? String(Unicode.Scalar($0)) : PercentEncoding.encodeURLComponent([$0])
            }
            .joined()
            (self.origin, self.returnTarget, self.cookies) = (
                origin, written.hasPrefix("/") ? written : "/", cookies
            )
            self.isCrossOrigin = ["cross-site", "same-site"].contains(
                Self.headerLookups.site.withFirstValue(in: request, text)
            )
            self.isPrefetch = Self.prefetchPurposeHeaders.contains {
                $0.withFirstValue(in: request, text)?.hasPrefix("prefetch") == true
            }
            let pairs = QueryPairs(head.query.slice(of: request.headBytes))
            self.query = ["code", "state", "iss", "error"].reduce(into: [:]) {
                $0[$1] = pairs.withFirstValue(named: $1.utf8, text)
            }
        }
    }

    /// The query parameters of the OIDC callback that are removed from logs and traces.
    static let secretParameters: Set<[UInt8]> = Set(["code", "state", "session_state"].map { Array($0.utf8) })
    /// The longest post-login path and query, in bytes, that is stored in the OAuth `state` parameter.
    ///
    /// Longer ones go in a cookie, since providers limit URL length.
    private static let maxReturnTargetLength = 600

    let sessionManager: OIDCSessionManager
    private let endpointPaths: (callback: [UInt8], signOut: [UInt8])

    init(_ sessionManager: OIDCSessionManager) {
        self.sessionManager = sessionManager
        self.endpointPaths = (
            Array("\(sessionManager.provider.clientSettings.endpointPathPrefix)/callback".utf8),
            Array("\(sessionManager.provider.clientSettings.endpointPathPrefix)/sign_out".utf8)
        )
    }

    /// Returns the requested host in the normalized form that OIDC cookies are bound to.
    static func normalizedHost(_ requestedHost: UnsafeRawBufferPointer) -> String {
        String(decoding: requestedHost, as: UTF8.self).lowercased()
    }

    func endpoint(at path: UnsafeRawBufferPointer) -> FlowEndpoint? {
        if path.count == self.endpointPaths.callback.count, path.elementsEqual(self.endpointPaths.callback) {
            return .callback
        }
        return path.count == self.endpointPaths.signOut.count && path.elementsEqual(self.endpointPaths.signOut)
            ? .signOut : nil
    }

    /// Handles a callback or logout request with the login flow of the matching OIDC client.
    static func respond(to endpoint: FlowEndpoint, _ info: RequestInfo, using flows: [OIDCLoginFlow]) async
        -> Authentication.Verdict
    {
        if endpoint == .signOut { return await self.signOut(info, of: flows) }
        for flow in flows {
            if let attempt = flow.loginAttempt(of: info) { return await flow.completeLogin(attempt, info) }
        }
        let advice = "The login was started in another browser, or cookies are blocked. Cookies require HTTPS."
        return self.failureVerdict(
            status: 400,
            title: "Login could not be completed",
            advice: advice,
            retryPath: "/",
            cause: "OIDC state does not match the browser's cookie"
        )
    }

    // MARK: Login redirect

    /// Redirects a browser to the OpenID provider's authorization endpoint.
    ///
    /// A random cookie binds the OAuth `state` to this browser. An existing cookie is reused, so logins in several tabs
    /// usually share one.
    func beginLogin(_ info: RequestInfo) async -> Authentication.Verdict {
        let metadata: OIDCProviderMetadata
        do throws(OIDCError) { metadata = try await self.sessionManager.provider.freshMetadata() } catch {
            return Self.failureVerdict(error, retryPath: info.returnTarget)
        }
        var random = SystemRandomNumberGenerator()
        let known = info.cookies.cookieNameSuffixes(after: "tab-").first {
            $0.utf8.count == 22 && $0.utf8.allSatisfy(Base64.isInURLAlphabet)
        }
        let browser = known ?? Base64.encodedString(of: random.randomBytes(16), as: .url)
        let seconds = OIDCLoginAttempt.lifetimeMilliseconds / 1_000
        var cookies = [OIDCCookies.setCookieHeader("tab-\(browser)", Array("1".utf8), maxAgeSeconds: seconds)]
        var attempt = OIDCLoginAttempt(
            originalRequestTarget: info.returnTarget,
            now: WallClock.unixMilliseconds,
            using: &random
        )
        if info.returnTarget.utf8.count > Self.maxReturnTargetLength {
            let page = Base64.encode(Array(info.returnTarget.utf8), as: .url)
            if page.count <= OIDCSession.maxCookieValueBytes {
                cookies.append(OIDCCookies.setCookieHeader("page", page, maxAgeSeconds: seconds))
            }
            let path = info.returnTarget.prefix { $0 != "?" }
            attempt.originalRequestTarget =
                "\(path.utf8.count > Self.maxReturnTargetLength ? "/" : path) \(Self.digest(ofReturnTarget: page))"
        }
        let state = self.sessionManager.encryptor.seal(
            attempt,
            context: "state \(info.host) \(browser)",
            using: &random
        )
        let url = metadata.loginURL(
            attempt,
            state: String(decoding: state, as: UTF8.self),
            callbackURL: self.callbackURL(for: info)
        )
        return .customResponse(Self.redirect(to: url, cookies: cookies), cause: Authentication.noCredentialsCause)
    }

    private static func digest(ofReturnTarget target: [UInt8]) -> String {
        Base64.encodedString(of: Array(SHA256.hash(target).prefix(18)), as: .url)
    }

    private func callbackURL(for info: RequestInfo) -> String {
        info.origin + String(decoding: self.endpointPaths.callback, as: UTF8.self)
    }

    // MARK: Callback

    private func loginAttempt(of info: RequestInfo) -> OIDCLoginAttempt? {
        guard let state = info.query["state"].map({ Array($0.utf8) }) else { return nil }
        return info.cookies.cookieNameSuffixes(after: "tab-").lazy.compactMap {
            self.sessionManager.encryptor.open(OIDCLoginAttempt.self, from: state, context: "state \(info.host) \($0)")
        }.first
    }

    private func completeLogin(_ attempt: OIDCLoginAttempt, _ info: RequestInfo) async -> Authentication.Verdict {
        let parts = attempt.originalRequestTarget.split(separator: " ")
        var (target, cookies) = (String(parts.first ?? "/"), [RawHeader]())
        if parts.count == 2, let page = info.cookies["page"], Self.digest(ofReturnTarget: page) == parts[1],
            let bytes = Base64.decode(page, as: .url)
        {
            (target, cookies) = (
                String(decoding: bytes, as: UTF8.self), [OIDCCookies.setCookieHeader("page", [], maxAgeSeconds: 0)]
            )
        }
        // For a stale login attempt, ignore the authorization code and redirect to the original page, which starts a
        // new login if necessary.
        guard WallClock.unixMilliseconds < attempt.startedAtUnixMilliseconds + OIDCLoginAttempt.lifetimeMilliseconds,
            !self.sessionManager.isLoginAttemptCompleted(attempt)
        else {
            return .customResponse(
                Self.redirect(to: info.origin + target, cookies: cookies),
                cause: "OIDC state expired or already used"
            )
        }
        do throws(OIDCError) {
            guard try await self.sessionManager.provider.metadata().isValidIssuerParameter(info.query["iss"]) else {
                throw .rejected("issuer mismatch in OIDC callback")
            }
            guard info.query["error"] == nil, let code = info.query["code"] else {
                let code = OIDCError.sanitizedErrorCode(info.query["error"] ?? "no_code")
                let isUnavailable = code == "server_error" || code == "temporarily_unavailable"
                throw isUnavailable
                    ? .unavailable("OIDC provider returned \(code)") : .rejected("OIDC provider returned \(code)")
            }
            let session = try await self.sessionManager.createSession(
                attempt,
                code: code,
                callbackURL: self.callbackURL(for: info),
                forHost: info.host
            )
            return .customResponse(
                Self.redirect(
                    to: info.origin + target,
                    cookies: cookies + [self.sessionCookieHeader(for: session, host: info.host)]
                ),
                cause: "signed in"
            )
        } catch {
            return Self.failureVerdict(error, retryPath: target)
        }
    }

    /// Returns the `Set-Cookie` header for a session.
    func sessionCookieHeader(for session: OIDCSession, host: String) -> RawHeader {
        OIDCCookies.setCookieHeader(
            self.sessionManager.encryptor.clientFingerprint,
            self.sessionManager.cookieValue(of: session, forHost: host),
            maxAgeSeconds: (session.expiresAt - min(session.expiresAt, WallClock.unixMilliseconds)) / 1_000 + 1
        )
    }

    // MARK: Logout

    /// Ends all of the browser's OIDC sessions for the requested host.
    ///
    /// The response redirects to the logout URL of the first session that has one, or else is a "signed out" page.
    private static func signOut(_ info: RequestInfo, of flows: [OIDCLoginFlow]) async -> Authentication.Verdict {
        // Deduplicate by cookie name, since OIDC clients that differ only in settings such as `path` share one session
        // cookie.
        var names = Set<String>()
        let managers = flows.map(\.sessionManager).filter {
            info.cookies[$0.encryptor.clientFingerprint] != nil && names.insert($0.encryptor.clientFingerprint).inserted
        }
        if info.isCrossOrigin || info.isPrefetch, !managers.isEmpty, let path = flows.first?.signOutPath {
            let (kind, advice) =
                info.isCrossOrigin
                ? ("cross-site", "Another site sent you to this page.") : ("prefetched", "You are still signed in.")
            let page = self.htmlPage(200, "Sign out?", advice, link: ("Sign out", path))
            return .customResponse(page, cause: "\(kind) logout needs confirmation")
        }
        // Log out of all providers concurrently, so that a slow one does not delay the end of the other sessions.
        let logouts = managers.compactMap { manager -> Task<String?, Never>? in
            guard let cookie = info.cookies[manager.encryptor.clientFingerprint],
                let session = manager.decryptSession(cookie, forHost: info.host)
            else { return nil }
            // A route's OIDC client often omits `post_logout_url`, so take it from another with the same issuer and
            // client ID.
            let client = manager.provider.clientSettings
            let related = flows.map(\.sessionManager.provider.clientSettings).filter {
                $0.issuer == client.issuer && $0.id == client.id
            }
            let returnURL = client.postLogoutURL ?? related.compactMap(\.postLogoutURL).first
            return Task {
                await manager.logOutReturningRedirectURL(session, forHost: info.host, returningTo: returnURL)
            }
        }
        var urls: [String] = []
        for logout in logouts { if let url = await logout.value { urls.append(url) } }
        let cookies = names.sorted().map { OIDCCookies.setCookieHeader($0, [], maxAgeSeconds: 0) }
        let response =
            urls.first.map { self.redirect(to: $0, cookies: cookies) } ?? self.signedOutPage(cookies: cookies)
        return .customResponse(response, cause: logouts.isEmpty ? "no active session" : "signed out")
    }

    private var signOutPath: String { String(decoding: self.endpointPaths.signOut, as: UTF8.self) }

    // MARK: Responses

    func forbiddenPage(_ user: String) -> RouteGeneratedResponse {
        let advice = "You are signed in as \(user). If you need access, contact the site administrator."
        return Self.htmlPage(403, "Access denied", advice, link: ("Sign out", self.signOutPath))
    }

    private static func signedOutPage(cookies: [RawHeader]) -> RouteGeneratedResponse {
        let advice = "You may still be signed in to your identity provider."
        return self.htmlPage(
            200,
            "You are signed out of this site",
            advice,
            link: ("Sign in again", "/"),
            cookies: cookies
        )
    }

    private static func failureVerdict(_ failure: OIDCError, retryPath: String) -> Authentication.Verdict {
        guard case .unavailable = failure else {
            return self.failureVerdict(
                status: 403,
                title: "Login failed",
                advice: "The login attempt was rejected.",
                retryPath: retryPath,
                cause: failure.message
            )
        }
        let advice = "The identity provider is unavailable. Please try again in a few minutes."
        return self.failureVerdict(
            status: 503,
            title: "Login temporarily unavailable",
            advice: advice,
            retryPath: retryPath,
            cause: failure.message
        )
    }

    private static func failureVerdict(
        status: Int,
        title: String,
        advice: String,
        retryPath: String,
        cause: String
    )
        -> Authentication.Verdict
    {
        // The `/.` prefix keeps a path that starts with `//` from being read as a host.
        .customResponse(self.htmlPage(status, title, advice, link: ("Try again", "/." + retryPath)), cause: cause)
    }

    private static func htmlPage(
        _ status: Int,
        _ title: String,
        _ advice: String,
        link: (text: String, target: String),
        cookies: [RawHeader] = []
    ) -> RouteGeneratedResponse {
        let metadata = ErrorResponseInfo(
            status: status,
            phrase: "\(ReasonPhrase.forStatus(status))",
            reason: "",
            time: WallClock.now.rfc3339Timestamp + "Z",
            requestID: ""
        )
        let type: RawHeader = ("Content-Type", Array("text/html; charset=utf-8".utf8))
        return self.makeResponse(
            status,
            cookies + [type],
            body: DefaultErrorPage.htmlPage(metadata, title: title, advice: advice, link: link)
        )
    }

    /// Redirects with 303, so that browsers do not resubmit a form (RFC 9700 section 4.12).
    private static func redirect(to url: String, cookies: [RawHeader]) -> RouteGeneratedResponse {
        self.makeResponse(303, cookies + [("Location", Array(url.utf8))], body: "")
    }

    private static func makeResponse(_ status: Int, _ headers: [RawHeader], body: String) -> RouteGeneratedResponse {
        var head = ByteBuffer(string: "HTTP/1.1 \(status) \(ReasonPhrase.forStatus(status))\r\n")
        for field in headers { head.write(field) }
        head.writeString(
            "Cache-Control: no-store\r\nReferrer-Policy: no-referrer\r\nContent-Length: \(body.utf8.count)\r\n"
        )
        return RouteGeneratedResponse(status: status, head: head, body: ByteBuffer(string: body))
    }
}
