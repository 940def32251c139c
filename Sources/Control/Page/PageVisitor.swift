import NIOHTTP1

/// Restricts ``PageRelay`` to the browser that opened its link, keeping out other users of the host.
///
/// The link's single-use key is exchanged for a cookie scoped to a secret path prefix. Other programs listening on the
/// same IP address never receive the cookie, because only the link contains that prefix.
struct DashboardSession: Sendable {
    /// The result of authorizing a request.
    enum Verdict: Equatable {
        /// Forward the request to this path on the node.
        case pass(path: String)
        /// The link was opened.
        ///
        /// Set the cookie and redirect to the dashboard.
        case welcome
        case refuse(HTTPResponseStatus, String)
    }

    /// The secret prefix of all dashboard paths.
    let folder: String
    /// The value of the cookie.
    private let secret: String
    /// The link's single-use key, or nil once it has been used.
    private var key: String?

    /// Creates a session.
    ///
    /// All three values must be unguessable.
    init(folder: String, key: String, secret: String) {
        self.folder = "/\(folder)/"
        self.key = key
        self.secret = secret
    }

    /// Creates a session with random secrets, and returns it with the link's path.
    static func random() -> (visitor: DashboardSession, link: String) {
        let (folder, key) = (randomText(), randomText())
        let visitor = DashboardSession(folder: folder, key: key, secret: randomText())
        return (visitor, "\(visitor.folder)?key=\(key)")
    }

    /// The `Set-Cookie` value, which scripts and other sites cannot use.
    var cookie: String { "apus=\(secret); Path=\(folder); HttpOnly; SameSite=Strict" }

    mutating func decide(_ request: ControlRequest) -> Verdict {
        let hosts = request.headers["Host"]
        // Prevents DNS rebinding.
        guard hosts.count == 1, let host = hosts.first, AdminAccessPolicy.isFixed(host) else {
            return .refuse(.forbidden, "use an IP address or localhost")
        }
        guard request.path.hasPrefix(folder) else { return .refuse(.notFound, "use the link that apus dashboard printed") }
        let isKnown = request.headers["Cookie"].contains { field in
            field.split(separator: ";").contains { pair in
                let pair = pair.drop { $0 == " " }
                return pair.hasPrefix("apus=") && isEqual(secret, pair.dropFirst("apus=".count))
            }
        }
        if request.method == .GET, request.path == folder, request.query.hasPrefix("key=") {
            if let key, isEqual(key, request.query.dropFirst("key=".count)) {
                self.key = nil
                return .welcome
            }
            if isKnown { return .welcome }
            return .refuse(.forbidden, "this link has already been used; restart apus dashboard for a new one")
        }
        guard isKnown else { return .refuse(.forbidden, "use the link that apus dashboard printed") }
        guard isOwnPage(request, host: host) else { return .refuse(.forbidden, "cross-origin requests are not allowed") }
        return .pass(path: "/" + request.path.dropFirst(folder.count))
    }

    /// Whether a request comes from the dashboard itself or from direct navigation.
    private func isOwnPage(_ request: ControlRequest, host: String) -> Bool {
        let site = request.headers.first(name: "Sec-Fetch-Site") ?? "same-origin"
        guard site == "same-origin" || site == "none" else { return false }
        let origins = request.headers["Origin"]
        return request.method == .GET && origins.isEmpty || origins == ["http://\(host)"]
    }

    private func isEqual(_ own: String, _ given: Substring) -> Bool {
        AdminTokens.areEqual(Array(own.utf8), Array(given.utf8))
    }

    /// 128 random bits.
    private static func randomText() -> String {
        var random = SystemRandomNumberGenerator()
        return (0..<2).map { _ in
            let digits = String(random.next() as UInt64, radix: 16)
            return String(repeating: "0", count: 16 - digits.count) + digits
        }.joined()
    }
}
