package struct ListenerReport: Sendable, Equatable, Codable {
    package var name = ""
    /// The bound address.
    package var address = ""
    /// `http`, `tcp` or `udp`.
    package var kind = ""
    /// Whether clients speak TLS.
    package var isSecure = false
    /// Connection counters: accepted connections count as requests, and rejected or unanswered ones as failures.
    package var traffic = TrafficStats()
    /// A description of the listener's client limits.
    package var limit: String?
    package var routes: [RouteReport] = []
    /// Requests since startup by HTTP version; nil before the first request.
    package var versions: [VersionCount]?

    // MARK: Local node only

    /// The open client connections or UDP sessions.
    package var connections = 0
    /// The open connections that were upgraded, for example to WebSocket.
    package var openTunnels = 0
    package var acceptedConnections = 0
    package var acceptFailures = 0
    /// Local error responses and aborts before a pool was chosen, by reason.
    package var errorsByReason: [String: Int] = [:]
    /// Redirects and fixed responses from routes, by status code.
    package var localResponses: [String: Int] = [:]
    /// TLS handshakes that were completed; nil for a listener without certificates.
    package var completedTLSHandshakes: Int?
    /// TLS handshakes that failed, by reason.
    package var handshakeFailures: [String: Int] = [:]
    /// HTTP/3 packets by outcome.
    package var http3PacketsByOutcome: [String: Int] = [:]
    /// The expiry of each CA's CRLs in Unix seconds, by CA name.
    package var crlExpiries: [String: Int] = [:]
    /// The proxied connections by backend; empty unless this is a TCP listener.
    package var streams: [Streams] = []
    /// Nil unless this is a UDP listener.
    package var datagrams: Datagrams?

    package init() {}

    private enum CodingKeys: String, CodingKey {
        case name, address, kind, traffic, limit, routes, versions
        case isSecure = "tls"
    }

    package struct VersionCount: Sendable, Equatable, Codable {
        /// The HTTP version, such as `1.1` or `3`.
        package var version = ""
        package var requests = 0

        private enum CodingKeys: String, CodingKey { case version, requests }

        package init() {}

        package init(_ version: String, requests: Int) { (self.version, self.requests) = (version, requests) }
    }

    /// A tcp listener's connections to one backend.
    package struct Streams: Sendable, Equatable {
        package var pool = ""
        package var backend = ""
        /// Currently open connections.
        package var open = 0
        /// Connections since startup.
        package var total = 0
        /// Bytes received from clients.
        package var bytesReceived = 0
        /// Bytes sent from the backend to clients.
        package var bytesSent = 0

        package init() {}
    }

    /// A UDP listener's datagram and session counters.
    package struct Datagrams: Sendable, Equatable {
        /// Forwarded datagrams by direction: `in` from clients, `out` from backends.
        package var forwardedByDirection: [String: Int] = [:]
        /// Forwarded bytes by direction.
        package var bytes: [String: Int] = [:]
        /// Datagrams that were lost, by reason.
        package var dropsByReason: [String: Int] = [:]
        /// Ended sessions by reason.
        package var endedSessionsByReason: [String: Int] = [:]

        package init() {}
    }
}

package struct RouteReport: Sendable, Equatable, Codable {
    /// A description of the route's match conditions.
    package var match = ""
    /// A description of the route's target.
    package var target = ""
    /// A description of the route's rate limit.
    package var limit: String?
    /// The route's traffic statistics, of which only the count of matched requests is used.
    package var traffic = TrafficStats()
    /// Requests matched on the local node since the last reload; nil for routes after the last one with a match.
    package var requests: Int?

    package init() {}

    private enum CodingKeys: String, CodingKey { case match, target, limit, traffic }
}
