import Gossip

/// What this node has received from one member itself: its latest load, and when it last sent something.
struct MemberLoad {
    /// The most pools whose rates are kept of one member.
    private static let ratesMax = 4_096

    let identity: MemberIdentity
    /// When a message last came from it; nil before the first.
    var heardAt: Duration?
    private(set) var load = LoadReport()
    private var rates: [PoolKey: UInt32] = [:]

    init(_ identity: MemberIdentity) {
        self.identity = identity
    }

    /// New work that comes to it, in balancing decisions a second.
    var requestsPerSecond: Double { self.rates.values.reduce(0) { $0 + Double($1) } / 1_000 }

    /// Takes in a load report, which contains only some of its pools.
    mutating func receive(_ report: LoadReport) {
        self.load.inFlight = report.inFlight
        self.load.connections = report.connections
        self.load.accepted = report.accepted
        for rate in report.rates where self.rates.count < Self.ratesMax || self.rates[rate.key] != nil {
            self.rates[rate.key] = rate.milliPerSecond == 0 ? nil : rate.milliPerSecond
        }
    }

    /// Clears its load, since the member is gone.
    mutating func void() {
        self.load = LoadReport()
        self.rates = [:]
    }
}
