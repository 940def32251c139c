package import ApusConfiguration
import Balancing
package import EventLoops
package import HTTPWire
package import Routing

/// A pool's configuration in the form the event loops read: numbers of nanoseconds and counts.
package struct PoolSettings: Sendable {
    package let name: String
    /// The name as requests are marked with it.
    package let loopMark: FixedText
    /// How it chooses a backend.
    package let algorithm: Pool.Algorithm
    /// What requests are hashed by; ``HashSource/none`` where the algorithm does not hash.
    package let hashKey: HashSource
    /// Connections to a backend that are kept without an exchange, by each event loop.
    package let keepalive: Int
    /// How long a connection may take to come about.
    package let connectTimeout: UInt64
    /// How long a backend may take for its answer to begin.
    package let responseTimeout: UInt64
    /// How long a backend may pause within an answer.
    package let idleTimeout: UInt64
    /// How long an idle connection is kept.
    package let keepaliveTimeout: UInt64
    /// How long both sides of a tunnel may be silent.
    package let tunnelTimeout: UInt64
    package let queueLimit: Int
    /// How long a request waits for room at most.
    package let queueTimeout: UInt64
    /// Whether the node is not ready while no backend is usable.
    package let isCritical: Bool
    package let isHTTP2: Bool
    /// Whether each backend chooses HTTP/2 or HTTP/1.1 in its TLS handshake.
    package let agreesOnProtocol: Bool
    /// Exchanges that a connection of HTTP/2 has at a time, at most.
    package let concurrentStreams: Int
    /// Whether a request ends at its backend when its client ends its side of the connection.
    package let abortsOnClose: Bool
    /// Whether request bodies are buffered before a backend gets the request.
    package let buffersRequests: Bool
    /// The version of the PROXY header that connections begin with; nil for none.
    package let sendProxy: ProxyHeader.Version?
    /// Whether backends' TLS is asked for the host of each request.
    package let asksForHosts: Bool
    /// Whether a connection serves only requests that name the same client, or the same host.
    package let keepsApart: Bool
    /// When requests are retried at another backend; nil for the usual rules.
    package let retries: RetryPlan?
    /// Per cent of the requests that may reach a second backend; nil for all.
    package let retryBudget: Int?

    init(_ pool: Pool) {
        self.name = pool.name
        self.loopMark = FixedText(pool.name)
        self.algorithm = pool.algorithm
        self.hashKey =
            switch pool.algorithm {
            case .roundRobin, .leastConnections, .random: .none
            case .ipHash: .clientAddress
            case .consistentHash, .maglev: HashSource(pool.hashKey)
            }
        self.keepalive = pool.keepalive
        self.connectTimeout = pool.timeouts.connect.nanoseconds
        self.responseTimeout = pool.timeouts.response.nanoseconds
        self.idleTimeout = pool.timeouts.idle.nanoseconds
        self.keepaliveTimeout = (pool.timeouts.keepalive ?? pool.timeouts.idle).nanoseconds
        self.tunnelTimeout = pool.timeouts.tunnel.nanoseconds
        self.queueLimit = pool.queue.limit
        self.queueTimeout = pool.queue.timeout.nanoseconds
        self.isCritical = pool.critical
        self.isHTTP2 = pool.isHTTP2
        self.agreesOnProtocol = pool.tls?.agreesOnProtocol == true
        self.concurrentStreams = pool.concurrentStreams
        self.abortsOnClose = pool.abortsOnClose
        self.buffersRequests = pool.buffersRequests
        self.sendProxy = pool.sendProxy.map { ProxyHeader.Version($0) }
        self.asksForHosts = pool.tls?.asksForHosts == true
        self.keepsApart = self.sendProxy != nil || self.asksForHosts
        self.retries = pool.retries.map { RetryPlan($0) }
        self.retryBudget = (pool.retries ?? .defaults).budget
    }
}

extension ProxyHeader.Version {
    init(_ version: Pool.SendProxy) {
        self = version == .v1 ? .v1 : .v2
    }
}

extension BalancingAlgorithm {
    init(_ algorithm: Pool.Algorithm) {
        self =
            switch algorithm {
            case .roundRobin: .roundRobin
            case .leastConnections: .leastConnections
            case .random: .random
            case .ipHash: .ipHash
            case .consistentHash: .consistentHash
            case .maglev: .maglev
            }
    }
}
