import Base
import TestTraits
import Testing

@testable import Balancing

@Suite struct CoordinatedPickTests {
    private func report(_ counts: [Int], rate: Double = 0) -> ClusterLoadEstimator.Report {
        let counts = counts.enumerated().map {
            ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: $1)
        }
        return ClusterLoadEstimator.Report(counts: counts, picksPerSecond: rate)
    }

    private func backends(_ weights: [Int], maxConnections: Int? = nil) -> [BackendSelectionTable.Backend] {
        weights.enumerated().map { backend("backend-\($0)", weight: $1, maxConnections: maxConnections) }
    }

    private func node(_ backends: [BackendSelectionTable.Backend], nodes: Int = 2, seed: UInt64 = 1) -> SimulatedNode {
        SimulatedNode.cluster(nodes, .leastConnections, backends, seed: seed)[0]
    }

    @Test(arguments: 0..<60) func pick_has_the_lowest_load_relative_to_its_target(seed: UInt64) {
        var random = FastRandomGenerator(seed: seed)
        let weights = randomWeights(count: 1 + random.nextIntBelow(150), max: 10, seed: seed)
        let node = node(backends(weights, maxConnections: 24), nodes: 3, seed: seed)
        node.update { backends in
            for index in backends.indices {
                backends[index].isUsable = random.nextIntBelow(8) != 0
                for _ in 0..<random.nextIntBelow(14) { backends[index].load.incrementInFlight() }
            }
        }
        let report = report(weights.map { _ in random.nextIntBelow(14) })
        node.receive(report, from: "node-1", at: 0)
        node.refresh(at: 0)
        _ = node.publish(at: 0)
        let (targets, ranks) = (
            node.coordinator.loadEstimator.targetSharesByBackend, node.coordinator.loadEstimator.tieBreakRanks
        )
        for _ in 0..<20 {
            let tried = (0..<random.nextIntBelow(TriedBackendIndices.capacity + 1)).map { _ in
                random.nextIntBelow(weights.count)
            }
            let inFlight = node.inFlight
            let open = weights.indices.filter { index in
                node.backends[index].isUsable && !tried.contains(index)
                    && inFlight[index]
                        < Int(node.coordinator.targetTrafficShares.readOnlyView.inFlightLimit(ofBackend: index))
            }
            // The score for a tie-breaking draw from 0 to 1.
            func score(_ index: Int, draw: Float) -> Float {
                (Float(inFlight[index])
                    + LeastLoadTieBreaker.tieBreakValue(uniformRandomValue: (Float(ranks[index]) + draw) / 3))
                    / targets[index]
            }
            let best = open.filter { targets[$0] > 0 }.map { score($0, draw: 1) }.min()
            switch node.acquire(tried: tried) {
            case .backend(let index):
                #expect(open.contains(index))
                guard let best else { continue }
                #expect(targets[index] > 0)
                #expect(score(index, draw: 0) <= best * 1.0001)
            case .full, .awaitingShare, .none:
                #expect(open.isEmpty)
            }
        }
    }

    @Test(arguments: 0..<20) func with_one_node_picks_are_exactly_weighted_least_connections(seed: UInt64) {
        let weights = randomWeights(count: 1 + Int(seed) * 7, max: 10, seed: seed)
        let alone = node(backends(weights), nodes: 1, seed: seed)
        let plain = TestPool(.leastConnections, weights: weights)
        plain.random = alone.random
        // A former peer's reports must not linger.
        alone.setMembers(["node-0", "node-1"])
        alone.receive(report(weights.map { 20 * $0 % 7 }, rate: 100), from: "node-1", at: 0)
        alone.refresh(at: 0)
        alone.setMembers(["node-0"])
        for now in 0..<400 {
            if now % 5 == 0 { alone.refresh(at: now) }
            let tried = now % 3 == 0 ? [now % weights.count] : []
            let picked = alone.table.acquire(key: 0, random: &alone.random, tried: TriedBackendIndices(tried))
            #expect(picked == plain.acquire(tried: tried))
        }
    }

    @Test func backends_loaded_by_peers_are_avoided() {
        let node = node(backends([1, 1, 1, 1]))
        node.receive(report([10, 0, 10, 0]), from: "node-1", at: 0)
        node.refresh(at: 0)
        let counts = node.counts(picks: 1000)
        #expect(counts[0] == 0 && counts[2] == 0)
        #expect(counts[1] > 0 && counts[3] > 0)
    }

    @Test func own_counts_are_seen_at_once() {
        let node = node(backends([1, 1]))
        node.receive(report([0, 0]), from: "node-1", at: 0)
        node.refresh(at: 0)
        // No refresh in between.
        let picks = (0..<10).compactMap { _ in node.pick() }
        #expect(picks.count { $0 == 0 } == 5)
        for pair in 0..<5 { #expect(picks[2 * pair] != picks[2 * pair + 1]) }
    }

    @Test func shares_follow_the_weights() {
        let weights = [1, 2, 3, 4]
        let node = node(backends(weights))
        for now in 0..<200 {
            // The peer mirrors this node's load.
            node.receive(report(node.inFlight), from: "node-1", at: now)
            node.refresh(at: now)
            for _ in 0..<5 { node.pick() }
        }
        #expect(zip(node.inFlight, weights).allSatisfy { abs($0 - 100 * $1) <= 4 })
    }

    @Test func unusable_backends_get_no_traffic() {
        let node = node(backends([1, 1, 0, 1]))
        node.update { $0[1].isUsable = false }
        for now in 0..<50 {
            node.receive(report([30, 0, 0, 30]), from: "node-1", at: now)
            node.refresh(at: now)
            for _ in 0..<20 { node.pick() }
        }
        #expect(node.inFlight[1] == 0 && node.inFlight[2] == 0)
        #expect(node.inFlight[0] + node.inFlight[3] == 1000)
    }

    @Test func when_all_with_a_share_are_tried_or_full_the_others_serve() {
        let node = node(backends([1, 1, 1, 1], maxConnections: 8))
        node.receive(report([7, 0, 5, 0]), from: "node-1", at: 0)
        node.refresh(at: 0)
        #expect(node.coordinator.loadEstimator.targetSharesByBackend.map { $0 > 0 } == [false, true, false, true])
        #expect(node.acquire(tried: [1, 3]) != .full)
        while case .backend = node.acquire(tried: [0, 2]) {}
        // This node gets four of the eight slots at each backend that the peer does not use, and half of the free slots
        // elsewhere.
        #expect(node.inFlight[1] == 4 && node.inFlight[3] == 4)
        node.fill()
        #expect(node.inFlight == [1, 4, 2, 4])
        #expect(node.acquire(tried: [0, 1, 2, 3]) == .none)
    }

    @Test(arguments: [1, 2, 3, 7, 8, 9, 16, 17, 40, 100] + (Simulations.areComplete ? [600] : []))
    func ties_are_broken_uniformly(count: Int) {
        let node = node(backends(Array(repeating: 1, count: count)), nodes: 1)
        // Without peers there are no ranks, so all backends are equal. A report enables the targets.
        node.setMembers(["node-0", "node-1"])
        node.receive(report(Array(repeating: 0, count: count)), from: "node-1", at: 0)
        node.refresh(at: 0)
        let ranks = node.coordinator.loadEstimator.tieBreakRanks
        let first = ranks.indices.filter { ranks[$0] == (ranks.contains(0) ? 0 : 1) }
        let counts = node.counts(picks: 500 * first.count)
        // Allow five standard deviations among the first-ranked backends. The rest get nothing.
        for index in counts.indices {
            if count > 256 {
                #expect(counts[index] < 700)
            } else {
                #expect(first.contains(index) ? abs(counts[index] - 500) < 112 : counts[index] == 0)
            }
        }
    }

    @Test func nodes_start_with_different_backends() {
        let nodes = SimulatedNode.cluster(4, .leastConnections, backends(Array(repeating: 1, count: 40)))
        nodes.exchangeReports(at: 0)
        // With ten picks each, a node uses backends where it ranks first as long as any are free.
        for node in nodes {
            for _ in 0..<node.coordinator.loadEstimator.tieBreakRanks.count(where: { $0 == 0 }) { node.pick() }
        }
        #expect(nodes.inFlight == Array(repeating: 1, count: 40))
    }

    @Test(arguments: [BalancingAlgorithm.leastConnections, .random], [40, 600])
    func a_seed_repeats_its_picks(algorithm: BalancingAlgorithm, count: Int) {
        let runs = (0..<2).map { _ in
            let nodes = SimulatedNode.cluster(3, algorithm, backends(Array(repeating: 1, count: count)), seed: 5)
            return (0..<100).map { now in
                if now % 10 == 0 { nodes.exchangeReports(at: now) }
                return nodes[now % 3].pick()
            }
        }
        #expect(runs[0] == runs[1])
    }

    @Test func random_weighs_what_others_reported() {
        let node = SimulatedNode.cluster(2, .random, backends([1, 1]))[0]
        node.receive(report([3, 0]), from: "node-1", at: 0)
        node.refresh(at: 0)
        #expect(node.counts(picks: 100) == [0, 100])
        node.setMembers(["node-0"])
        node.refresh(at: 1)
        #expect(node.counts(picks: 1000).allSatisfy { abs($0 - 500) < 80 })
    }

    @Test(arguments: BalancingAlgorithm.allCases)
    func a_shared_limit_holds_for_every_algorithm(algorithm: BalancingAlgorithm) {
        let nodes = SimulatedNode.cluster(2, algorithm, backends([1, 3, 2], maxConnections: 10))
        nodes.exchangeReports(at: 0)
        nodes[0].fill()
        #expect(nodes[0].inFlight == [5, 5, 5])
        nodes.exchangeReports(at: 100)
        nodes.exchangeReports(at: 200)
        // Half of what is left.
        nodes[1].fill()
        #expect(nodes[1].inFlight == [3, 3, 3])
        nodes.exchangeReports(at: 300)
        nodes.exchangeReports(at: 400)
        nodes[0].fill()
        nodes[1].fill()
        #expect(nodes.inFlight == [10, 10, 10])
        // Once alone, the second node takes over the first one's share.
        nodes[1].setMembers(["node-1"])
        nodes[1].refresh(at: 500)
        nodes[1].fill()
        #expect(nodes[1].inFlight == [10, 10, 10])
    }

    @Test func node_without_reports_uses_an_equal_share_of_the_limit() {
        let node = node(backends([1, 2], maxConnections: 10), nodes: 3)
        node.refresh(at: 0)
        node.fill()
        #expect(node.inFlight == [4, 4])
    }
}

extension TriedBackendIndices {
    fileprivate init(_ indices: [Int]) {
        self.init()
        for index in indices { insertIfNotFull(index) }
    }
}
