import NIOHTTP1

/// Restricts the local dashboard proxy to the browser that opened the login link printed by `apus dashboard`.
///
/// The link's single-use token is exchanged for a session cookie. Cookies are not isolated by port, so it is scoped to
/// a secret path prefix, which keeps other servers on the same IP address from receiving it.
struct DashboardSession: Sendable {
    /// The result of authorizing a request.
    enum AuthorizationResult: Equatable {
        /// Forward the request to this path on the node.
        case forward(path: String)
        /// The browser opened the link that `apus dashboard` printed, so set the cookie and redirect to the dashboard.
        case startSession
        case reject(HTTPResponseStatus, String)
    }

    /// The secret prefix of all dashboard paths.
    let pathPrefix: String
    /// The value of the session cookie that authenticates the browser.
    private let cookieSecret: String
    /// The token in the link that `apus dashboard` prints, or nil once the link has been opened.
    private var oneTimeLoginToken: String?

    /// Creates a dashboard session.
    ///
    /// The path prefix, link token and cookie secret must be unguessable.
    init(pathPrefix: String, singleUseLinkToken: String, cookieSecret: String) {
        self.pathPrefix = "/\(pathPrefix)/"
        self.oneTimeLoginToken = singleUseLinkToken
        self.cookieSecret = cookieSecret
    }

    /// Creates a dashboard session with random secrets, and returns it with the path of its single-use login link.
    static func makeWithOneTimeLoginLink() -> (session: DashboardSession, link: String) {
        let (pathPrefix, key) = (AdminTokens.randomToken(), AdminTokens.randomToken())
        let session = DashboardSession(
            pathPrefix: pathPrefix,
            singleUseLinkToken: key,
            cookieSecret: AdminTokens.randomToken()
        )
        return (session, "\(session.pathPrefix)?key=\(key)")
    }

    /// The `Set-Cookie` value, which scripts and other sites cannot use.
    var setCookieHeaderValue: String { "apus=\(cookieSecret); Path=\(pathPrefix); HttpOnly; SameSite=Strict" }

    mutating func authorize(_ request: ControlRequest) -> AuthorizationResult {
        let hosts = request.headers["Host"]
        // Accept only an IP address or `localhost` as the Host header, to prevent DNS rebinding.
        guard hosts.count == 1, let host = hosts.first, AdminAccessPolicy.isIPOrLocalhost(host) else {
            return .reject(.forbidden, "to open the dashboard, use an IP address or localhost")
        }
        guard request.path.hasPrefix(pathPrefix) else {
            return .reject(.notFound, "use the link that 'apus dashboard' printed")
        }
        let hasValidCookie = request.headers["Cookie"].contains { header in
            header.split(separator: ";").contains { pair in
                let pair = pair.drop { $0 == " " }
                return pair.hasPrefix("apus=") && constantTimeEquals(cookieSecret, pair.dropFirst("apus=".count))
            }
        }
        if request.method == .GET, request.path == pathPrefix, request.query.hasPrefix("key=") {
            if let oneTimeLoginToken, constantTimeEquals(oneTimeLoginToken, request.query.dropFirst("key=".count)) {
                self.oneTimeLoginToken = nil
                return .startSession
            }
            if hasValidCookie { return .startSession }
            return .reject(.forbidden, "this link has already been used; restart 'apus dashboard' for a new one")
        }
        guard hasValidCookie else { return .reject(.forbidden, "use the link that 'apus dashboard' printed") }
        guard isSameOrigin(request, host: host) else {
            return .reject(.forbidden, "cross-origin requests are not allowed")
        }
        return .forward(path: "/" + request.path.dropFirst(pathPrefix.count))
    }

    /// Whether a request comes from the dashboard itself or from direct navigation.
    private func isSameOrigin(_ request: ControlRequest, host: String) -> Bool {
        let site = request.headers.first(name: "Sec-Fetch-Site") ?? "same-origin"
        guard site == "same-origin" || site == "none" else { return false }
        let origins = request.headers["Origin"]
        return request.method == .GET && origins.isEmpty || origins == ["http://\(host)"]
    }

    private func constantTimeEquals(_ expected: String, _ presented: Substring) -> Bool {
        AdminTokens.constantTimeEquals(Array(expected.utf8), Array(presented.utf8))
    }
}
