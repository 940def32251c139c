import HTTPWire
import Routing

/// Determines the origin in the browser's address bar, which a trusted proxy may have replaced in `Host`.
enum BrowserFacingOriginResolver {
    private static let forwardedHostHeader = RequestHeaderLookup("x-forwarded-host")

    /// Returns the scheme, host and optional port, where `host` is the request's own lowercase host.
    static func origin(of request: RequestView, host: String) -> String {
        let (client, authority) = (request.client, self.authority(of: request, host: host))
        let origin = "\(client.scheme)://\(authority)"
        let hasPort = authority.contains(":") && !authority.hasSuffix("]")
        let port = client.forwardedDestinationPort
        return hasPort || port == 0 || port == (client.isSecure ? 443 : 80) ? origin : "\(origin):\(port)"
    }

    private static func authority(of request: RequestView, host: String) -> String {
        // Prefer `Host` if the proxy reports the same host without its port, as nginx's `$host` does.
        guard let reported = self.trustedForwardedHost(in: request), reported != host, !host.hasPrefix(reported + ":")
        else {
            return host
        }
        // Providers compare redirect URIs as strings, and browsers omit the default port.
        let defaultPort = request.client.isSecure ? ":443" : ":80"
        return String(reported.dropLast(reported.hasSuffix(defaultPort) ? defaultPort.count : 0))
    }

    /// Returns the first host in a trusted `X-Forwarded-Host` header, or nil if it has characters that are invalid in a
    /// host and port.
    private static func trustedForwardedHost(in request: RequestView) -> String? {
        let list = self.forwardedHostHeader.withFirstValue(in: request) { $0.map(OIDCLoginFlow.normalizedHost) }
        guard let host = list?.prefix(while: { $0 != "," && $0 != " " }), !host.isEmpty,
            host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-._:[]".contains($0)) })
        else { return nil }
        return String(host)
    }
}
