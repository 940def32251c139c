import Base
import TestTraits
import Testing

@testable import Balancing

@Suite struct ShareTests {
    @Test func round_robin_follows_shares_as_finely_as_64ths() {
        let pool = TestPool(.roundRobin, weights: [1, 1, 2])
        pool.update { $0[0].weightFactor = 0.25 }
        #expect(pool.counts(picks: 1300) == [100, 400, 800])
        pool.update { $0[0].weightFactor = 0.1 }
        // 6 of 64.
        #expect(pool.counts(picks: 6 + 64 + 128) == [6, 64, 128])
    }

    @Test func full_share_restores_the_configured_proportion() {
        let pool = TestPool(.roundRobin, weights: [5, 1, 1])
        pool.update { $0[2].weightFactor = 0.5 }
        pool.update { $0[2].weightFactor = 1 }
        let picks = (0..<7).map { _ in pool.pick() }
        #expect(picks.count { $0 == 0 } == 5 && picks.count { $0 == 1 } == 1)
    }

    @Test(.long) func large_pools_keep_their_schedules_short() {
        let pool = TestPool(.roundRobin, weights: (0..<1000).map { 255 - $0 % 2 })
        pool.update { $0[0].weightFactor = 0.1 }
        #expect((pool.table.firstTier.roundRobinSchedule?.backendSequence.count ?? 0) <= 256_000)
        let light = TestPool(.roundRobin, weights: Array(repeating: 1, count: 1000))
        light.update { $0[0].weightFactor = 0.1 }
        #expect((light.table.firstTier.roundRobinSchedule?.backendSequence.count ?? 0) <= 1 << 16)
        let counts = light.counts(picks: light.table.firstTier.roundRobinSchedule?.backendSequence.count ?? 0)
        #expect(counts[0] * 10 <= counts[1] * 2 && counts[0] > 0)
    }

    @Test func random_draws_by_share() {
        let pool = TestPool(.random, weights: [2, 2, 1])
        pool.update { $0[0].weightFactor = 0.25 }
        let counts = pool.counts(picks: 7000)
        // Five standard deviations.
        for (count, expected) in zip(counts, [1000, 4000, 2000]) {
            #expect(abs(Double(count - expected)) < 5 * Double(expected).squareRoot())
        }
    }

    @Test(arguments: [false, true]) func least_connections_fill_up_to_the_share(isClustered: Bool) {
        let backends = (0..<4).map { backend("backend-\($0)", weight: 2) }
        let node = SimulatedNode.cluster(isClustered ? 2 : 1, .leastConnections, backends)[0]
        node.update { $0[3].weightFactor = 0.1 }
        for now in 0..<310 {
            if isClustered {
                let counts = node.inFlight.enumerated().map {
                    ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: $1)
                }
                node.receive(ClusterLoadEstimator.Report(counts: counts, picksPerSecond: 0), from: "node-1", at: now)
            }
            node.refresh(at: now)
            node.pick()
        }
        for (inFlight, expected) in zip(node.inFlight, [100, 100, 100, 10]) { #expect(abs(inFlight - expected) <= 2) }
    }

    @Test(arguments: hashAlgorithms) func keys_do_not_move_with_shares(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, weights: [1, 2, 3, 4])
        let before = pool.mapping(keys: 1000)
        pool.update { $0[3].weightFactor = 0.1 }
        #expect(pool.mapping(keys: 1000) == before)
        // Keys that fail over to another backend do not move either.
        pool.update { $0[2].isUsable = false }
        let without = pool.mapping(keys: 1000)
        pool.update { $0[3].weightFactor = 1 }
        #expect(pool.mapping(keys: 1000) == without)
    }

    @Test(arguments: hashAlgorithms) func fallback_keys_do_not_move_with_shares(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, weights: Array(repeating: 2, count: 200))
        pool.update { backends in
            for index in backends.indices { backends[index].isUsable = index < 4 }
        }
        let before = pool.mapping(keys: 500)
        pool.update { $0[3].weightFactor = 0.1 }
        #expect(pool.mapping(keys: 500) == before)
    }

    @Test(arguments: [0, -1, .nan, .infinity, -.infinity] as [Float])
    func invalid_share_is_harmless(share: Float) {
        for algorithm in BalancingAlgorithm.allCases {
            let pool = TestPool(algorithm, weights: [1, 1])
            pool.update { $0[0].weightFactor = share }
            #expect(pool.counts(picks: 300).reduce(0, +) == 300)
        }
    }

    @Test func round_robin_phases_differ_between_nodes() {
        let backends = (0..<7).map { backend("backend-\($0)") }
        let firsts = (0..<50).map { number in
            var random = FastRandomGenerator(seed: 1)
            let cursor = RoundRobinCursor(node: "node-\(number)")
            let table = BackendSelectionTable(algorithm: .roundRobin, backends: backends, cursor: cursor)
            guard case .backend(let index) = table.acquire(key: 0, random: &random) else { return -1 }
            return index
        }
        #expect(Set(firsts) == Set(0..<7))
    }
}

@Suite struct BackendLoadTests {
    @Test func completed_exchanges_are_totalled() {
        let load = BackendLoad()
        for _ in 0..<3 { load.incrementInFlight() }
        load.recordCompletion(nanoseconds: 2_000_000)
        load.recordCompletion(nanoseconds: 3_000_000, isFailure: true)
        #expect(load.inFlight == 1)
        #expect(load.totals == BackendLoad.Totals(completedCount: 2, totalNanoseconds: 5_000_000, failureCount: 1))
        load.decrementInFlight()
        #expect(load.totals.completedCount == 2)
    }
}
