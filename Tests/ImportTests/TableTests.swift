import Testing

@testable import Import

/// Checks the directive tables.
@Suite("Tables") struct TableTests {
    @Test("each directive of nginx has a rule")
    func nginxDirectives() {
        let names = KnownDirectives.nginx.split(separator: " ").map(String.init)
        #expect(names.count > 500)
        #expect(
            names.filter { NginxDirectiveTable.rule(for: $0) == nil && NginxDirectiveTable.upstreamRules[$0] == nil }
                == []
        )
    }

    @Test("each keyword of HAProxy has a rule")
    func haproxyKeywords() {
        let names = KnownDirectives.haproxy.split(separator: ", ").map(String.init)
        #expect(names.count > 350)
        #expect(names.filter { HAProxyKeywordTable.rule(for: $0) == nil } == [])
    }

    @Test("unneeded nginx directives do not affect the output")
    func unneededDirectives() throws {
        let server = "server { listen 81; location / { ROW proxy_pass http://10.0.0.1; } }"
        let names = NginxDirectiveTable.unneededDirectiveRules.keys.sorted()
        let imported = try nginx(server.replacing("ROW", with: names.map { "\($0) 7;" }.joined(separator: " ")))
        #expect(try imported.yaml == nginx(server.replacing("ROW", with: "")).yaml)
        #expect(imported.remarks == [])
        #expect(imported.diagnostics.map { $0.directive.prefix { $0 != " " } } == names.map { $0[...] })
    }

    @Test("unneeded HAProxy keywords do not affect the output")
    func unneededKeywords() throws {
        let text = "listen web\n mode http\n bind :81\nROW server a 10.0.0.1:80\n"
        // Any stats setting enables the stats page.
        let names = HAProxyKeywordTable.unneededKeywordRules.keys.filter { !$0.hasPrefix("stats ") }.sorted()
        let imported = try haproxy(text.replacing("ROW", with: names.map { " \($0) 7\n" }.joined()))
        #expect(try imported.yaml == haproxy(text.replacing("ROW", with: "")).yaml)
        #expect(imported.remarks == [])
        #expect(imported.diagnostics.map(\.directive) == names.map { "\($0) 7" })
    }
}
