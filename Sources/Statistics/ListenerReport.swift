package struct ListenerReport: Sendable, Equatable, Codable {
    package var name = ""
    /// Where it listens, as bound.
    package var address = ""
    /// `http`, `tcp` or `udp`.
    package var kind = ""
    /// Whether clients speak TLS.
    package var isSecure = false
    /// Its connections: those accepted count as requests, refused ones and such without an answer as failures.
    package var traffic = Tally()
    /// Its limits on clients, in words.
    package var limit: String?
    package var routes: [RouteReport] = []
    /// Requests since the start, by the versions of HTTP that any came in; nil before the first.
    package var versions: [VersionCount]?

    // MARK: Only of the node that is asked

    /// Client connections, or sessions of UDP, open now.
    package var connections = 0
    /// Those of them that carry another protocol, such as a WebSocket's.
    package var tunnels = 0
    package var accepted = 0
    package var acceptFailures = 0
    /// Own answers and aborts before a pool was known, by reason.
    package var reasons: [String: Int] = [:]
    /// Redirects and fixed answers of routes, by status code.
    package var answers: [String: Int] = [:]
    /// TLS handshakes that were completed; nil for a listener without certificates.
    package var handshakes: Int?
    /// TLS handshakes that failed, by reason.
    package var handshakeFailures: [String: Int] = [:]
    /// Packets of HTTP/3, by what became of them.
    package var packets: [String: Int] = [:]
    /// Until when authorities' lists of revoked certificates are good, in seconds since 1970, by the authorities' names.
    package var listEnds: [String: Int] = [:]
    /// Connections that are passed on as they come, by backend; empty unless the listener is of protocol tcp.
    package var streams: [Streams] = []
    /// nil unless the listener is of protocol udp.
    package var datagrams: Datagrams?

    package init() {}

    private enum CodingKeys: String, CodingKey {
        case name, address, kind, traffic, limit, routes, versions
        case isSecure = "tls"
    }

    package struct VersionCount: Sendable, Equatable, Codable {
        /// Such as `1.1` or `3`.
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
        /// Connections now.
        package var open = 0
        /// Connections so far.
        package var total = 0
        /// Bytes of clients.
        package var received = 0
        /// Bytes of the backend.
        package var sent = 0

        package init() {}
    }

    /// Datagrams that passed, and what became of others and of sessions.
    package struct Datagrams: Sendable, Equatable {
        /// By direction: `in` from clients, `out` from backends.
        package var passed: [String: Int] = [:]
        /// Their bytes, by direction.
        package var bytes: [String: Int] = [:]
        /// Datagrams that were lost, by reason.
        package var losses: [String: Int] = [:]
        /// Sessions that are over, by reason.
        package var ends: [String: Int] = [:]

        package init() {}
    }
}

package struct RouteReport: Sendable, Equatable, Codable {
    /// What it matches, in words.
    package var match = ""
    /// Where it leads, in words.
    package var target = ""
    /// Its rate limit, in words.
    package var limit: String?
    /// Requests that it matched; nothing else is counted.
    package var traffic = Tally()
    /// Requests that it matched since the last reload, at the node that is asked; nil after the last route that matched any.
    package var requests: Int?

    package init() {}

    private enum CodingKeys: String, CodingKey { case match, target, limit, traffic }
}
