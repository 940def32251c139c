import Base

@testable import Balancing

/// Weighted best of two random choices, by the sum of the node's own counts and the others' last reports.
///
/// Two random choices are the usual remedy for herding: outdated counts then only decide between two backends.
struct GossipBestOfTwo: Sendable {
    private var board: KnownLoadCounts
    private var weights: [Int]
    /// Draws by weight among `usable`.
    private var table: WeightedSamplingAliasTable
    private var usable: [Int]

    init(weights: [Int]) {
        board = KnownLoadCounts(backends: weights.count)
        self.weights = weights
        usable = weights.indices.filter { weights[$0] > 0 }
        table = WeightedSamplingAliasTable(weights: usable.map { weights[$0] })
    }
}

extension GossipBestOfTwo: DispatchPolicy {
    mutating func pick(random: inout FastRandomGenerator, at now: Double) -> Int? {
        guard !table.isEmpty else { return nil }
        let first = usable[table.drawIndex(randomBits: random.next())]
        let second = usable[table.drawIndex(randomBits: random.next())]
        return board.assign(board.isLessLoaded(second, than: first, weights: weights) ? second : first)
    }

    mutating func complete(_ backend: Int, hold: Double, at now: Double) {
        board.complete(backend)
    }

    mutating func publish(at now: Double) -> PublishedLoad {
        PublishedLoad(inFlight: board.own, arrivalRate: 0)
    }

    mutating func receive(_ load: PublishedLoad, from member: Int, at now: Double) {
        board.receive(load.inFlight, from: member)
    }

    mutating func refresh(at now: Double) {}

    mutating func setMembers(_ live: [Int], at now: Double) {
        board.retain(live)
    }

    mutating func setWeights(_ weights: [Int], at now: Double) {
        self.weights = weights
        usable = weights.indices.filter { weights[$0] > 0 }
        table = WeightedSamplingAliasTable(weights: usable.map { weights[$0] })
    }
}
