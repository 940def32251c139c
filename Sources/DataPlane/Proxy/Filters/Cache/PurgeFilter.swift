import ApusConfiguration
import Base
import Caching
import HTTPWire
import Routing

/// Responds to HTTP `PURGE` requests on a listener with `purge_from`.
final class PurgeFilter: HTTPFilter {
    /// The response to a `PURGE` request, and what it purges.
    struct Verdict {
        let status: Int
        let message: String
        var keys: [PurgeKey] = []

        var response: RouteGeneratedResponse {
            let head: String =
                "HTTP/1.1 \(self.status) \(ReasonPhrase.forStatus(self.status))\r\n"
                + "Content-Type: text/plain\r\nContent-Length: \(self.message.utf8.count + 1)\r\n"
            return RouteGeneratedResponse(
                status: self.status,
                head: Array(head.utf8),
                body: Array("\(self.message)\n".utf8)
            )
        }
    }

    private let cache: ResponseCache
    private let clients: AddressSet

    init(_ cache: ResponseCache, clients: AddressSet) { (self.cache, self.clients) = (cache, clients) }

    /// Returns nil if the listener forwards `PURGE`.
    convenience init?(_ cache: ResponseCache?, listener: Listener) {
        guard let cache, !listener.purgeClients.isEmpty else { return nil }
        self.init(cache, clients: AddressSet(listener.purgeClients))
    }

    func perLoopCopy() -> any HTTPFilter { PurgeFilter(self.cache, clients: self.clients) }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard context.method == .other, let verdict = self.verdict(for: request) else { return .next }
        if !verdict.keys.isEmpty { self.cache.purgeEverywhere(verdict.keys) }
        // Applications rarely read the response, so only the log tells the operator.
        if verdict.status != 200, self.clients.contains(request.client.address) {
            let url: String = request.normalizedHost + URLRedactor().redacted(request.path)
            self.cache.rejectionHandler(
                RejectedPurge(client: request.client.addressString, url: url, reason: verdict.message)
            )
        }
        return .respond(verdict.response)
    }

    /// Judges a request without purging; nil if it has another method.
    func verdict(for request: RequestView) -> Verdict? {
        guard request.parser.request.methodName.slice(of: request.headBytes).elementsEqual("PURGE".utf8) else {
            return nil
        }
        guard self.clients.contains(request.client.address) else {
            return Verdict(status: 403, message: "the client is not in purge_from")
        }
        if let reason = Self.relayProblem(of: request) { return Verdict(status: 403, message: reason) }
        guard !request.requestedHost.isEmpty else { return Verdict(status: 400, message: "name the site in Host") }
        var url: RequestURL = RequestURL()
        url.read(request)
        let scope: PurgeScope = PurgeScope(path: String(decoding: request.path, as: UTF8.self), head: request.headBytes)
        let keys: [PurgeKey] = url.hosts(with: request.headBytes).compactMap(scope.key)
        let remedy: String = "purge a URL, or a prefix that ends in /*"
        return switch scope {
        case .url, .prefix: Verdict(status: 200, message: "purged", keys: keys)
        case .pattern: Verdict(status: 400, message: "patterns are not supported; \(remedy)", keys: keys)
        case .header(let name): Verdict(status: 400, message: "purging by \(name) is not supported; \(remedy)")
        }
    }

    /// Returns why the client's address may be that of a proxy that relays someone else's request, if it may.
    private static func relayProblem(of request: RequestView) -> String? {
        let (client, lines): (EffectiveClientInfo, HeaderLines) = (request.client, HeaderLines(request.headBytes))
        guard !client.isFromClientIPHeader else { return nil }
        guard let proxies = request.trustedProxies else {
            return lines.first { !client.trusts($0.knownHeader) || $0.knownHeader == .via }.map {
                "\(String(decoding: $0.name, as: UTF8.self)) is accepted only from trusted_proxies"
            }
        }
        // A proxy's own address stands in for a client that it reports as `unknown`, or in a header that is not trusted.
        let reports: [HeaderLines.Line] = lines.filter {
            [.xForwardedFor, .forwarded, .xRealIP].contains($0.knownHeader)
        }
        guard !reports.isEmpty, proxies.contains(client.address) else { return nil }
        let separators: String = client.address?.isIPv4 == true ? ",; \t\"=[]:" : ",; \t\"=[]"
        let isReported: Bool = reports.flatMap { $0.value.split(whereSeparator: separators.utf8.contains) }.contains {
            client.address != nil && IPAddress(text: UnsafeRawBufferPointer(rebasing: $0)) == client.address
        }
        // With a hop count, the list may be too short to name the client, and its entries are then the visitor's own.
        if isReported, proxies.hops == nil || client.isForwarded { return nil }
        return "the proxy reports no client address that Apus trusts; send X-Forwarded-For"
    }
}

/// A `PURGE` request from an address in `purge_from` that was not honored.
package struct RejectedPurge: Sendable {
    package let client: String
    /// The host and the path.
    package let url: String
    package let reason: String
}
