import ApusConfiguration
import TestSupport
import Testing

@testable import Routing

/// The literal prefix optimization never changes a match result.
@Suite struct RegexLiteralPrefixFuzzTests {
    private static let pieces = [
        "a", "b", "/", "é", " ", "\\.", "\\/", ".", "*", "?", "+", "{2}", "{", "}", "]", "[ab]", "(a)", "(b|/)?", "|",
        "^", "$",
        "(?i)", "\\d", "\\Q", "\\E", "\\", "(?#a)", "(?x)", "#", "\\K", "(*ACCEPT)",
    ]

    @Test func the_prefix_does_not_change_matches_fuzz() async throws {
        try await checkProperty(2_000) { generator in
            let start = generator.element(["^", "^", "^/a", "^a", "", "a", "(?i)a"])
            let pattern = start + generator.text(of: Self.pieces, below: 6)
            // Wrapping the pattern in a group disables the optimization.
            let grouped = "(?:\(pattern))"
            for searches in [false, true] {
                guard let plain = try? RegularExpression(pattern, isUnanchored: searches),
                    let other = try? RegularExpression(grouped, isUnanchored: searches)
                else { continue }
                try #require(RegexLiteralPrefix.extract(from: grouped, isUnanchored: searches).isEmpty)
                for _ in 0..<8 {
                    let value = generator.text(
                        of: ["a", "b", "/", "A", "é", " ", ".", "1", "#", "{", "2}", "\n"],
                        below: 6
                    )
                    let results = withBytes(value) { value in
                        [plain, other].map { $0.matches(value, within: RuleMatchingCPUBudget()) }
                    }
                    try #require(results[0] == results[1], "\(pattern) with \(value)")
                }
            }
        }
    }

    @Test(arguments: [
        ("^/old-12/(.*)$", "/old-12"), ("^/a\\.php$", "/a.ph"), ("^/abc", "/abc"), ("^/ab?", "/a"), ("^/ab{2}", "/a"),
        ("^/a\\E*", "/"), ("^/a|b", ""), ("/a", ""), ("^(?i)a", ""), ("^\\d", ""), ("^", ""), ("", ""),
    ])
    func the_literal_prefix_is_extracted(pattern: String, beginning: String) {
        #expect(RegexLiteralPrefix.extract(from: pattern, isUnanchored: true) == Array(beginning.utf8))
    }
}
