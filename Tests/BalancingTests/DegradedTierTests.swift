import Testing

@testable import Balancing

@Suite struct DegradedTierTests {
    private func pool(_ algorithm: BalancingAlgorithm, _ grade: BackendRating.Grade, max: Int? = nil) -> TestPool {
        let pool = TestPool(algorithm, weights: [1, 1], maxConnections: max)
        pool.update { ($0[0].rating.grade, $0[0].rating.failureFactor) = (grade, 0.02) }
        return pool
    }

    @Test(arguments: [BalancingAlgorithm.roundRobin, .leastConnections, .random])
    func the_share_does_not_depend_on_the_load_of_the_others(algorithm: BalancingAlgorithm) {
        let pool = pool(algorithm, .failing)
        for _ in 0..<500 { pool.backends[1].load.incrementInFlight() }
        #expect(19...21 ~= pool.counts(picks: 1_020)[0])
    }

    @Test func only_a_backend_that_mostly_works_takes_the_overflow() {
        for (grade, overflow) in [(BackendRating.Grade.degraded, 100), (.failing, 1)] {
            let pool = pool(.roundRobin, grade, max: 1)
            pool.backends[1].load.incrementInFlight()
            #expect(pool.counts(picks: 100)[0] == overflow)
            #expect(pool.pick(tried: [1]) == 0)
        }
    }

    @Test(arguments: [BalancingAlgorithm.roundRobin, .leastConnections, .random])
    func an_unproven_backend_gains_nothing_from_a_failing_one(algorithm: BalancingAlgorithm) {
        let pool = TestPool(algorithm, weights: [1, 1, 1])
        pool.update {
            ($0[0].rating.grade, $0[0].rating.failureFactor, $0[1].rating.grade) = (.failing, 0.02, .unproven)
        }
        #expect(299...301 ~= pool.counts(picks: 900)[1])
    }

    @Test func round_robin_skips_an_unproven_backend_with_a_queue() {
        let pool = TestPool(.roundRobin, weights: [1, 1])
        pool.update { $0[0].rating.grade = .unproven }
        for _ in 0..<5 { pool.backends[0].load.incrementInFlight() }
        #expect(pool.counts(picks: 10) == [0, 10])
    }

    @Test(arguments: hashAlgorithms) func hash_keys_stay(algorithm: BalancingAlgorithm) {
        #expect(
            pool(algorithm, .failing).mapping(keys: 200) == TestPool(algorithm, weights: [1, 1]).mapping(keys: 200)
        )
    }
}
