import ApusConfiguration
import Certificates
import HTTPWire
import Routing

/// Responds to ACME HTTP-01 challenges (RFC 8555 section 8.3).
///
/// Any node can respond, since the response depends only on the token and the shared ACME account.
final class ACMEChallengeFilter: HTTPFilter {
    private static let challengePathPrefix = Array("/.well-known/acme-challenge/".utf8)
    private static let tokenLengthRange = 16...256

    private let issuedCertificates: IssuedCertificates
    /// Whether the challenges for orders that Apus did not place are routed normally.
    private let routesOtherChallenges: Bool

    /// Returns nil for a listener that does not receive ACME challenges.
    ///
    /// A TLS listener receives them when a CDN redirects the CA to HTTPS. Its backends may have orders of their own.
    init?(_ issuedCertificates: IssuedCertificates?, listener: Listener, hasChallengeRoute: Bool) {
        guard let issuedCertificates, listener.servesACMEChallenges || listener.usesACME else { return nil }
        self.issuedCertificates = issuedCertificates
        self.routesOtherChallenges = hasChallengeRoute || listener.tls != nil
    }

    /// Whether a route explicitly matches the ACME HTTP-01 challenge path.
    static func isChallengePathMatched(by route: Route) -> Bool {
        switch route.match.path {
        case .exact(let path), .prefix(let path), .startsWith(let path): path.hasPrefix("/.well-known/acme-challenge")
        case .regex(let pattern): pattern.contains("acme-challenge")
        case nil: false
        }
    }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        self.response(to: request.path).map { .respond($0) } ?? .next
    }

    /// Returns the challenge response for a path, or nil if the request is routed normally.
    func response(to path: UnsafeRawBufferPointer) -> RouteGeneratedResponse? {
        guard Self.tokenLengthRange.contains(path.count - Self.challengePathPrefix.count),
            path.starts(with: Self.challengePathPrefix)
        else {
            return nil
        }
        let token = UnsafeRawBufferPointer(rebasing: path.dropFirst(Self.challengePathPrefix.count))
        guard ACMESyntax.isToken(token) else { return nil }
        let text = String(decoding: token, as: UTF8.self)
        return self.issuedCertificates.keyAuthorization(
            forToken: text,
            requiresPendingOrder: self.routesOtherChallenges
        )
        .map {
            response in
            let headers = "Content-Type: text/plain\r\nContent-Length: \(response.utf8.count)\r\n"
            return RouteGeneratedResponse(
                status: 200,
                head: Array("HTTP/1.1 200 OK\r\n\(headers)".utf8),
                body: Array(response.utf8)
            )
        }
    }
}
