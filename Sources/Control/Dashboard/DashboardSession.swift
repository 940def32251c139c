import NIOHTTP1

/// Restricts ``DashboardProxy`` to the browser that opened its link, keeping out other users of the host.
///
/// The link's single-use key is exchanged for a cookie scoped to a secret path prefix. Other programs listening on the
/// same IP address never receive the cookie, because only the link contains that prefix.
struct DashboardSession: Sendable {
    /// The result of authorizing a request.
    enum AuthorizationResult: Equatable {
        /// Forward the request to this path on the node.
        case forward(path: String)
        /// The link was opened.
        ///
        /// Set the cookie and redirect to the dashboard.
        case startSession
        case reject(HTTPResponseStatus, String)
    }

    /// The secret prefix of all dashboard paths.
    let pathPrefix: String
    /// The value of the cookie.
    private let secret: String
    /// The link's single-use key, or nil once it has been used.
    private var key: String?

    /// Creates a dashboard session.
    ///
    /// The path prefix, link key and cookie secret must be unguessable.
    init(pathPrefix: String, key: String, secret: String) {
        self.pathPrefix = "/\(pathPrefix)/"
        self.key = key
        self.secret = secret
    }

    /// Creates a session with random secrets, and returns it with the link's path.
    static func random() -> (visitor: DashboardSession, link: String) {
        let (pathPrefix, key) = (randomToken(), randomToken())
        let visitor = DashboardSession(pathPrefix: pathPrefix, key: key, secret: randomToken())
        return (visitor, "\(visitor.pathPrefix)?key=\(key)")
    }

    /// The `Set-Cookie` value, which scripts and other sites cannot use.
    var cookie: String { "apus=\(secret); Path=\(pathPrefix); HttpOnly; SameSite=Strict" }

    mutating func authorize(_ request: ControlRequest) -> AuthorizationResult {
        let hosts = request.headers["Host"]
        // Prevents DNS rebinding.
        guard hosts.count == 1, let host = hosts.first, AdminAccessPolicy.isIPOrLocalhost(host) else {
            return .reject(.forbidden, "use an IP address or localhost")
        }
        guard request.path.hasPrefix(pathPrefix) else {
            return .reject(.notFound, "use the link that apus dashboard printed")
        }
        let hasValidCookie = request.headers["Cookie"].contains { header in
            header.split(separator: ";").contains { pair in
                let pair = pair.drop { $0 == " " }
                return pair.hasPrefix("apus=") && constantTimeEquals(secret, pair.dropFirst("apus=".count))
            }
        }
        if request.method == .GET, request.path == pathPrefix, request.query.hasPrefix("key=") {
            if let key, constantTimeEquals(key, request.query.dropFirst("key=".count)) {
                self.key = nil
                return .startSession
            }
            if hasValidCookie { return .startSession }
            return .reject(.forbidden, "this link has already been used; restart apus dashboard for a new one")
        }
        guard hasValidCookie else { return .reject(.forbidden, "use the link that apus dashboard printed") }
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

    private func constantTimeEquals(_ expected: String, _ given: Substring) -> Bool {
        AdminTokens.constantTimeEquals(Array(expected.utf8), Array(given.utf8))
    }

    /// 128 random bits.
    private static func randomToken() -> String {
        var random = SystemRandomNumberGenerator()
        return (0..<2).map { _ in
            let digits = String(random.next() as UInt64, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }.joined()
    }
}
