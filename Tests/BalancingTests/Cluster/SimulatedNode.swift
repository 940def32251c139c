import Balancing
import Base

/// A simulated cluster node with its counters, pick table and peer reports.
///
/// Time advances in whole milliseconds.
final class SimulatedNode {
    let name: String
    private(set) var backends: [BackendSelectionTable.Backend]
    private(set) var coordinator: PoolLoadCoordinator
    private(set) var table: BackendSelectionTable
    var random: FastRandomGenerator

    init(
        _ name: String,
        _ algorithm: BalancingAlgorithm,
        _ backends: [BackendSelectionTable.Backend],
        seed: UInt64 = 1
    ) {
        // Each node has separate counters.
        let backends = backends.map { backend in
            var own = backend
            own.load = BackendLoad()
            return own
        }
        self.name = name
        self.backends = backends
        coordinator = PoolLoadCoordinator(node: name, backends: backends)
        table = BackendSelectionTable(
            algorithm: algorithm,
            backends: backends,
            targetTrafficShares: coordinator.targetTrafficShares
        )
        random = FastRandomGenerator(seed: seed)
    }

    /// Creates nodes that share the same backends and know each other as live.
    static func cluster(
        _ count: Int,
        _ algorithm: BalancingAlgorithm,
        _ backends: [BackendSelectionTable.Backend],
        seed: UInt64 = 1
    ) -> [SimulatedNode] {
        let nodes = (0..<count).map { number in
            SimulatedNode("node-\(number)", algorithm, backends, seed: seed &* 1000 &+ UInt64(number))
        }
        for node in nodes { node.setMembers(nodes.map(\.name)) }
        return nodes
    }

    /// The requests of this node that are in flight at each backend.
    var inFlight: [Int] { backends.map(\.load.inFlight) }

    func acquire(tried: [Int] = []) -> BalancingAlgorithmResult {
        var set = TriedBackendIndices()
        for index in tried { set.insertIfNotFull(index) }
        return table.acquire(key: random.next(), random: &random, tried: set)
    }

    /// Takes all free slots, with enough keys to reach every backend of a hash algorithm.
    func fill() {
        for _ in 0..<500 { _ = acquire() }
    }

    /// The next pick, whose request stays in flight.
    @discardableResult
    func pick() -> Int? {
        guard case .backend(let index) = acquire() else { return nil }
        return index
    }

    /// How often each backend is picked in this many picks, each of which is released at once.
    func counts(picks: Int) -> [Int] {
        var counts = [Int](repeating: 0, count: backends.count)
        for _ in 0..<picks {
            guard let index = pick() else { continue }
            counts[index] += 1
            table.release(backendAt: index)
        }
        return counts
    }

    func end(_ backend: Int, milliseconds: Int) {
        backends[backend].load.recordCompletion(nanoseconds: UInt64(milliseconds) * 1_000_000)
    }

    func setMembers(_ names: [String]) {
        coordinator.setMembers(names.map { ClusterLoadEstimator.Member(name: $0) })
    }

    func publish(at milliseconds: Int) -> ClusterLoadEstimator.Report {
        coordinator.makeLoadReport(now: .milliseconds(milliseconds)).report
    }

    func receive(_ report: ClusterLoadEstimator.Report, from member: String, at milliseconds: Int) {
        coordinator.receive(report, from: member, now: .milliseconds(milliseconds))
    }

    func rotateRanks(at milliseconds: Int) {
        coordinator.reshuffleTieBreakRanks(wallClockMilliseconds: UInt64(milliseconds))
    }

    func refresh(at milliseconds: Int) {
        coordinator.refreshTargetShares(now: .milliseconds(milliseconds))
    }

    /// Publishes a new table after a change to the backends.
    func update(_ change: (inout [BackendSelectionTable.Backend]) -> Void) {
        change(&backends)
        coordinator.setBackends(backends)
        let board = coordinator.targetTrafficShares
        table = BackendSelectionTable(
            algorithm: table.algorithm,
            backends: backends,
            reusing: table,
            targetTrafficShares: board
        )
    }
}

extension [SimulatedNode] {
    /// Runs one millisecond: each node reports every 100 ms, at its own phase, and refreshes every 10 ms.
    func gossip(at now: Int) {
        for (number, node) in enumerated() {
            if (now + 37 * number) % 100 == 0 {
                let report = node.publish(at: now)
                for other in self where other !== node { other.receive(report, from: node.name, at: now) }
            }
            if now % 10 == 0 {
                node.refresh(at: now)
                node.rotateRanks(at: now)
            }
        }
    }

    /// Every node sends a report to every other one, and all refresh their targets.
    func exchangeReports(at milliseconds: Int) {
        let reports = map { $0.publish(at: milliseconds) }
        for node in self {
            for (other, report) in zip(self, reports) where other !== node {
                node.receive(report, from: other.name, at: milliseconds)
            }
            node.refresh(at: milliseconds)
        }
    }

    /// The requests of all nodes that are in flight at each backend.
    var inFlight: [Int] {
        reduce(Array<Int>(repeating: 0, count: first?.backends.count ?? 0)) { zip($0, $1.inFlight).map(+) }
    }
}
