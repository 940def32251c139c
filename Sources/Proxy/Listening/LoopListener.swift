import Base
import Certificates
import HTTPWire
import Routing

/// A listener as one event loop sees it: its settings and its counts.
///
/// Confined to its event loop.
final class LoopListener: @unchecked Sendable {
    /// Replaced whole by a reload.
    ///
    /// It is read field by field: a copy counts references to all that it has, up to thirty objects that event loops share.
    var settings: ListenerSettings {
        didSet {
            self.routeCounts.replace(oldValue.routes, by: self.settings.routes)
            self.proven = self.settings.identity.map { ProvenFields($0.hidden) }
        }
    }
    /// The configuration's maps; nil without any.
    private(set) var maps: LoopMaps?
    /// The fields that say who a client is, as long as it has not proven that; nil where there are none.
    private(set) var proven: ProvenFields?
    /// The pools, in the order that the settings' routes refer to; replaced together with the settings.
    var pools: [LoopPool] = []
    /// Whether a reload has removed it: connections that are left end with their next answer.
    var isRemoved = false
    var metrics = ListenerMetrics()
    var routeCounts = RouteCounts()
    /// Whether its requests have a line in the access log; false for those that the node sends itself.
    var isLogged = true
    var handshakes = HandshakeQueue()
    /// Counts of a tcp listener's streams.
    var streamCounters = StreamCounters()
    /// The authorities whose client certificates are required now.
    var trust: ClientTrust?
    /// How often that has changed.
    var trustGeneration: UInt32 = 0

    init(_ settings: ListenerSettings) {
        self.settings = settings
        self.trust = settings.tls?.clientTrust
        self.proven = settings.identity.map { ProvenFields($0.hidden) }
    }

    var name: String { self.settings.name }

    /// Its metrics with the counts of its routes.
    var reportedMetrics: ListenerMetrics {
        var metrics = self.metrics
        metrics.routes = self.routeCounts.all(of: self.settings.routes)
        return metrics
    }
}

extension LoopListener {
    /// Whether a new connection or session of a peer is closed before anything is read from it; that is counted.
    func turnsAway(_ peer: IPAddress?) -> Bool {
        let isAccepted = self.settings.acceptFrom.isEmpty || self.settings.acceptFrom.contains(peer)
        guard !isAccepted || self.settings.bans?.turnsAway(peer) == true else { return false }
        self.metrics.reasons[Int((isAccepted ? AnswerReason.banned : .notAccepted).rawValue)] &+= 1
        return true
    }

    /// A listener for the node's own requests: the router decides alone, without the limits, proofs and error pages of this one.
    func copy(with router: Router) -> LoopListener {
        var settings = self.settings
        settings.router = router
        settings.access = []
        settings.identity = nil
        settings.origins = nil
        settings.gate = nil
        settings.bans = nil
        settings.signIns = nil
        settings.answers = nil
        return LoopListener(settings)
    }

    /// Takes the maps of its settings over; `budget`: That of its event loop.
    func takeMaps(budget: ScanBudget) {
        self.maps = self.settings.maps.map { LoopMaps($0, budget: budget) }
    }

    /// Checks which authorities the present settings trust: connections that were made under other rules end with their next
    /// answer.
    ///
    /// Where no certificates are required any more, connections may stay.
    func renewTrust() {
        let present = self.settings.tls?.clientTrust
        guard present != self.trust else { return }
        self.trust = present
        if present != nil { self.trustGeneration &+= 1 }
    }
}
