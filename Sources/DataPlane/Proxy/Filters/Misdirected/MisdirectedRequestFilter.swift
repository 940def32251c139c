import Certificates
import HTTPWire
import Routing

/// Rejects an HTTP/2 or HTTP/3 request for a host that another of the listener's certificates serves.
///
/// Browsers coalesce connections for all hosts that a certificate covers. After a 421 they retry on a separate
/// connection (RFC 9110 section 15.5.20). Trusted proxies are exempt, since they share connections between all hosts.
final class MisdirectedRequestFilter: HTTPFilter {
    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard let peer = context.stream?.clientInfo, peer.effectiveClient.trustedHeaders.isEmpty,
            peer.tls?.serverCertificate?.isMisdirected(request.parser.request.host.slice(of: request.headBytes)) == true
        else { return .next }
        return .reject(RequestRejection(.misdirected))
    }
}
