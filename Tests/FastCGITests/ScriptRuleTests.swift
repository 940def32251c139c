import HTTPWire
import TestSupport
import Testing

@testable import FastCGI

@Suite struct ScriptRuleTests {
    private func rule(_ scripts: [String], pathInfo: Bool = false, fallback: String? = "/index.php") -> ScriptRule {
        ScriptRule(scripts: scripts.compactMap { ScriptPattern($0) }, allowsPathInfo: pathInfo, fallback: fallback)
    }

    private func text(_ script: Script?) -> String {
        script.map { String(decoding: $0.name + ($0.pathInfo.isEmpty ? [] : [0x20] + $0.pathInfo), as: UTF8.self) }
            ?? "none"
    }

    @Test(arguments: [
        "", "a.php", "/", "/a/", "//a.php", "/*", "/a/**", "/**/a.php", "/a**.php", "/../a.php", "/a;b.php", "/a\n.php",
    ])
    func invalidPatterns(text: String) { #expect(ScriptPattern(text) == nil) }

    @Test(arguments: [
        ("/a.php", "/a.php"), ("/%61.php", "/a.php"), ("//a.php", "/a.php"), ("/a.b.php", "/a.b.php"),
        ("/", "/index.php"),
        ("/admin/", "/admin/index.php"), ("/admin%2Fx/y.php", "/admin/x/y.php"), ("/v1.0/run.php", "/v1.0/run.php"),
        ("/a.PHP", "none"), ("/.a.php", "none"), ("/.php", "none"), ("/a%0a.php", "none"), ("/a%00.php", "none"),
        ("/uploads/a.php", "none"), ("/a.php/", "none"), ("/a.php/b.php", "none"), ("/admin/a.phar/x.php", "none"),
        ("/admin/.git/x.php", "none"), ("/admin/../uploads/a.php", "none"), ("/adminx/a.php", "none"), ("*", "none"),
        ("", "none"), ("/a.php;", "none"), ("/admin;a/x.php", "none"), ("/admin/;a", "none"), ("/admin\\x.php", "none"),
        ("/admin%5cx.php", "none"), ("/admin%5C", "none"),
    ])
    func listedScripts(path: String, script: String) {
        #expect(text(rule(["/*.php", "/admin/**.php", "/v1.0/run.php"], fallback: nil).script(for: path)) == script)
    }

    @Test(arguments: [
        ("/orders/1", "/index.php"), ("/other.php", "/index.php"), ("/", "/index.php"), ("/index.php", "none"),
        ("/index.php/admin", "none"), ("/index%2ephp/admin", "none"), ("/index.phpadmin", "none"),
        ("/index.php;a/admin", "none"),
    ])
    func frontController(path: String, script: String) { #expect(text(ScriptRule().script(for: path)) == script) }

    @Test(arguments: [
        ("/dav.php/", "/dav.php /"), ("/dav.php/a%20b//x.php", "/dav.php /a b/x.php"),
        ("/dav.php/a%3Bb;c", "/dav.php /a;b;c"), ("/dav.php;p/a", "/index.php"), ("/dav.php%5ca/b", "/index.php"),
        ("/dav.php%2Fa\\b%", "/dav.php /a\\b%"), ("/dav.phpx/y", "/index.php"), ("/dav.php/%2e%2e/x", "none"),
    ])
    func pathInfo(path: String, script: String) {
        #expect(text(rule(["/dav.php"], pathInfo: true).script(for: path)) == script)
    }

    @Test(arguments: [
        ("/", "/index.php /"), ("//a%20b//c", "/index.php /a b/c"), ("/a.php", "/a.php"), ("/index.php/a", "none"),
    ])
    func fallbackWithPath(path: String, script: String) {
        var rule = rule(["/a.php"])
        rule.fallbackGetsPath = true
        #expect(text(rule.script(for: path)) == script)
    }

    @Test(arguments: [("/a", "/app/run.php/a"), ("/app/run.php/a", "/a")])
    func bothPathsToAFallbackShareTheirProtection(path: String, alias: String) {
        var rule = rule(["/app/run.php"], pathInfo: true, fallback: "/app/run.php")
        rule.fallbackGetsPath = true
        let aliases = Array(path.utf8).withUnsafeBytes { rule.aliases(of: $0) }
        #expect(aliases.map(\.path).contains(Array(alias.utf8)))
    }

    @Test("whatever the path, only a listed script runs, and it is the one that routes see")
    func fuzzPaths() async throws {
        let pieces = [
            "/", "/", "/", "/admin", "admin/", "admin/a.phar", "/x.php", "/uploads", "a", "a.php", ".php", ".phar",
            "index.php", ".", "..", "%2e", "%2f",
            "%5c", "\\", ";", "%00",
            "%0a", "%", "%c0%ae", "é",
        ]
        var names: Set<[UInt8]> = []
        try await checkProperty(20_000) { random in
            let rule = self.rule(["/*.php", "/admin/**.php"], pathInfo: random.chance(50), fallback: nil)
            let path = "/" + random.text(of: pieces, below: 7)
            guard let script = rule.script(for: path) else { return }
            names.insert(script.name)
            let name = String(decoding: script.name, as: UTF8.self)
            let listed = #/(?:/admin(?:/[^/.\x00-\x1f]+)*)?/[^/.\x00-\x1f][^/\x00-\x1f]*\.php/#.matchingSemantics(
                .unicodeScalar
            )
            try #require(name.wholeMatch(of: listed) != nil, "\(path) runs \(name)")
            let routed = RequestPath.normalized(path)
            if script.pathInfo.isEmpty {
                try #require([routed, routed + "index.php".utf8].contains(script.name), "\(path)")
            } else {
                try #require(rule.allowsPathInfo && routed.starts(with: script.name + [0x2F]), "\(path)")
                try #require(
                    !script.pathInfo.contains(0) && !script.pathInfo.split(separator: 0x2F).contains([0x2E, 0x2E])
                )
            }
        }
        #expect(names.count > 10)
    }
}
