import TestSupport
import Testing

@testable import Base

@Suite("Truncation budget") struct TruncationBudgetTests {
    @Test(arguments: [
        ([3, 4, 5], 12, Int.max), ([3, 4, 5], 11, 4), ([1, 100, 1], 12, 10), ([100, 50, 3], 63, 30), ([], 0, Int.max),
        ([5, 5], 0, 0), ([5, 5], -7, 0),
    ])
    func truncates_the_longest_strings(lengths: [Int], room: Int, most: Int) {
        #expect(TruncationBudget.maxLength(for: lengths, in: room) == most)
    }

    @Test func fits_and_fills_the_budget_fuzz() async throws {
        try await checkProperty(1_000) { maker in
            let lengths = (0..<1 + maker.below(8)).map { _ in maker.below(300) }
            let room = maker.below(1_000)
            let most = TruncationBudget.maxLength(for: lengths, in: room)
            let sum = lengths.reduce(0) { $0 + min($1, most) }
            try #require(sum <= room)
            try #require(most == .max || sum > room - lengths.count, "\(lengths) in \(room): \(most)")
        }
    }
}
