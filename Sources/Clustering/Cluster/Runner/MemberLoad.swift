import Gossip

/// A member's latest load report and the time of its last direct message.
struct MemberLoad {
    /// The maximum number of per-pool request rates stored for one member.
    private static let maxPoolsWithRequestRates = 4_096

    let identity: MemberIdentity
    /// When the member's last message arrived, or nil before the first.
    var lastSeenAt: Duration?
    private(set) var load = LoadReport()
    private var milliRequestsPerSecondByPool: [PoolKey: UInt32] = [:]

    init(_ identity: MemberIdentity) {
        self.identity = identity
    }

    /// The member's backend selections per second.
    var requestsPerSecond: Double { self.milliRequestsPerSecondByPool.values.reduce(0) { $0 + Double($1) } / 1_000 }

    /// Applies a member's load report, keeping the previous request rates of the pools that it omits.
    mutating func receive(_ report: LoadReport) {
        self.load.inFlight = report.inFlight
        self.load.sharedSocketConnections = report.sharedSocketConnections
        self.load.acceptCounter = report.acceptCounter
        for rate in report.poolRates
        where self.milliRequestsPerSecondByPool.count < Self.maxPoolsWithRequestRates
            || self.milliRequestsPerSecondByPool[rate.key] != nil
        {
            self.milliRequestsPerSecondByPool[rate.key] = rate.milliPicksPerSecond == 0 ? nil : rate.milliPicksPerSecond
        }
    }

    /// Clears the load of a member that is gone.
    mutating func clear() {
        self.load = LoadReport()
        self.milliRequestsPerSecondByPool = [:]
    }
}
