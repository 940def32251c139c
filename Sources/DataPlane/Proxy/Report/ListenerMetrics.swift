import Routing
import Statistics
import TLS

/// One listener's counters on one event loop, merged across loops for reports.
struct ListenerMetrics: Sendable {
    /// Open client connections or UDP sessions.
    var openConnections: Int = 0
    /// Open upgraded connections, such as WebSockets.
    var openTunnels: Int = 0
    /// The total number of client connections accepted or UDP sessions started.
    var acceptedConnections: UInt64 = 0
    /// The number of failed `accept` calls, for example because of too many open files.
    var acceptFailures: UInt64 = 0
    /// The number of PROXY headers from peers that `accept_proxy` does not list.
    var unexpectedProxyHeaders: UInt64 = 0
    /// The number of requests that Apus rejected or aborted before choosing a pool, indexed by ``LocalResponseReason``.
    var errorsByReason: [UInt64] = Array(repeating: 0, count: LocalResponseReason.allCases.count)
    /// TLS handshakes that were completed.
    var completedTLSHandshakes: UInt64 = 0
    /// The number of failed TLS handshakes, indexed by ``TLSHandshakeFailure``.
    var handshakeFailuresByReason: [UInt64] = Array(repeating: 0, count: TLSHandshakeFailure.allCases.count)

    /// The number of requests, indexed by ``HTTPVersion``.
    var requestsByVersion = SIMD4<UInt64>()
    /// QUIC packets, indexed by ``QUICPacketOutcome``.
    private(set) var quicPacketsByOutcome: [UInt64] = Array(repeating: 0, count: QUICPacketOutcome.allCases.count)

    /// The counters of a UDP listener.
    var udpMetrics = DatagramMetrics()

    /// The number of redirects and fixed responses with each status code.
    private(set) var directResponsesByStatus: [Int: UInt64] = [:]
    /// The number of 5xx responses that a route's `respond` asked for.
    var configuredFailures: UInt64 = 0

    /// The number of requests that matched each route, by route index.
    ///
    /// Filled in from ``RouteRequestCounts`` when metrics are collected.
    var requestsByRoute: [UInt64] = []

    mutating func countQUICPackets(_ count: Int, _ outcome: QUICPacketOutcome) {
        self.quicPacketsByOutcome[outcome.rawValue] &+= UInt64(count)
    }

    mutating func countDirectResponse(status: Int) { self.directResponsesByStatus[status, default: 0] &+= 1 }

    mutating func merge(_ other: ListenerMetrics) {
        self.openConnections += other.openConnections
        self.openTunnels += other.openTunnels
        self.acceptedConnections &+= other.acceptedConnections
        self.acceptFailures &+= other.acceptFailures
        self.unexpectedProxyHeaders &+= other.unexpectedProxyHeaders
        for (index, count) in other.errorsByReason.enumerated() { self.errorsByReason[index] &+= count }
        self.directResponsesByStatus.merge(other.directResponsesByStatus) { $0 &+ $1 }
        self.configuredFailures &+= other.configuredFailures
        while self.requestsByRoute.count < other.requestsByRoute.count { self.requestsByRoute.append(0) }
        for (index, count) in other.requestsByRoute.enumerated() { self.requestsByRoute[index] &+= count }
        self.udpMetrics.merge(other.udpMetrics)
        self.requestsByVersion &+= other.requestsByVersion
        for (index, count) in other.quicPacketsByOutcome.enumerated() { self.quicPacketsByOutcome[index] &+= count }
        self.completedTLSHandshakes &+= other.completedTLSHandshakes
        for (index, count) in other.handshakeFailuresByReason.enumerated() {
            self.handshakeFailuresByReason[index] &+= count
        }
    }
}

extension ListenerReport {
    /// Fills in this listener report from counters merged across all event loops.
    mutating func add(_ metrics: ListenerMetrics) {
        self.openConnections = metrics.openConnections
        self.openTunnels = metrics.openTunnels
        self.acceptedConnections = Int(clamping: metrics.acceptedConnections)
        self.acceptFailures = Int(clamping: metrics.acceptFailures)
        self.unexpectedProxyHeaders = Int(clamping: metrics.unexpectedProxyHeaders)
        self.errorsByReason = metrics.errorsByReason.keyedByName(LocalResponseReason.names)
        self.configuredFailures = Int(clamping: metrics.configuredFailures)
        for (status, count) in metrics.directResponsesByStatus {
            self.localResponsesByStatus["\(status)"] = Int(clamping: count)
        }
        self.handshakeFailuresByReason = metrics.handshakeFailuresByReason.keyedByName(
            TLSHandshakeFailure.allCases.map(\.name)
        )
        let versions = HTTPVersion.allCases.filter { metrics.requestsByVersion[$0.rawValue] > 0 }.map {
            HTTPVersionCount("\($0.number)", requests: Int(clamping: metrics.requestsByVersion[$0.rawValue]))
        }
        self.requestsByHTTPVersion = versions.isEmpty ? nil : versions
        self.http3PacketsByOutcome = metrics.quicPacketsByOutcome.keyedByName(QUICPacketOutcome.allCases.map(\.name))
        let failures = self.acceptFailures + self.errorsByReason.values.reduce(0, +)
        self.traffic = TrafficStats(
            requests: metrics.acceptedConnections,
            failures: UInt64(failures),
            inFlight: self.openConnections
        )
        self.udpStats = self.protocolName == "udp" ? metrics.udpMetrics.report : nil
        for (index, count) in metrics.requestsByRoute.enumerated() where self.routes.indices.contains(index) {
            self.routes[index].matchedRequestCount = Int(clamping: count)
            self.routes[index].traffic = TrafficStats(requests: count, failures: 0, inFlight: 0)
        }
    }
}
