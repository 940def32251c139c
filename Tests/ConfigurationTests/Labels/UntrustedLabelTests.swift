import Testing

@testable import ApusConfiguration

/// A container's labels must not stop the node, reach other servers or silently lose their access control.
@Suite struct UntrustedLabelTests {
    private static let closed = "routes: [{match: {host: a.test}, respond: {status: 503}}]}}}"

    /// Reads a container with a router `a`.
    ///
    /// The names in `traefik` lack the prefix `traefik.http.`.
    private func sample(
        _ rule: String = "Host(`a.test`)",
        traefik: [String: String] = [:],
        apus: [String: String] = [:]
    ) throws -> LabelledSample {
        var labels = apus
        labels["traefik.http.routers.a.rule"] = rule
        for (name, value) in traefik { labels["traefik.http.\(name)"] = value }
        return try LabelledSample(.web(labels))
    }

    @Test(
        arguments: [
            (#"[\t-\r\n]"#, false), (#"[\t-\r\na]"#, true), (#"[a-z\x{0300}-\x{036f}]"#, nil), (#"^/(a+)+$"#, nil),
        ] as [(String, Bool?)]
    )
    func aRegexNeitherTrapsNorHangs(regex: String, isMatch: Bool?) throws {
        let path = "/" + String(repeating: "a", count: 60) + "!"
        #expect(Pattern(kind: .expression, text: regex).matches(path) == isMatch)
        let sample = try sample("Path(`\(path)`) && PathRegexp(`\(regex)`)")
        #expect(sample.part.contains("{path: \(path)}") == (isMatch == true))
    }

    @Test func aMetacharacterIsEscapedBeforeACombiningMark() {
        #expect(Pattern.exact("/.\u{301}").matches("/x\u{301}") == false)
        #expect(Pattern.exact("/(\u{301}").matches("/(\u{301}") == true)
    }
}
