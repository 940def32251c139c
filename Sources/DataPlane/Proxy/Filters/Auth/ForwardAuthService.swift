import ApusConfiguration
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Implements `forward_auth`: an external service authorizes each request based on its headers.
final class ForwardAuthService: Sendable {
    /// The auth response headers that are copied to the backend request.
    private let authHeaderNamesCopiedToBackend: [String]
    /// The subrequest up to the value of `Host`.
    private let subrequestStart: [UInt8]
    /// The `Host` of the subrequest.
    ///
    /// Nil uses the client's.
    private let subrequestHost: String?
    private let loginRedirect: LoginRedirect?
    private let loginRedirectPolicy: LoginRedirectPolicy
    /// Lowercase names of the request headers to send to the service, or nil for all.
    private let headerNamesSentToAuthService: Set<String>?
    /// The alternative spellings of header names that the route's `remove_variants` also strips from auth subrequests.
    private let headerNameVariantsToStrip: HeaderNameSpellingMatcher?
    /// The headers that carry the original method and URL.
    private let originalMethodAndURLHeaders: [OriginalRequestHeader]
    private let preAuthRequestChanges: RequestChangesBeforeForwardAuth?
    /// Routes every subrequest to the service's pool.
    let router: Router

    init(_ service: Route.ForwardAuth, withholding variants: HeaderNameSpellingMatcher?) throws {
        self.headerNameVariantsToStrip = variants
        self.authHeaderNamesCopiedToBackend = service.copiedResponseHeaders
        self.subrequestStart = Array("GET \(service.path) HTTP/1.1\r\nHost: ".utf8)
        self.preAuthRequestChanges = service.precedingChanges
        self.subrequestHost = service.host
        self.loginRedirectPolicy = LoginRedirectPolicy(service.loginRedirectAudience)
        self.loginRedirect = service.loginURL.map {
            LoginRedirect($0, service, for: LoginRedirectPolicy(service.loginRedirectAudience))
        }
        self.headerNamesSentToAuthService = service.sentRequestHeaders.map { Set($0.map { $0.lowercased() }) }
        self.originalMethodAndURLHeaders = OriginalRequestHeader.all(for: service)
        // Attach the header changes to the auth subrequest's internal route, so that they also override the forwarding
        // headers that Apus generates.
        var route = Route(catchAllTo: service.poolIndex)
        if let changes = service.precedingChanges {
            route.requestHeaders = changes.headerChanges { name in
                Self.isHostFramingOrHopByHop(Array(name.utf8).withUnsafeBytes { KnownHeader($0) })
            }
        }
        self.router = try Router([route])
    }

    // MARK: The request to the service

    /// Builds the auth subrequests, all of which the service must accept.
    ///
    /// A route configured by Traefik labels needs two if Traefik and Apus would rewrite the path differently, so that
    /// both paths are authorized.
    func subrequests(for request: RequestView) -> [ByteBuffer] {
        ForwardAuthRequestPath.pathsToAuthorize(for: request.path, after: self.preAuthRequestChanges).map {
            self.makeSubrequest(for: request, path: $0)
        }
    }

    /// Builds the auth subrequest: a GET with the client's headers, except body and hop-by-hop headers.
    ///
    /// The original method, URI and URL are added in the headers that Traefik, Caddy and the documented nginx setups
    /// use. A known service gets only the ones it reads, because a long URL could overflow its header buffer.
    private func makeSubrequest(for request: RequestView, path: ForwardAuthRequestPath) -> ByteBuffer {
        let (parser, bytes) = (request.parser, request.headBytes)
        var head: [UInt8] = []
        head.reserveCapacity(parser.headLength + 512)
        head += self.subrequestStart
        let originalHost: String = Self.originalHost(of: request)
        head.append(text: self.subrequestHost ?? originalHost)
        head.append(literal: "\r\nConnection: close\r\n")
        let identityNames: HeaderNameSet? = request.identityHeaders?.ignoredClientHeaderNames
        for index in 0..<parser.headerCount {
            let field = parser.header(index)
            let name: UnsafeRawBufferPointer = field.name.slice(of: bytes)
            // Drop client-supplied identity headers, which the service might trust.
            guard identityNames?.contains(name) != true, self.shouldForwardHeader(named: name, field.knownHeader) else {
                continue
            }
            head.append(bytes: field.line.slice(of: bytes))
        }
        if !path.strippedPrefix.isEmpty { head.appendHeader("X-Forwarded-Prefix", text: path.strippedPrefix) }
        let (uri, url) = Self.originalTarget(of: request, host: originalHost, subrequestPath: path.bytes)
        for header in self.originalMethodAndURLHeaders {
            header.rawValue.withBytes { name in
                switch header {
                case .forwardedMethod, .originalMethod:
                    head.appendHeader(name, parser.request.methodName.slice(of: bytes))
                case .forwardedURI, .originalURI: uri.withUnsafeBytes { head.appendHeader(name, $0) }
                case .originalURL: url.withUnsafeBytes { head.appendHeader(name, $0) }
                }
            }
        }
        head.append(literal: "\r\n")
        return ByteBuffer(bytes: head)
    }

