import ApusConfiguration
import Certificates
import HTTPWire
import Routing

/// Answers the HTTP challenges by which certificate authorities check that a name leads to these nodes (RFC 8555, 8.3).
///
/// Every node can answer: the answer follows from the question and from the account, which all of them have.
struct ChallengeResponder: Sendable {
    private static let path = Array("/.well-known/acme-challenge/".utf8)
    private static let tokenSize = 16...256

    private let issued: IssuedCertificates
    /// Whether a route names the path, and gets what does not belong to an order of these nodes.
    private let isRouted: Bool

    /// What answers at a listener; nil for one to which authorities do not come.
    init?(_ issued: IssuedCertificates?, listener: Listener, isRouted: Bool) {
        guard let issued, listener.answersAuthorities else { return nil }
        (self.issued, self.isRouted) = (issued, isRouted)
    }

    /// Whether a route names the path.
    static func isNamed(by route: Route) -> Bool {
        switch route.match.path {
        case .exact(let path), .prefix(let path): path.hasPrefix("/.well-known/acme-challenge")
        case .regex(let pattern): pattern.contains("acme-challenge")
        case nil: false
        }
    }

    /// The answer to a request for a path; nil for one that is routed as usual.
    func answer(to path: UnsafeRawBufferPointer) -> RouteAnswer? {
        guard Self.tokenSize.contains(path.count - Self.path.count), path.starts(with: Self.path) else { return nil }
        let token = UnsafeRawBufferPointer(rebasing: path.dropFirst(Self.path.count))
        guard FieldText.isToken(token) else { return nil }
        let text = String(decoding: token, as: UTF8.self)
        return self.issued.answer(to: text, isExpected: self.isRouted).map { answer in
            let fields = "Content-Type: text/plain\r\nContent-Length: \(answer.utf8.count)\r\n"
            return RouteAnswer(
                status: 200,
                head: Array("HTTP/1.1 200 OK\r\n\(fields)".utf8),
                body: Array(answer.utf8)
            )
        }
    }
}
