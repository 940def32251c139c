/// A hypothetical request or connection for `apus explain`, and the body of `POST /v1/explain`.
package struct RequestDryRunQuery: Codable, Sendable {
    package var url: String
    package var method: String?
    /// Header lines such as `Accept: text/html`.
    package var headers: [String]?
    package var body: String?
    /// The IP address from which the hypothetical client connects.
    package var client: String?
    /// The listener's name; nil selects the listener by the URL.
    package var listener: String?
    /// The protocols that a TLS client offers to a TCP listener.
    package var alpn: [String]?

    package enum CodingKeys: String, CodingKey, CaseIterable { case url, method, headers, body, client, listener, alpn }

    package init(url: String) { self.url = url }
}

/// The reason an ``RequestDryRunQuery`` is invalid, with the remedy.
package struct InvalidDryRunQueryError: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// How a node would handle an ``RequestDryRunQuery``.
package struct RequestDryRunReport: Codable, Sendable {
    package struct Route: Codable, Sendable {
        /// The route's 1-based position in its listener, as in metrics and the access log.
        package var number: Int
        package var source: String?
        package var match: String
        package var target: String
        /// Why the route does not match; nil for the matching route.
        package var reason: String?

        private enum CodingKeys: String, CodingKey { case number, source, match, target, reason }

        package init(number: Int, source: String?, match: String, target: String) {
            (self.number, self.source, self.match, self.target) = (number, source, match, target)
        }
    }

    package struct Filter: Codable, Sendable {
        package var name: String
        package var result: String

        private enum CodingKeys: String, CodingKey { case name, result }

        package init(name: String, result: String) { (self.name, self.result) = (name, result) }
    }

    package enum Outcome: String, Codable, Sendable {
        case forward
        case respond
        case close
        /// The outcome depends on the client's credentials, which `apus explain` never verifies.
        case unknown
    }

    /// The maximum length of ``skippedRoutes``.
    package static let maxSkippedRoutes = 20

    package var listener: String
    /// The client's address, after any forwarding headers of a trusted proxy.
    package var client: String
    /// Of the routes that were evaluated and skipped, those that came closest to matching.
    package var skippedRoutes: [Route] = []
    /// The total number of routes skipped before a match, including those not listed in `skippedRoutes`.
    package var skippedRouteCount = 0
    package var route: Route?
    package var filters: [Filter] = []
    package var outcome = Outcome.unknown
    package var pool: String?
    /// The route's `queue_priority`; nil if it is `normal`.
    package var queuePriority: String?
    /// The backend that `sticky.table` remembers for the key, or else the one that the key would get.
    package var stickyBackend: String?
    /// The parts of the cache key besides the listener and the route; nil if the request does not use the cache.
    package var cacheKey: [String]?
    /// The request line and headers that a backend would receive.
    package var request: [String]?
    /// The timeouts of a forwarded request or connection in seconds, by configuration key.
    package var timeouts: [String: Double]?
    /// The status code, if Apus would generate the response itself.
    package var status: Int?
    /// The `Location` header of a local response.
    package var location: String?
    package var reason: String?
    package var notes: [String] = []

    private enum CodingKeys: String, CodingKey {
        case listener, client, route, filters, outcome, pool, request, timeouts, status, location, reason, notes
        case queuePriority = "queue_priority"
        case stickyBackend = "sticky_backend"
        case cacheKey = "cache_key"
        case skippedRoutes = "skipped_routes"
        case skippedRouteCount = "skipped_route_count"
    }

    package init(listener: String, client: String) { (self.listener, self.client) = (listener, client) }
}