    /// A header that describes the original request to the service.
    private enum OriginalRequestHeader: String, CaseIterable {
        case forwardedMethod = "X-Forwarded-Method"
        case forwardedURI = "X-Forwarded-Uri"
        case originalMethod = "X-Original-Method"
        case originalURL = "X-Original-URL"
        case originalURI = "X-Original-URI"

        static func all(for service: Route.ForwardAuth) -> [Self] {
            if let names = service.sentRequestHeaders?.map({ $0.lowercased() }) {
                return self.allCases.filter { header in
                    [.forwardedMethod, .forwardedURI].contains(header) || names.contains(header.rawValue.lowercased())
                }
            }
            return switch ForwardAuthServiceStyle(service) {
            case .nginxStyle: [.originalMethod, .originalURL]
            case .traefikStyle: [.forwardedMethod, .forwardedURI]
            case nil: self.allCases
            }
        }
    }

    /// Returns the path with the request's query, and the absolute URL.
    private static func originalTarget(of request: RequestView, host: String, subrequestPath: [UInt8]) -> (
        uri: [UInt8], url: [UInt8]
    ) {
        let head = request.parser.request
        var origin: [UInt8] = []
        origin.reserveCapacity(16 + host.utf8.count + subrequestPath.count + head.query.count)
        origin.append(literal: request.client.isSecure ? "https://" : "http://")
        origin.append(text: host)
        // `OPTIONS *` targets the whole server, so its URL has no path (RFC 9110 section 7.1).
        let hasPath = head.targetForm != .asterisk && !head.path.isEmpty
        if head.method == .options, !hasPath, !head.hasQuery { return (Array("*".utf8), origin) }
        var uri = subrequestPath
        if head.hasQuery {
            uri.append(UInt8(ascii: "?"))
            uri.append(bytes: head.query.slice(of: request.headBytes))
        }
        origin += uri
        return (uri, origin)
    }

    private static let forwardedHostHeader = RequestHeaderLookup("x-forwarded-host")

    /// Returns the original host: the first `X-Forwarded-Host` from a trusted proxy, or else the request's host.
    private static func originalHost(of request: RequestView) -> String {
        self.forwardedHostHeader.withFirstValue(in: request) { value in
            String(decoding: (value ?? request.requestedHost).prefix { $0 != UInt8(ascii: ",") }, as: UTF8.self)
        }
    }

    /// Headers not sent to the service: body headers, conditional headers and those that Apus sets itself.
    private static let excludedHeaders = HeaderNameSet([
        "if-match", "if-none-match", "if-modified-since", "if-unmodified-since", "if-range", "range", "content-type",
        "content-encoding", "x-original-method", "x-original-url", "x-original-uri", "accept-encoding",
    ])

    /// Whether a header controls routing, framing or the connection, and so never passes to a subrequest.
    private static func isHostFramingOrHopByHop(_ header: KnownHeader) -> Bool {
        switch header {
        case .host, .contentLength, .transferEncoding, .connection, .keepAlive, .proxyConnection, .te, .upgrade,
            .expect, .trailer, .maxForwards:
            true
        default: false
        }
    }

    private func shouldForwardHeader(named name: UnsafeRawBufferPointer, _ knownHeader: KnownHeader) -> Bool {
        guard !Self.isHostFramingOrHopByHop(knownHeader), EffectiveClientInfo().trusts(knownHeader) else {
            return false
        }
        return !Self.excludedHeaders.contains(name) && self.headerNameVariantsToStrip?.contains(name) != true
            && self.headerNamesSentToAuthService?.contains(String(lowercase: name)) != false
    }

    // MARK: The service's response

    /// Maps the service's response to a verdict on the request.
    func verdict(from response: ForwardAuthResponse, for request: RequestView) -> Authentication.Verdict {
        let cookies = response.headers(named: "Set-Cookie")
        switch response.status {
        case 200..<300:
            let lines: [RawHeader] = self.authHeaderNamesCopiedToBackend.flatMap(response.headers(named:))
            return .admitted(AuthenticatedClient(lines), cookies: cookies)
        case 401:
            guard let loginRedirect = self.loginRedirect, loginRedirect.shouldRedirect(request) else { break }
            let host = Self.originalHost(of: request)
            let (uri, url) = Self.originalTarget(of: request, host: host, subrequestPath: Array(request.path))
            return .customResponse(
                loginRedirect.redirectResponse(
                    for: request,
                    host: host,
                    pathAndQuery: uri,
                    absoluteURL: url,
                    cookies: cookies
                ),
                cause: response.rejectionReason
            )
        case 301, 302, 303, 307, 308:
            // An API client would follow the redirect and mistake the login page for the requested resource.
            if !self.loginRedirectPolicy.shouldRedirect(request) {
                return .rejected(cause: response.rejectionReason, challenge: nil)
            }
        case 300..<500: break
        default: return .unavailable(response.rejectionReason)
        }
        return .customResponse(response.responseForClient, cause: response.rejectionReason)
    }
}
