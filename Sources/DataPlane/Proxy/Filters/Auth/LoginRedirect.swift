import ApusConfiguration
import Base
import HTTPWire
import NIOCore
import Routing

/// Auth services that are recognized by their endpoint path.
enum ForwardAuthServiceStyle {
    /// A service that reads the original request from `X-Original-URL`, the nginx convention.
    case nginxStyle
    /// A service that reads the original request from `X-Forwarded-Uri`, the Traefik and Caddy convention.
    case traefikStyle

    /// Recognizes an auth service by its endpoint path, or returns nil if the path is unknown.
    init?(_ service: Route.ForwardAuth) {
        let path = service.path.prefix { $0 != "?" }
        func pathHasSuffix(_ suffixes: String...) -> Bool { suffixes.contains { path.hasSuffix($0) } }
        if pathHasSuffix("/api/authz/auth-request", "/outpost.goauthentik.io/auth/nginx") {
            self = .nginxStyle
        } else if pathHasSuffix(
            "/api/authz/forward-auth",
            "/api/verify",
            "/outpost.goauthentik.io/auth/traefik",
            "/outpost.goauthentik.io/auth/caddy",
            "/oauth2/auth"
        ) {
            self = .traefikStyle
        } else {
            return nil
        }
    }
}

/// Decides which clients are redirected to the login page (`login_for`).
struct LoginRedirectPolicy: Sendable {
    private static let fetchModeHeader = RequestHeaderLookup("sec-fetch-mode")
    private static let requestedWithHeader = RequestHeaderLookup("x-requested-with")

    private let clientsToRedirect: Route.ForwardAuth.LoginAudience

    init(_ policy: Route.ForwardAuth.LoginAudience) { self.clientsToRedirect = policy }

    func shouldRedirect(_ request: RequestView) -> Bool {
        switch self.clientsToRedirect {
        case .all: true
        case .none: false
        case .browsers: Self.isBrowserNavigation(request)
        }
    }

    /// Whether the request is a browser navigation rather than a script or API call.
    private static func isBrowserNavigation(_ request: RequestView) -> Bool {
        func value(_ field: RequestHeaderLookup) -> String? {
            field.withFirstValue(in: request) { $0.map { String(decoding: $0, as: UTF8.self).lowercased() } }
        }
        // Check the value of `X-Requested-With`, not just its presence, since Android WebViews set it to their app's
        // name.
        if value(self.requestedWithHeader) == "xmlhttprequest" { return false }
        if let mode = value(self.fetchModeHeader) { return mode == "navigate" }
        return request.parser.joinedValues(of: "accept", in: request.headBytes).withUnsafeBytes(
            LocalResponseFormat.prefersHTML
        )
    }
}

/// Redirects clients that the auth service rejects with 401 to `login_url`.
struct LoginRedirect: Sendable {
    private let loginURL: String
    private let redirectPolicy: LoginRedirectPolicy
    /// Endpoint path fragments of the services that require an absolute return URL: Authelia and authentik.
    private static let pathsNeedingAbsoluteReturnURL = ["/api/authz/", "/api/verify", "goauthentik.io/"]
    /// Whether the URL to return to after login is sent as a path instead of an absolute URL.
    ///
    /// If nil, a path is sent when the login page has the same origin as the request.
    private let usesRelativeReturnURL: Bool?

    init(_ loginURL: String, _ service: Route.ForwardAuth, for policy: LoginRedirectPolicy) {
        self.loginURL = loginURL
        self.redirectPolicy = policy
        self.usesRelativeReturnURL =
            switch service.returnTarget {
            case .path: true
            case .url: false
            // Force an absolute return URL only for services that require one, since oauth2-proxy accepts it only for
            // allowlisted hosts.
            case nil: Self.pathsNeedingAbsoluteReturnURL.contains { service.path.contains($0) } ? false : nil
            }
    }

    func shouldRedirect(_ request: RequestView) -> Bool { self.redirectPolicy.shouldRedirect(request) }

    /// Builds the redirect to the login page.
    ///
    /// The return URL is passed in the query parameter `rd`, which Authelia, authentik and oauth2-proxy read.
    ///
    /// - Parameters:
    ///   - request: The client's request.
    ///   - host: The requested host, with its port if given.
    ///   - pathAndQuery: The requested path and query.
    ///   - absoluteURL: The absolute request URL.
    ///   - cookies: The cookies set by the auth service.
    /// - Returns: The redirect response.
    func redirectResponse(
        for request: RequestView,
        host: String,
        pathAndQuery: [UInt8],
        absoluteURL: [UInt8],
        cookies: [RawHeader]
    ) -> RouteGeneratedResponse {
        // After a 302, the client could repeat a method other than GET at the login page.
        let status = [.get, .head].contains(request.parser.request.method) ? 302 : 303
        var head = ByteBuffer(string: "HTTP/1.1 \(status) \(ReasonPhrase.forStatus(status))\r\nLocation: ")
        head.writeString(self.expandedLoginURL(for: request, host: host, uri: pathAndQuery))
        head.writeString(self.loginURL.contains("?") ? "&rd=" : "?rd=")
        let usesRelativeReturnURL =
            self.usesRelativeReturnURL ?? self.isSameOrigin("\(request.client.scheme)://\(host)")
        head.writeString(PercentEncoding.encodeURLComponent(usesRelativeReturnURL ? pathAndQuery : absoluteURL))
        head.writeString("\r\nCache-Control: no-store\r\nContent-Length: 0\r\n")
        for cookie in cookies { head.write(("Set-Cookie", cookie.value)) }
        return RouteGeneratedResponse(status: status, head: head, body: ByteBuffer())
    }

    /// The login URL, with percent-encoded values for the variables in its query.
    private func expandedLoginURL(for request: RequestView, host: String, uri: [UInt8]) -> String {
        guard self.loginURL.contains("$"), let start = self.loginURL.firstIndex(of: "?") else { return self.loginURL }
        let values = [
            "${method}": Array(request.parser.request.methodName.slice(of: request.headBytes)),
            "${scheme}": Array("\(request.client.scheme)".utf8),
            "${host}": Array(request.parser.request.host.slice(of: request.headBytes)),
            "${authority}": Array(host.utf8),
            "${uri}": uri,
        ]
        var query = String(self.loginURL[start...])
        for (variable, value) in values { query.replace(variable, with: PercentEncoding.encodeURLComponent(value)) }
        return self.loginURL[..<start] + query
    }

    /// Whether the login page is on `origin` (scheme and host).
    private func isSameOrigin(_ origin: String) -> Bool {
        if self.loginURL.hasPrefix("/") { return true }
        let rest = self.loginURL.lowercased().dropFirst(origin.count)
        return self.loginURL.lowercased().hasPrefix(origin.lowercased())
            && (rest.first.map { "/?".contains($0) } ?? true)
    }
}
