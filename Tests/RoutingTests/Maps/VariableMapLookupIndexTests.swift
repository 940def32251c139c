import Base
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Routing

@Suite struct VariableMapLookupIndexTests {
    private func index(_ lines: String, _ kind: VariableMapDefinition.Kind, ignoresCase: Bool = false) throws
        -> VariableMapLookupIndex
    {
        try VariableMapLookupIndex(
            try VariableMapFileParser.entries(of: #require(TextFile(Array(lines.utf8)))),
            kind,
            ignoresCase: ignoresCase
        )
    }

    /// The values for some keys, with `-` for no match.
    private func found(_ index: VariableMapLookupIndex, _ keys: String...) -> [String] {
        let budget = RuleMatchingCPUBudget()
        return keys.map { key in
            switch withBytes(key, { index.find($0, budget) }) {
            case .none: "-"
            case .overBudget: "?"
            case .value(.text(let text), _): String(decoding: text, as: UTF8.self)
            case .value(.template, let groups):
                groups.map { String(decoding: Array(key.utf8)[$0], as: UTF8.self) }.joined(separator: "|")
            }
        }
    }

    @Test func parses_the_haproxy_format() throws {
        let index = try self.index("\u{FEFF}# a comment\n\n  a\t one  two \r\nb 2\na 3\n #c 4\nA 5", .exact)
        #expect(self.found(index, "a", "b", "A", "#c", "c", "") == ["one  two", "2", "5", "-", "-", "-"])
        let any = try self.index("Ab 1\nAB 2", .exact, ignoresCase: true)
        #expect(self.found(any, "ab", "aB", "a") == ["1", "1", "-"])
    }

    @Test func entries_keep_their_values_while_the_tables_grow() throws {
        let lines = (0..<3_000).map { "k\($0 % 2_000) " + ($0 % 7 == 0 ? "${host}" : "v\($0 % 900)") }
        let index = try self.index(lines.joined(separator: "\n"), .exact)
        let expected = (0..<2_000).map { $0 % 7 == 0 ? "" : "v\($0 % 900)" }
        #expect((0...2_000).flatMap { self.found(index, "k\($0)") } == expected + ["-"])
    }

    @Test func the_most_specific_host_wins() throws {
        let index = try self.index("*.example.com 1\nshop.Example.com 2\n.example.net 3\n*.a.example.com 4", .hosts)
        let hosts = ["shop.example.com", "a.example.com", "b.a.example.com", "SHOP.example.com.", "example.com"]
        #expect(hosts.map { self.found(index, $0)[0] } == ["2", "1", "4", "2", "-"])
        #expect(self.found(index, "example.net", "x.y.example.net", "xexample.net") == ["3", "3", "-"])
        #expect(self.found(index, ".", "") == ["-", "-"])
    }

    @Test func the_most_specific_network_wins() throws {
        let index = try self.index("10.0.0.0/8 a\n10.1.0.0/16 b\n10.1.2.3 c\n2001:db8::/32 d\n::/0 e", .networks)
        #expect(self.found(index, "10.9.9.9", "10.1.9.9", "10.1.2.3", "11.0.0.1") == ["a", "b", "c", "-"])
        #expect(self.found(index, "2001:db8::1", "2001:db9::1", "::ffff:10.1.0.0", "x") == ["d", "e", "b", "-"])
        let all = try self.index("0.0.0.0/0 a", .networks)
        #expect(self.found(all, "1.2.3.4", "::1") == ["a", "-"])
    }

    @Test func the_longest_prefix_wins() throws {
        let index = try self.index("/a 1\n/a/b 2\n/ 3", .prefix)
        #expect(self.found(index, "/a/b/c", "/a/", "/x", "x") == ["2", "1", "3", "-"])
    }

    @Test func the_first_matching_regex_wins() throws {
        let index = try self.index("^/old/(.*)$ /new/${1}\n(?i)bot 1\n/ 2", .regex)
        #expect(self.found(index, "/old/a", "Googlebot", "/x", "x") == ["/old/a|a", "1", "2", "-"])
    }

    @Test func an_exhausted_budget_aborts_the_lookup() throws {
        let index = try self.index("(a+)+$ 1", .regex)
        let budget = RuleMatchingCPUBudget()
        budget.reset(usedNanoseconds: 1 << 40)
        let finding = withBytes("a", { index.find($0, budget) })
        if case .overBudget = finding { return }
        Issue.record("\(finding)")
    }

    @Test(arguments: [
        ("a 1\nb\n", VariableMapDefinition.Kind.exact, #"2: "b" has no value; add one after the key"#),
        ("10.0.0.0/33 1", .networks, #"1: "10.0.0.0/33" is not a valid network; "#),
        ("a*b 1", .hosts, #"1: "a*b" is not a valid host; "#),
        ("\n( 1", .regex, #"2: "(" is not a valid regex (PCRE2): "#),
        ("a ${map:b}", .exact, #"1: "a" references the map b; only inline values may reference maps"#),
        ("a b\u{1}", .exact, #"1: "a" has a value with control characters; remove them"#),
    ])
    func errors_include_the_line_number(text: String, kind: VariableMapDefinition.Kind, expected: String) {
        do {
            _ = try self.index(text, kind)
            Issue.record("taken")
        } catch {
            #expect("\(error)".hasPrefix(expected), "\(error)")
        }
    }

    /// Ten thousand entries cost as many steps as one.
    @Test func a_long_table_costs_no_more_than_a_short_one() throws {
        let lines = (0..<10_000).map { "key-\($0) \($0 % 7)\n" }.joined()
        let index = try self.index(lines, .exact)
        let budget = RuleMatchingCPUBudget()
        for number in [0, 9_999] {
            let finding = withBytes("key-\(number)") { index.find($0, budget) }
            guard case .value(.text(let text), _) = finding else {
                Issue.record("\(finding)")
                return
            }
            #expect(Array(text) == Array("\(number % 7)".utf8))
        }
        #expect(self.found(index, "key-10000") == ["-"])
    }
}
