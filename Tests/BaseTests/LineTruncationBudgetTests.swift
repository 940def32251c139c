import TestSupport
import Testing

@testable import Base

@Suite("Truncation budget") struct LineTruncationBudgetTests {
    @Test(arguments: [
        ([3, 4, 5], 12, Int.max), ([3, 4, 5], 11, 4), ([1, 100, 1], 12, 10), ([100, 50, 3], 63, 30), ([], 0, Int.max),
        ([5, 5], 0, 0), ([5, 5], -7, 0),
    ])
    func truncates_the_longest_strings(lengths: [Int], budget: Int, most: Int) {
        #expect(LineTruncationBudget.truncationLength(for: lengths, totalBudget: budget) == most)
    }

    @Test func fits_and_fills_the_budget_fuzz() async throws {
        try await checkProperty(1_000) { generator in
            let lengths = (0..<1 + generator.below(8)).map { _ in generator.below(300) }
            let budget = generator.below(1_000)
            let most = LineTruncationBudget.truncationLength(for: lengths, totalBudget: budget)
            let sum = lengths.reduce(0) { $0 + min($1, most) }
            try #require(sum <= budget)
            try #require(most == .max || sum > budget - lengths.count, "\(lengths) in \(budget): \(most)")
        }
    }
}
