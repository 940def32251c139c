import Balancing
import Base

/// Weighted least connections by the node's own counts, or by the naive sum of these and the others' last reports.
///
/// With its own counts a node is like a load balancer that knows nothing of others, and a single one that gets all requests of a
/// cluster is the perfect central balancer, with which all policies are compared. The sum shows the effect of outdated counts: all
/// nodes rush to the same backend until the next packet ("herding"; Mitzenmacher, "How Useful Is Old Information?", 2000).
struct SummedLeastConnections: Sendable {
    private var board: KnownLoadCounts
    private var weights: [Int]
    private let usesPeerReports: Bool

    init(weights: [Int], usesPeerReports: Bool) {
        board = KnownLoadCounts(backends: weights.count)
        self.weights = weights
        self.usesPeerReports = usesPeerReports
    }
}

extension SummedLeastConnections: DispatchPolicy {
    mutating func pick(random: inout FastRandomGenerator, at now: Double) -> Int? {
        board.assign(board.leastLoaded(weights: weights, random: &random))
    }

    mutating func complete(_ backend: Int, hold: Double, at now: Double) {
        board.complete(backend)
    }

    mutating func publish(at now: Double) -> PublishedLoad {
        PublishedLoad(inFlight: board.own, arrivalRate: 0)
    }

    mutating func receive(_ load: PublishedLoad, from member: Int, at now: Double) {
        if usesPeerReports { board.receive(load.inFlight, from: member) }
    }

    mutating func refresh(at now: Double) {}

    mutating func setMembers(_ live: [Int], at now: Double) {
        board.retain(live)
    }

    mutating func setWeights(_ weights: [Int], at now: Double) {
        self.weights = weights
    }
}
