import Balancing
import Base
import TestSupport
import TestTraits
import Testing

@testable import Backends

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct RetryBudgetTests {
    private static let second: UInt64 = 1_000_000_000

    @Test func a_few_retries_are_always_allowed() {
        var budget = RetryBudget(retryPercent: 0, minRetriesPerWindow: 3)
        let taken = (0..<5).map { _ in budget.tryConsumeRetry(now: 77 * Self.second) }
        #expect(taken == [true, true, true, false, false])
        // They expire after exactly ten seconds.
        let later = [87 * Self.second - 1, 87 * Self.second].map { budget.tryConsumeRetry(now: $0) }
        #expect(later == [false, true])
    }

    @Test func percentage_of_requests_adds_to_the_minimum() {
        var budget = RetryBudget(retryPercent: 20, minRetriesPerWindow: 1)
        for _ in 0..<50 { budget.requestBegan(now: 5 * Self.second) }
        let taken = (0..<20).count { _ in budget.tryConsumeRetry(now: 6 * Self.second) }
        #expect(taken == 11)
    }

    @Test func nil_percentage_is_unlimited() {
        var budget = RetryBudget(retryPercent: nil, minRetriesPerWindow: 0)
        #expect((0..<1_000).allSatisfy { _ in budget.tryConsumeRetry(now: 0) })
    }

    @Test func the_shared_budget_counts_requests_in_their_own_second() {
        let budget = SharedRetryBudget(retryPercent: 20)
        for _ in 0..<500 { budget.requestBegan(now: 1_000_000_000) }
        #expect((0..<1_000).count { _ in budget.tryConsumeRetry(now: 1_000_000_000) } == 200)
        for _ in 0..<500 { budget.requestBegan(now: 2_000_000_000) }
        #expect((0..<1_000).count { _ in budget.tryConsumeRetry(now: 20_000_000_000) } == 100)
    }

    /// Compares the budget with a model that records the time of every request and retry.
    @Test(arguments: 0..<20)
    func budget_matches_a_reference_model(seed: Int) {
        var random = FastRandomGenerator(seed: UInt64(seed))
        let percent = random.nextIntBelow(101)
        let minimum = random.nextIntBelow(5)
        var budget = RetryBudget(retryPercent: percent, minRetriesPerWindow: minimum)
        var requests: [UInt64] = []
        var retries: [UInt64] = []
        var now = UInt64(random.nextIntBelow(1 << 40))
        for _ in 0..<3_000 {
            // Mostly dense traffic, with occasional gaps longer than the window.
            now += UInt64(random.nextIntBelow(random.chance(2) ? 15_000_000_000 : 200_000_000))
            let second = now / Self.second
            if random.chance(60) {
                budget.requestBegan(now: now)
                requests.append(second)
            } else {
                let recent = requests.count { $0 + 10 > second }
                let isAllowed = retries.count { $0 + 10 > second } < minimum + recent * percent / 100
                #expect(budget.tryConsumeRetry(now: now) == isAllowed)
                if isAllowed { retries.append(second) }
            }
        }
    }
}
