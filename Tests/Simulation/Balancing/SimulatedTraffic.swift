import Balancing
import Base

/// The requests of a run, the same for every policy that is given the same scenario and seed.
struct SimulatedTraffic {
    struct Request {
        /// The arrival time.
        var time: Double
        var node: Int
        /// The service time in seconds.
        var work: Double
    }

    /// Multiple of the ordinary rate.
    var factor = 1.0
    private let rate: Double
    private let meanService: Double
    private let serviceTime: BalancingScenario.ServiceTime
    /// The cumulative traffic share of each node.
    private var cumulative: [Double]
    private var random: FastRandomGenerator
    private var now = 0.0

    init(_ scenario: BalancingScenario, seed: UInt64) {
        rate = scenario.load * scenario.capacity
        meanService = scenario.meanService
        serviceTime = scenario.serviceTime
        cumulative = Self.sums(scenario.nodeShares)
        random = FastRandomGenerator(seed: seed)
    }

    /// Generates the next request.
    ///
    /// Each uses the same number of random draws, so runs stay comparable.
    mutating func next() -> Request {
        now += random.exponential(mean: 1 / (rate * factor))
        let draw = random.unit()
        let node = cumulative.firstIndex { draw < $0 } ?? cumulative.count - 1
        let work: Double =
            switch serviceTime {
            case .exponential: random.exponential(mean: meanService)
            case .lognormal: random.lognormal(mean: meanService)
            }
        return Request(time: now, node: node, work: work)
    }

    /// Sends the requests of one node to the others from now on, each by its share.
    mutating func redirect(from node: Int, shares: [Double]) {
        let rest = 1 - shares[node]
        cumulative = Self.sums(shares.indices.map { $0 == node ? 0 : shares[$0] / rest })
    }

    private static func sums(_ shares: [Double]) -> [Double] {
        var sum = 0.0
        return shares.map { share in
            sum += share
            return sum
        }
    }
}
