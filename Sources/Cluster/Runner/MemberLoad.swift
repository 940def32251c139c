import Gossip

/// A member's latest load report and the time of its last direct message.
struct MemberLoad {
    /// The maximum number of per-pool request rates stored for one member.
    private static let maxPoolRates = 4_096

    let identity: MemberIdentity
    /// When the member's last message arrived, or nil before the first.
    var lastSeenAt: Duration?
    private(set) var load = LoadReport()
    private var rates: [PoolKey: UInt32] = [:]

    init(_ identity: MemberIdentity) {
        self.identity = identity
    }

    /// The member's backend selections per second.
    var requestsPerSecond: Double { self.rates.values.reduce(0) { $0 + Double($1) } / 1_000 }

    /// Merges a partial load report.
    mutating func receive(_ report: LoadReport) {
        self.load.inFlight = report.inFlight
        self.load.connections = report.connections
        self.load.accepted = report.accepted
        for rate in report.rates where self.rates.count < Self.maxPoolRates || self.rates[rate.key] != nil {
            self.rates[rate.key] = rate.milliPerSecond == 0 ? nil : rate.milliPerSecond
        }
    }

    /// Clears the load of a member that is gone.
    mutating func clear() {
        self.load = LoadReport()
        self.rates = [:]
    }
}
