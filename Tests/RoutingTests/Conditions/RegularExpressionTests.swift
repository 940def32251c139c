import TestSupport
import Testing

@testable import Routing

@Suite struct RegularExpressionTests {
    /// Matches a value; nil if the match is aborted.
    private func matches(_ pattern: String, _ value: String) throws -> Bool? {
        let regex = try RegularExpression(pattern)
        return withBytes(value) { regex.matches($0, within: RuleMatchingCPUBudget()) }
    }

    @Test(arguments: [
        ("a", "a", true), ("a", "ab", false), ("a", "ba", false), ("a|ab", "ab", true), ("", "", true),
        ("a*", "", true),
        ("a", "a\n", false), ("^a$", "a", true), (".*", "a\nb", true), ("(*UTF).*", "a", true),
        ("(?i)abc", "ABC", true),
        ("\\d{2,3}", "1234", false),
        ("[^/]+", "a b", true), ("(?=.*x)[a-z]+", "axb", true),
    ])
    func the_whole_value_must_match(pattern: String, value: String, expected: Bool) throws {
        #expect(try self.matches(pattern, value) == expected)
    }

    @Test func values_are_bytes() throws {
        let regex = try RegularExpression("a.b")
        let bytes: [UInt8] = [0x61, 0xFF, 0x62]
        let budget = RuleMatchingCPUBudget()
        #expect(bytes.withUnsafeBytes { regex.matches($0, within: budget) } == true)
        #expect([UInt8]([0x61, 0, 0x62]).withUnsafeBytes { regex.matches($0, within: budget) } == true)
        let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
        #expect(try RegularExpression("").matches(nothing, within: budget) == true)
    }

    @Test(arguments: ["(a+)+b", "(a|aa)+b", "(a|a)*b", "(.*)*b", "(?:a?){40}a{40}b", "((a*)*)*b", "(a*)*\\1b"])
    func catastrophic_backtracking_is_aborted(pattern: String) throws {
        // Without a limit these would effectively never finish. The value contains `b`, or PCRE2 would fail
        // immediately.
        for count in [40, 5_000] {
            #expect(try self.matches(pattern, String(repeating: "a", count: count) + "bc") != true)
        }
    }

    @Test func a_match_over_the_step_limit_is_aborted() throws {
        // The second alternative matches after ten thousand to a million attempts at the first.
        let pattern = "(?:a|aa)+b|a*bc"
        #expect(try self.matches(pattern, String(repeating: "a", count: 10) + "bc") == true)
        #expect(try self.matches(pattern, String(repeating: "a", count: 28) + "bc") == nil)
    }

    @Test(arguments: ["/[a-z/]*", "(/[a-z]+)*", "/(?:[a-z]|/)*", "/.*/a", "(?:/[^/]*)+"])
    func long_legitimate_values_match(pattern: String) throws {
        #expect(try self.matches(pattern, String(repeating: "/a", count: 1_000)) == true)
    }

    @Test(arguments: [
        // Unmatched groups in the middle and at the end.
        ("/api(/v1)?/(.*)", "/api/x", ["/api/x", "", "x"]), ("/(a)(b)?", "/a", ["/a", "a", ""]),
        ("/(a)|/(b)|/(c)(d)?", "/a", ["/a", "a", "", "", ""]), ("/(a)|/(b)|/(c)(d)?", "/c", ["/c", "", "", "c", ""]),
        ("/api(/v1)?/(.*)", "/api/v1/x", ["/api/v1/x", "/v1", "x"]), ("/(a)(b)?", "/c", []), ("(x)?", "", ["", ""]),
    ])
    func an_unmatched_group_is_empty(pattern: String, value: String, groups: [String]) throws {
        let bytes = Array(value.utf8)
        let found = try #require(RegularExpression(pattern).captureRanges(bytes, within: RuleMatchingCPUBudget()))
        #expect(found.map { String(decoding: bytes[$0], as: UTF8.self) } == groups)
    }

    @Test func compilation_errors_are_reported() throws {
        #expect(RegularExpression.compilationError(for: "/a[0-9]+") == nil)
        let message = try #require(RegularExpression.compilationError(for: "/a(b"))
        #expect(message.contains("parenthes") && message.hasSuffix("at offset 4"))
        #expect(RegularExpression.compilationError(for: "a{2,1}") != nil)
        #expect(RegularExpression.compilationError(for: "[z-a]") != nil)
    }

    @Test func a_regex_is_thread_safe() async throws {
        let regex = try RegularExpression("/(a|b)+/[0-9]+")
        let counts = await withTaskGroup(of: Int.self) { group in
            for _ in 0..<4 {
                group.addTask {
                    (0..<2_000).count { number in
                        let path = "/ab\(number % 2 == 0 ? "" : "c")/\(number)"
                        return withBytes(path) { regex.matches($0, within: RuleMatchingCPUBudget()) } == true
                    }
                }
            }
            return await group.reduce(into: []) { $0.append($1) }
        }
        #expect(counts == [1_000, 1_000, 1_000, 1_000])
    }

