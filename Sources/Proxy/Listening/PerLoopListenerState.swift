import Base
import Certificates
import ClientLimits
import HTTPWire
import Routing

/// A listener's settings and metrics on one event loop.
///
/// Confined to its event loop.
final class PerLoopListenerState: @unchecked Sendable {
    /// The compiled settings, which a reload replaces as a whole.
    ///
    /// Read individual properties: copying the struct retains up to thirty objects that event loops share.
    var settings: ListenerSettings {
        didSet {
            self.routeRequestCounts.resetCountsOfChangedGroups(from: oldValue.routes, to: self.settings.routes)
            self.identityHeaders = self.settings.strippedIdentityHeaders.map { IdentityHeaders($0) }
        }
    }
    /// Evaluates the `maps` lookup tables.
    ///
    /// Nil if none are configured.
    private(set) var mapEvaluator: VariableMapEvaluator?
    /// The values of the user identity headers for an unauthenticated request, or nil if the listener has no such
    /// headers.
    private(set) var identityHeaders: IdentityHeaders?
    /// The pools, in the order in which the routes index them.
    ///
    /// They are replaced together with the listener's settings.
    var pools: [PerLoopPoolState] = []
    /// Whether a reload has removed the listener.
    ///
    /// Remaining connections close after their next response.
    var isRemoved = false
    var metrics = ListenerMetrics()
    var routeRequestCounts = RouteRequestCounts()
    /// Whether requests are written to the access log; false for subrequests.
    var writesAccessLog = true
    var handshakeQueue = PendingTLSHandshakeQueue()
    /// The counters of a TCP listener.
    var tcpCounters = TCPListenerCounters()
    /// The CAs that client certificates must currently chain to.
    var clientTrust: ClientCertificateTrust?
    /// Incremented when the trusted client CAs change, so that existing connections close after their next response.
    var clientCAGeneration: UInt32 = 0

    init(_ settings: ListenerSettings) {
        self.settings = settings
        self.clientTrust = settings.tls?.clientTrust
        self.identityHeaders = settings.strippedIdentityHeaders.map { IdentityHeaders($0) }
    }

    var name: String { self.settings.name }

    /// The listener's metrics, including per-route counts.
    var metricsWithRouteCounts: ListenerMetrics {
        var metrics = self.metrics
        metrics.requestsByRoute = self.routeRequestCounts.requestCountsInRouteOrder(of: self.settings.routes)
        return metrics
    }
}

extension PerLoopListenerState {
    /// Returns whether a peer is denied or banned before anything is read from it, and counts the rejection.
    func rejectIfDeniedOrBanned(_ peer: IPAddress?) -> Bool {
        let isAccepted =
            self.settings.peerPolicy.allowedPeers.isEmpty || self.settings.peerPolicy.allowedPeers.contains(peer)
        guard !isAccepted || self.settings.banEnforcer?.rejectsConnection(peer) == true else { return false }
        self.metrics.errorsByReason[Int((isAccepted ? LocalResponseReason.banned : .notAccepted).rawValue)] &+= 1
        return true
    }

    /// Returns a copy for subrequests with the given router and no filters, error pages or access log.
    func copyForSubrequests(with router: Router) -> PerLoopListenerState {
        var settings = self.settings
        settings.router = router
        settings.filterChains = ListenerFilterChains()
        settings.strippedIdentityHeaders = nil
        settings.banEnforcer = nil
        settings.responsePolicy = nil
        let copy = PerLoopListenerState(settings)
        copy.pools = self.pools
        copy.writesAccessLog = false
        return copy
    }

    /// Creates this event loop's evaluator for the `maps` lookup tables.
    ///
    /// `budget` limits the matching work.
    func makeMapEvaluator(budget: RuleMatchingCPUBudget) {
        self.mapEvaluator = self.settings.variableMaps.map { VariableMapEvaluator($0, budget: budget) }
    }

    /// Drains existing client connections if the trusted client CAs have changed.
    ///
    /// The connections stay open if client certificates are no longer required.
    func updateTrustedClientCAs() {
        let current = self.settings.tls?.clientTrust
        guard current != self.clientTrust else { return }
        self.clientTrust = current
        if current != nil { self.clientCAGeneration &+= 1 }
    }
}
