import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Other proxies' pattern syntax causes a warning but still loads.
@Suite struct PatternWarningTests {
    private func warnings(_ match: String) throws -> [String] {
        var warnings: [String] = []
        _ = try Configuration.load(
            yaml: Sample.routes("- {match: {\(match)}, pool: api}"),
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        return warnings
    }

    @Test(arguments: [
        ("path: /api/*", "path_prefix: /api"), ("path_prefix: /api/*", "path_prefix: /api"),
        ("path: /*", "path_prefix: /"),
        ("path: /api/**", "path_prefix: /api"), ("path: /api*", #"path_regex: "/api.*""#),
        ("path: /*/a.b", #"path_regex: "/[^/]*/a\.b""#), ("path_prefix: /a/*/b/*", #"path_regex: "/a/[^/]*/b/.*""#),
        ("path: /api/.*", #"path_regex: "/api/.*""#),
        (#"path: "/old/(.*)""#, #"path_regex: "/old/(.*)""#),
        (#"headers: {user-agent: "*Mobile*"}"#, #"{regex: ".*Mobile.*"}"#),
        (#"headers: {user-agent: {exact: "Mozilla*"}}"#, #"{regex: "Mozilla.*"}"#),
        (#"headers: {user-agent: "Mobile.*"}"#, #"{regex: "Mobile.*"}"#),
        (#"query: {v: "1.*.2*"}"#, #"{regex: "1.*.2*"}"#), (#"cookies: {v: "*(1)"}"#, #"{regex: ".*\(1\)"}"#),
        (#"headers: {user-agent: {prefix: "Mozilla*"}}"#, "leave it out"),
        (#"methods: "*""#, "omit 'methods' to match all methods"),
        (#"body: {json_pointer: /a, equals: "*b*"}"#, #"write regex: ".*b.*" instead of equals"#),
    ])
    func aLiteralStarWarns(match: String, remedy: String) throws {
        let found = try warnings(match)
        #expect(found.count == 1 && found[0].hasSuffix(remedy) && found[0].contains(": warning: "), "\(found)")
    }

    @Test(arguments: [
        ("^/api", "/api.*"), ("^/api$", "/api"), ("/api$", ".*/api"), ("^/api/.*", "/api/.*"), ("^/a|/b$", "/a.*|.*/b"),
        ("^/(a|b)$", "/(a|b)"), ("(?i)^/api", "(?i)/api.*"), (#"/a[$|]$"#, ".*/a[$|]"), ("^/a|^/b", "/a.*|/b.*"),
    ])
    func anAnchoredRegexWarns(expression: String, remedy: String) throws {
        for match in ["path_regex: '\(expression)'", "headers: {a: {regex: '\(expression)'}}"] {
            let found = try warnings(match)
            #expect(found.count == 1 && found[0].hasSuffix("write \"\(remedy)\""), "\(found)")
        }
    }

    @Test(arguments: [
        #"headers: {accept: "*/*"}"#, "headers: {accept: text/*}", #"headers: {if-none-match: "*"}"#, "path: /a.b",
        "path_regex: /api/.*", #"path_regex: '/a\$'"#, "path_regex: '/[^/]+'", "headers: {a: {regex: '.*Mobile.*'}}",
        "headers: {a: 2*3}", "path_prefix: /", "body: {regex: '^{'}", "host: \"*.example.com\"",
    ])
    func validPatternsDoNotWarn(match: String) throws {
        #expect(try warnings(match) == [])
    }

    @Test func aBodyFieldRegexMatchesTheWholeValue() throws {
        #expect(try warnings("body: {json_pointer: /a, regex: ^b}").count == 1)
    }
}
