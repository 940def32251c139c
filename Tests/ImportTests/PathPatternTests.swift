import Testing

@testable import Import

@Suite("Protective path patterns") struct PathPatternTests {
    @Test(
        "a trailing newline is denied only where it could evade a protection",
        arguments: [
            (#"location ~ \.php$ { deny all; }"#, true), (#"if ($uri ~* \.(a|b)$) { return 404; }"#, true),
            (#"location ~ \.php$ { allow 10.0.0.1; deny all; proxy_pass http://a; }"#, true),
            (#"location ~ \.php$ { limit_req zone=z; proxy_pass http://a; }"#, true),
            ("if ($bad) { return 403; }", true), (#"location ~ /\.ht { deny all; }"#, false),
            (#"location ~ \.php$ { proxy_pass http://b; }"#, false),
        ]
    )
    func newline(rule: String, isDenied: Bool) throws {
        let imported: Imported = try nginx(
            #"""
            limit_req_zone $binary_remote_addr zone=z:1m rate=1r/s; map $uri $bad { ~\.php$ 1; }
            server { listen 80; \#(rule) location / { proxy_pass http://a; } }
            """#
        )
        #expect(imported.yaml.contains("routes:\n      - match: {path_regex: '.*\\n'}") == isDenied, "\(imported.yaml)")
        #expect(imported.outcome.diagnostics.contains { $0.advice.contains("%0a") } == isDenied)
        #expect(imported.diagnostics.filter(\.needsAction) == [])
    }

    @Test("path parameters are reported at the rule")
    func parameters() throws {
        func lines(_ imported: Imported) -> [Int] {
            imported.outcome.diagnostics.filter { $0.severity == .mayBreak && $0.advice.contains("/x;.php") }.map(
                \.position.line
            )
        }
        let zone = "limit_req_zone $binary_remote_addr zone=z:1m rate=1r/s;"
        let limited = "location ~ [.]php$ { limit_req zone=z; proxy_pass http://a; }"
        #expect(try lines(nginx("\(zone) server { \(limited) location / { proxy_pass http://a; } }")) == [1])
        // The limit of the only location moves to the listener, where it applies to every path.
        #expect(try lines(nginx("\(zone) server { \(limited) }")) == [])
        #expect(try lines(site("http-request deny if { path_end .php }")) == [])
        #expect(try lines(site("use_backend other if { path_end .php }")) == [])
        #expect(try lines(nginx("server {\nlocation ~ [.]php$ { deny all; }\n}")) == [])
    }

    @Test("a public path that differs from a denied one only in case stays open, or is reported")
    func twins() throws {
        let rest = "location /Admin { proxy_pass http://a; } location / { proxy_pass http://a; }"
        let kept: Imported = try nginx("server { listen 80; location /admin { deny all; } \(rest) }")
        let paths = kept.yaml.split(separator: "\n").filter { $0.contains("path_starts_with") }
        #expect(paths.map { $0.contains("/Admin") } == [true, false], "\(kept.yaml)")
        #expect(kept.diagnostics.filter(\.needsAction) == [])
        let closed: Imported = try nginx(
            "server { listen 80; location = /admin { deny all; } location ~ /x { return 204; } \(rest) }"
        )
        #expect(closed.diagnostics.contains { $0.needsAction && $0.advice.contains("also covers /Admin") })
    }
}
