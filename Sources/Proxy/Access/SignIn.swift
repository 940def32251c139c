import ApusConfiguration
import Base
import HTTPWire
import NIOCore
import Routing

/// Services whose ways are known by the path at which they are asked.
enum KnownService {
    /// Reads `X-Original-URL`, as nginx can send it.
    case asByNginx
    /// Reads `X-Forwarded-Uri`, as Traefik and Caddy send it.
    case asByTraefik

    /// Nil for a service that is not known.
    init?(_ service: Route.ForwardAuth) {
        let path = service.path.prefix { $0 != "?" }
        func ends(_ endings: String...) -> Bool { endings.contains { path.hasSuffix($0) } }
        if ends("/api/authz/auth-request", "/outpost.goauthentik.io/auth/nginx") {
            self = .asByNginx
        } else if ends(
            "/api/authz/forward-auth",
            "/api/verify",
            "/outpost.goauthentik.io/auth/traefik",
            "/outpost.goauthentik.io/auth/caddy",
            "/oauth2/auth"
        ) {
            self = .asByTraefik
        } else {
            return nil
        }
    }
}

/// Who is led to a sign-in: `sign_in_for`.
struct SignInReaders: Sendable {
    private static let mode = RequestField("sec-fetch-mode")
    private static let requester = RequestField("x-requested-with")

    private let readers: Route.ForwardAuth.SignInFor

    init(_ readers: Route.ForwardAuth.SignInFor) { self.readers = readers }

    /// Whether whoever has sent a request can do something with a page.
    func include(_ request: RequestView) -> Bool {
        switch self.readers {
        case .all: true
        case .none: false
        case .browsers: Self.isPageWanted(by: request)
        }
    }

    /// Whether a browser asks for a page to show, and no script and no program.
    private static func isPageWanted(by request: RequestView) -> Bool {
        func value(_ field: RequestField) -> String? {
            field.withFirst(in: request) { $0.map { String(decoding: $0, as: UTF8.self).lowercased() } }
        }
        // Web views of Android have the name of their application there.
        if value(self.requester) == "xmlhttprequest" { return false }
        if let mode = value(self.mode) { return mode == "navigate" }
        return request.parser.list(of: "accept", in: request.bytes).withUnsafeBytes(AnswerFormat.isPageWanted)
    }
}

/// The page where people sign in whom a service does not know: `sign_in`.
struct SignIn: Sendable {
    private let place: String
    private let readers: SignInReaders
    /// Services that take nothing but whole URLs, by parts of the path at which they are asked: Authelia and authentik.
    private static let takeURLs = ["/api/authz/", "/api/verify", "goauthentik.io/"]
    /// Whether the page is told the path alone to which people come back; nil where that depends on its host.
    private let takesPath: Bool?

    init(_ place: String, _ service: Route.ForwardAuth, for readers: SignInReaders) {
        self.place = place
        self.readers = readers
        self.takesPath =
            switch service.returnsTo {
            case .path: true
            case .url: false
            // oauth2-proxy takes URLs only of hosts that it was told.
            case nil: Self.takeURLs.contains { service.path.contains($0) } ? false : nil
            }
    }

    func isWanted(by request: RequestView) -> Bool { self.readers.include(request) }

    /// Redirects a client to the page.
    ///
    /// The place to which it comes back is passed in the query parameter `rd`, which Authelia, authentik and oauth2-proxy read.
    ///
    /// - Parameters:
    ///   - request: The client's.
    ///   - host: The host that it asked, with its port if it named one.
    ///   - uri: Path and query that it asked for.
    ///   - url: The whole URL.
    ///   - cookies: What the service has set.
    /// - Returns: The answer.
    func redirect(
        _ request: RequestView,
        from host: String,
        uri: [UInt8],
        url: [UInt8],
        _ cookies: [FieldLine]
    ) -> RouteAnswer {
        // Another method than GET would be repeated there.
        let status = [.get, .head].contains(request.parser.request.method) ? 302 : 303
        var head = ByteBuffer(string: "HTTP/1.1 \(status) \(StatusPhrase.of(status))\r\nLocation: \(self.place)")
        head.writeString(self.place.contains("?") ? "&rd=" : "?rd=")
        let takesPath = self.takesPath ?? self.isAt("\(request.client.scheme)://\(host)")
        head.writeString(PercentText.escaped(takesPath ? uri : url))
        head.writeString("\r\nCache-Control: no-store\r\nContent-Length: 0\r\n")
        for cookie in cookies { head.write(("Set-Cookie", cookie.value)) }
        return RouteAnswer(status: status, head: head, body: ByteBuffer())
    }

    /// Whether the page is on a host, which is given with its scheme.
    private func isAt(_ origin: String) -> Bool {
        if self.place.hasPrefix("/") { return true }
        let rest = self.place.lowercased().dropFirst(origin.count)
        return self.place.lowercased().hasPrefix(origin.lowercased()) && (rest.first.map { "/?".contains($0) } ?? true)
    }
}
