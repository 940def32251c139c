import Balancing
import Base
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct WeightedSplitTests {
    private func split(_ weights: [Int]) -> WeightedSplit {
        WeightedSplit(
            weights.enumerated().map { Route.WeightedTarget(poolIndex: $0.offset, weight: $0.element) },
            hashKeySource: nil
        )
    }

    @Test(arguments: [[95, 5], [1], [0, 1], [1, 0], [3, 0, 2, 0, 5], [1_000_000, 1]])
    func shares_are_proportional_to_weights(weights: [Int]) {
        let split = self.split(weights)
        let steps: UInt64 = 100_000
        var counts = weights.map { _ in 0 }
        for step in 0..<steps { counts[split.target(for: step &* (UInt64.max / steps))?.poolIndex ?? 0] += 1 }
        let total = weights.reduce(0, +)
        for (count, weight) in zip(counts, weights) {
            #expect(abs(Double(count) / Double(steps) - Double(weight) / Double(total)) < 0.001)
            #expect(weight > 0 || count == 0)
        }
    }

    @Test func extreme_numbers_skip_zero_weight_pools() {
        let split = self.split([0, 2, 3, 0])
        #expect(split.target(for: 0)?.poolIndex == 1)
        #expect(split.target(for: .max)?.poolIndex == 2)
    }

    @Test func a_growing_canary_keeps_its_clients() {
        let (small, large) = (self.split([95, 5]), self.split([80, 20]))
        var random = FastRandomGenerator(seed: 3)
        for _ in 0..<10_000 {
            let number = random.next()
            if small.target(for: number)?.poolIndex == 1 { #expect(large.target(for: number)?.poolIndex == 1) }
        }
    }

    @Test func keys_that_differ_little_are_spread() {
        let split = self.split([1, 1])
        let counts = (0..<10_000).map { split.target(for: WeightedSplit.remixHashKey(UInt64($0)))?.poolIndex ?? 0 }
            .reduce(
                0,
                +
            )
        #expect((4_600...5_400).contains(counts))
    }
}
