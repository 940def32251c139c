import ApusConfiguration
import ConfigurationReader
import Routing
import TestSupport
import Testing

@Suite struct RegexRewriteTests {
    private func matches(_ regex: String, _ subject: String) throws -> Bool? {
        try withBytes(subject) { try RegularExpression(regex).matches($0, within: RuleMatchingCPUBudget()) }
    }

    @Test(arguments: [
        (#"\Qa|b"#, "/a|b/", "a"), ("a[]|]", "/a|/", "a."), ("a[[:digit:]|]", "/a1/", "a."),
        ("a(?#()|b", "/a/", "c"), ("a|\u{301}", "/a/", "c"), (#"a\Q$"#, "a$b", "a"),
    ])
    func searchKeepsItsMeaningAsAFullMatch(regex: String, matching: String, other: String) throws {
        let rewritten = StringMatchPattern(kind: .regexSearch, text: regex).regex
        #expect(try matches(rewritten, matching) == true)
        #expect(try matches(rewritten, other) == false)
    }

    @Test func negationAnchorsEveryAlternative() throws {
        #expect(try matches(StringMatchPattern.negatedRegex(of: "(?:a)|(?:b)"), "ab") == true)
    }
}
