import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Regex samples") struct RegexSamplerTests {
    @Test(arguments: [
        (#"^/(a|b)/index\.html?$"#, ["/a/index.html", "/a/index.htm", "/b/index.html", "/b/index.htm"]),
        (#"(?i)^/(?<year>\d{4})/[^/]+?"#, ["/1111/x"]),
        (#"/(?!a|b)(?:[[:upper:]]|[]-])|.*"#, ["/X", "/-", "x", ""]),
    ])
    func coversEachAlternative(regex: String, expected: [String]) {
        #expect(RegexSampler.samples(of: regex) == expected)
    }

    @Test(arguments: ["(", "(a|b)", "(a{9999}){9999}", "[", "\\", "a{", "a?"])
    func samplesStayFewAndShort(part: String) {
        let samples = RegexSampler.samples(of: String(repeating: part, count: 101))
        #expect(1...32 ~= samples.count && samples.allSatisfy { $0.count < 60_000 })
    }
}
