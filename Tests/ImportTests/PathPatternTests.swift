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
        #expect(try lines(site("http-request deny if { path_end .php }")) == [4])
        #expect(try lines(site("use_backend other if { path_end .php }")) == [])
        #expect(try lines(nginx("server {\nlocation ~ [.]php$ { deny all; }\n}")) == [2])
    }
}