    @Test(arguments: ["foo.*(bar|qux)", "<order>[^!]*(urgent|rush)", "(?s)bar.*y$", "x\\z|foo bar"])
    func a_search_matches_however_long_the_rest_is(pattern: String) throws {
        let regex = try RegularExpression(pattern, isUnanchored: true)
        for padding in [0, 5_100, 60_000] {
            let text = String(repeating: "-", count: padding / 2) + "<order>foo bar urgent"
            #expect(self.finds(regex, text + String(repeating: "y", count: padding) + "y") == true)
            #expect(self.finds(regex, text.replacing("o", with: "0") + "!") == false)
        }
    }

    @Test func a_search_matches_at_any_offset() throws {
        let regex = try RegularExpression("needle|^$", isUnanchored: true)
        for offset in [0, 1, 4_094, 4_095, 4_096, 12_287, 12_288, 30_000] {
            #expect(self.finds(regex, String(repeating: "x", count: offset) + "needle") == true)
        }
        #expect(self.finds(regex, "") == true && self.finds(regex, "x") == false)
    }

    @Test(arguments: [("<a>.{0,4000}</a>", "<a>", "</b>"), ("(a+)+b", "a", "cb")])
    func an_expensive_search_is_aborted_and_counted(pattern: String, fragment: String, end: String) throws {
        let regex = try RegularExpression(pattern, isUnanchored: true)
        let before = RegularExpression.abortedMatchCount
        // The end keeps PCRE2 from seeing at once that there is no match.
        let text = String(repeating: fragment, count: 1_000_000 / fragment.utf8.count) + end
        #expect(self.finds(regex, text) == nil)
        #expect(RegularExpression.abortedMatchCount > before)
    }

    private func finds(_ regex: RegularExpression, _ text: String) -> Bool? {
        withBytes(text) { regex.matches($0, within: RuleMatchingCPUBudget()) }
    }

    @Test func the_budget_bounds_many_matches() throws {
        let regex = try RegularExpression("(?:a|aa)+b|a*bc")
        // Each takes some ten thousand steps, which is within the limit of one match.
        let value = String(repeating: "a", count: 18) + "bd"
        let budget = RuleMatchingCPUBudget()
        let results = withBytes(value) { value in
            (0..<20_000).map { _ in regex.matches(value, within: budget) }
        }
        #expect(results.first == .some(false) && results.last == .some(nil) && budget.isExhausted)
        budget.reset()
        #expect(withBytes(value) { regex.matches($0, within: budget) } == false)
    }

    /// With 7 letters the short search suffices; with 18 it does not.
    @Test(arguments: [7, 18])
    func the_budget_bounds_many_searches(letters: Int) throws {
        let regex = try RegularExpression("(?:a|aa)+b", isUnanchored: true)
        let budget = RuleMatchingCPUBudget()
        // The `b` at the end keeps PCRE2 from seeing at once that there is no match.
        let results = withBytes(String(repeating: "a", count: letters) + "cb") { value in
            (0..<200_000).map { _ in regex.matches(value, within: budget) }
        }
        #expect(results.first == .some(false) && results.last == .some(nil) && budget.isExhausted)
    }

    @Test func the_clock_is_not_read_for_each_regex() throws {
        let regexes = try (0..<1_000).map { try RegularExpression("/x\($0)/", isUnanchored: true) }
        let budget = RuleMatchingCPUBudget()
        let found = withBytes("/a/path/that/none/of/them/matches") { value in
            regexes.contains { $0.matches(value, within: budget) != false }
        }
        #expect(!found && budget.clockCheckCount > 0 && budget.clockCheckCount < 20)
    }

    @Test func a_regex_is_cached_while_in_use() throws {
        let kept = try RegularExpression.cached("/kept/.*")
        weak let dropped = try RegularExpression.cached("/dropped/.*")
        var number = 0
        while dropped != nil, number < 100_000 {
            _ = try RegularExpression.cached("/other/\(number)")
            number += 1
        }
        #expect(try dropped == nil && RegularExpression.cached("/kept/.*") === kept)
        // Swift considers these two strings equal.
        #expect(try RegularExpression.cached("\u{E9}") !== RegularExpression.cached("e\u{301}"))
    }

    @Test(arguments: [("(?=/$).*/", "/"), ("(?=/admin$).*/.*", "/admin"), ("(?i)(?=a).*A", "a")], [false, true])
    func a_lookahead_and_the_rest_can_match_the_same_byte(sample: (String, String), isUnanchored: Bool) throws {
        let regex = try RegularExpression(sample.0, isUnanchored: isUnanchored)
        #expect(withBytes(sample.1) { regex.matches($0, within: RuleMatchingCPUBudget()) } == true)
    }
}
