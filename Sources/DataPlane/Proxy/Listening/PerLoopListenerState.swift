import Base
import Certificates
import ClientLimits
import Glibc
import HTTPWire
import NIOSSL
import Routing

/// A listener's settings and metrics on one event loop.
///
/// Confined to its event loop.
final class PerLoopListenerState: @unchecked Sendable {
    /// The configuration for new connections and requests; a request in progress reads ``Exchange/snapshot`` instead.
    private(set) var current: ListenerSnapshot
    /// Whether a reload has removed the listener.
    ///
    /// Remaining connections close after their next response.
    var isRemoved = false
    var metrics = ListenerMetrics()
    private var routeRequestCounts = RouteRequestCounts()
    /// Whether requests are written to the access log; false for subrequests.
    var writesAccessLog = true
    let counters: ListenerConcurrencyLimits
    var handshakeQueue: PendingTLSHandshakeQueue
    /// The counters of a TCP listener.
    var tcpCounters = TCPListenerCounters()
    /// The CAs that client certificates must currently chain to.
    var clientTrust: ClientCertificateTrust?
    /// Incremented when the trusted client CAs change, so that existing connections close after their next response.
    var clientCAGeneration: UInt32 = 0
    /// Whether the rules for connecting have ever changed, after which each request checks its connection again.
    private(set) var rechecksClients: Bool = false
    /// Whether those rules have changed since open tunnels and TCP streams were last checked.
    var needsTunnelCheck: Bool = false {
        didSet { if self.needsTunnelCheck { self.rechecksClients = true } }
    }
    /// The ``clientCAGeneration`` in which a CA last lost its trust.
    private var caRemovalGeneration: UInt32 = 0

    init(_ snapshot: ListenerSnapshot) {
        self.current = snapshot
        self.counters = snapshot.settings.concurrencyLimits
        self.handshakeQueue = PendingTLSHandshakeQueue(total: self.counters.tlsHandshakes)
        self.clientTrust = snapshot.settings.tls?.clientTrust
    }

    /// Switches to another configuration.
    func apply(_ next: ListenerSnapshot) {
        let previous: ListenerSnapshot = self.current
        self.current = next
        self.routeRequestCounts.resetCountsOfChangedGroups(from: previous.settings.routes, to: next.settings.routes)
        // If the protocol changed between HTTP and TCP, close HTTP connections after their next response.
        if (previous.settings.tcpRouter == nil) != (next.settings.tcpRouter == nil) { self.clientCAGeneration &+= 1 }
        if previous.settings.peerPolicy != next.settings.peerPolicy { self.needsTunnelCheck = true }
        self.updateTrustedClientCAs()
    }

    /// Counts a route match, unless a reload has since replaced the routes and may have renumbered them.
    func countRequest(forRouteAt position: RouteTablePosition, of snapshot: ListenerSnapshot) {
        if snapshot === self.current { self.routeRequestCounts.countRequest(forRouteAt: position) }
    }

    var name: String { self.current.settings.name }

    /// The listener's metrics, including per-route counts.
    var metricsWithRouteCounts: ListenerMetrics {
        var metrics = self.metrics
        metrics.requestsByRoute = self.routeRequestCounts.requestCountsInRouteOrder(of: self.current.settings.routes)
        return metrics
    }
}

extension PerLoopListenerState {
    /// Returns whether a peer is denied or banned before anything is read from it, and counts the rejection.
    func rejectIfDeniedOrBanned(_ peer: IPAddress?) -> Bool {
        let isAccepted = self.current.settings.peerPolicy.accepts(peer)
        guard !isAccepted || self.current.settings.banEnforcer?.rejectsConnection(peer) == true else { return false }
        self.metrics.errorsByReason[Int((isAccepted ? LocalResponseReason.banned : .notAccepted).rawValue)] &+= 1
        return true
    }

    /// Drains existing client connections if the trusted client CAs have changed.
    ///
    /// The connections stay open if client certificates are no longer required.
    func updateTrustedClientCAs() {
        let current = self.current.settings.tls?.clientTrust
        guard current != self.clientTrust else { return }
        let previous: ClientCertificateTrust? = exchange(&self.clientTrust, with: current)
        guard let current else { return }
        self.needsTunnelCheck = true
        self.clientCAGeneration &+= 1
        if previous?.caCertificates.allSatisfy(current.caCertificates.contains) == false {
            self.caRemovalGeneration = self.clientCAGeneration
        }
    }

    /// Whether a client that connected in a ``clientCAGeneration`` may keep a tunnel or TCP stream with its certificate.
    ///
    /// The chain is no longer available, so all clients with a certificate must reconnect when a CA is removed.
    func stillTrusts(_ certificate: @autoclosure () -> NIOSSLCertificate?, since generation: UInt32) -> Bool {
        guard generation != self.clientCAGeneration, let trust = self.clientTrust else { return true }
        guard let certificate = certificate() else { return !trust.requiresCertificate }
        return generation >= self.caRemovalGeneration
            && self.current.settings.tls?.acceptsClientCertificate(certificate, at: Int(time(nil))) != false
    }
}
