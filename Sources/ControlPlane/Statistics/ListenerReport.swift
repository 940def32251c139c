package struct ListenerReport: Sendable, Equatable, Codable {
    package var name = ""
    /// The address that the listener is bound to.
    package var address = ""
    /// The listener's protocol: `http`, `tcp` or `udp`.
    package var protocolName = ""
    /// Whether clients connect to the listener over TLS.
    package var usesTLS = false
    /// Connection counters: accepted connections count as requests, and rejected or unanswered ones as failures.
    package var traffic = TrafficStats()
    /// A description of the listener's client limits.
    package var clientLimitDescription: String?
    package var routes: [RouteReport] = []
    /// Requests since startup by HTTP version; nil before the first request.
    package var requestsByHTTPVersion: [HTTPVersionCount]?

    // MARK: Local node only

    /// The open client connections or UDP sessions.
    package var openConnections = 0
    /// The open connections that were upgraded, for example to WebSocket.
    package var openTunnels = 0
    package var acceptedConnections = 0
    package var acceptFailures = 0
    /// The number of PROXY headers from peers that `accept_proxy` does not list.
    package var unexpectedProxyHeaders: Int = 0
    /// The clients that wait in the kernel's queue while the listener is at its `max_connections`.
    package var waitingClients: Int = 0
    /// The number of requests that Apus rejected or aborted before choosing a pool, by reason.
    package var errorsByReason: [String: Int] = [:]
    /// Redirects and fixed responses from routes, by status code.
    package var localResponsesByStatus: [String: Int] = [:]
    /// The number of 5xx responses that a route's `respond` asked for.
    package var configuredFailures: Int = 0
    /// TLS handshakes that were completed; nil for a listener without certificates.
    package var completedTLSHandshakes: Int?
    /// TLS handshakes that failed, by reason.
    package var handshakeFailuresByReason: [String: Int] = [:]
    /// HTTP/3 packets by outcome.
    package var http3PacketsByOutcome: [String: Int] = [:]
    /// The expiry of each CA's CRLs in Unix seconds, by CA name.
    package var crlExpiriesByCA: [String: Int] = [:]
    /// The proxied connections by backend; empty unless this is a TCP listener.
    package var tcpStatsByBackend: [BackendTCPStats] = []
    /// The datagram and session counters, or nil unless this is a UDP listener.
    package var udpStats: UDPStats?

    package init() {}

    private enum CodingKeys: String, CodingKey {
        case name, address, protocolName = "kind", traffic, clientLimitDescription = "limit", routes,
            requestsByHTTPVersion = "versions"
        case usesTLS = "tls"
    }

    package struct HTTPVersionCount: Sendable, Equatable, Codable {
        /// The HTTP version, such as `1.1` or `3`.
        package var version = ""
        package var requests = 0

        private enum CodingKeys: String, CodingKey { case version, requests }

        package init() {}

        package init(_ version: String, requests: Int) { (self.version, self.requests) = (version, requests) }
    }

    /// A tcp listener's connections to one backend.
    package struct BackendTCPStats: Sendable, Equatable {
        package var pool = ""
        package var backend = ""
        /// The number of currently open connections to the backend.
        package var openConnections = 0
        /// The number of connections opened to the backend since startup.
        package var totalConnections = 0
        /// Bytes received from clients.
        package var bytesReceived = 0
        /// Bytes sent from the backend to clients.
        package var bytesSent = 0

        package init() {}
    }

    /// A UDP listener's datagram and session counters.
    package struct UDPStats: Sendable, Equatable {
        /// Forwarded datagrams by direction: `in` from clients, `out` from backends.
        package var forwardedByDirection: [String: Int] = [:]
        /// The forwarded UDP bytes, by direction.
        package var bytesByDirection: [String: Int] = [:]
        /// Datagrams that were lost, by reason.
        package var dropsByReason: [String: Int] = [:]
        /// The number of UDP sessions that have ended, by reason.
        package var endedSessionsByReason: [String: Int] = [:]

        package init() {}
    }
}

package struct RouteReport: Sendable, Equatable, Codable {
    /// A description of the route's match conditions.
    package var matchDescription = ""
    /// A description of the route's target.
    package var targetDescription = ""
    /// A description of the route's rate limit.
    package var rateLimitDescription: String?
    /// The route's traffic statistics, of which only the count of matched requests is used.
    package var traffic = TrafficStats()
    /// The number of requests that matched this route on this node since the last reload.
    ///
    /// Nil if neither this route nor any later route of the listener has matched a request.
    package var matchedRequestCount: Int?

    package init() {}

    private enum CodingKeys: String, CodingKey {
        case matchDescription = "match", targetDescription = "target", rateLimitDescription = "limit", traffic
    }
}
