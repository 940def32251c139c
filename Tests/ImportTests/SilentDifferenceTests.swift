import Testing

@testable import Import

/// Configurations that are easily imported with a different meaning.
@Suite("Exact or reported imports") struct SilentDifferenceTests {
    private func server(_ directives: String) throws -> Imported {
        try nginx("server { listen 80; \(directives.replacing("PASS", with: "proxy_pass http://10.0.0.1")) }")
    }

    @Test(
        "rejects other proxies by name",
        arguments: [
            ("a.example {\n reverse_proxy :81\n}", "Caddy"), (":80\nfile_server", "Caddy"),
            (#"{"apps": {"http": {"servers": {"a": {"routes": [{"handle": [{"handler": "x"}]}]}}}}}"#, "Caddy"),
            ("http:\n  routers: {}", "Traefik"), ("[entryPoints.web]\naddress = ':80'", "Traefik"),
        ]
    )
    func otherProxies(text: String, name: String) {
        let failure = #expect(throws: Importer.Failure.self) { try Imported(text, "site") }
        #expect(failure?.lines.first?.contains("is for \(name)") == true)
    }

    @Test("keeps both IP versions", arguments: ["*:81,[::]:81", ":::81 v6only\nbind :81", "ipv4@:81,ipv6@:81"])
    func dualStack(addresses: String) throws {
        let imported = try haproxy("listen web\nmode http\nbind \(addresses)\nserver a 10.0.0.1:80")
        #expect(imported.yaml.contains("[::]:81") && !imported.yaml.contains("accept_from"))
        #expect(imported.remarks == [])
    }

    @Test(
        "strips a prefix from the raw URI",
        arguments: [
            "^/a(/.*) $1 break; PASS$uri;", "^/a/(.*) $1 break; return 400; PASS/$uri;",
        ]
    )
    func rawURI(rest: String) throws {
        let imported = try server("location /a/ { rewrite ^ $request_uri; rewrite \(rest) }")
        #expect(try imported.yaml == server("location /a/ { rewrite ^/a/(.*) /$1 break; PASS; }").yaml)
        #expect(imported.remarks == [])
    }

    @Test(
        "reports or translates nginx directives that interact",
        arguments: [
            ("location / { PASS; }", "dot segments"),
            ("location / { add_header A $host; PASS; }", "added to error responses too"),
            ("rewrite ^/a$ /b last; location / { PASS/d/; }", "without the URI of proxy_pass"),
            ("rewrite ^/a$ /b last; location / { return 200 $uri; }", "sees the original path"),
            ("location / { rewrite ^/a$ /b; rewrite ^/b$ /c; PASS; }", "is not applied to the rewritten path"),
            ("location /a { rewrite ^ /b; return 403; } location / { PASS; }", "returns 501"),
            ("location ~ ^/(.*) { if ($http_a ~ b) { return 403; } PASS/$1; }", "the location's regex"),
            ("rewrite ^/a$ /b?c=d redirect;", "/b?c=d${map:"),
            ("location /a { PASS/d; } location / { PASS/d/; }", "path_starts_with: /a}"),
            ("location / { proxy_set_header Host $server_name; PASS; }", "set rewrite.host"),
            ("location / { proxy_set_header X-Forwarded-Host $server_name; PASS; }", "the requested host in"),
            ("auth_request /a; location = /a { proxy_set_header Role x; PASS; }", "for the auth service"),
            ("location / { set $p 81; if ($pid = 1) { set $p 82; } PASS:$p; }", "returns 501"),
            ("if ($arg_a = 0) { return 403; }", "query: {a: 0}"),
            ("if ($http_a = $cookie_a) { return 403; }", "unsupported condition"),
            ("server_name a.test; if ($http_a = $server_name) { return 403; }", "headers: {a: a.test}"),
            ("if ($http_a ~ ^$) { return 403; }", "${header:a}"),
            ("if ($request_uri ~ debug) { return 403; }", "${query}"),
            ("location ~ ^/(.*?)/?$ { set $a $1; return 200 $a; }", "^(?:/(.*?)/?)$"),
            ("rewrite ([0-9]+)$ /n/$1 redirect;", ".*?([0-9]+)"),
            ("location / { proxy_buffering on; PASS; }", "a slow client"),
        ]
    )
    func ofNginx(directives: String, expected: String) throws {
        let outcome = try server(directives).outcome
        #expect((outcome.generatedYAML + outcome.diagnostics.reportLines.joined()).contains(expected))
    }

    @Test("routes by the longest wildcard of a hostnames map")
    func hostnames() throws {
        let yaml = try nginx(
            "map $host $p { hostnames; .a.test 81; *.b.a.test 82; default 83; } "
                + "server { location / { proxy_pass http://10.0.0.1:$p; } }"
        ).yaml
        let longest = try #require(yaml.firstRange(of: "*.b.a.test"))
        #expect(yaml[longest.upperBound...].contains(#"[a.test, "*.a.test"]"#))
    }

    @Test("keeps dollar signs in HAProxy passwords")
    func passwords() {
        let text = "userlist a\nuser b password $6$SALT$Hash\nuser c password \"$HASH\""
        let lines = HAProxySection.parseSections(of: text, file: "").flatMap(\.lines)
        #expect(lines.map(\.words.last) == ["$6$SALT$Hash", "${env:HASH}"])
    }

    @Test(
        "reports HAProxy lines that are not translated exactly",
        arguments: [
            ".if defined(A)\n.endif", "option forwardfor header A except 10.0.0.1", "http-response replace-value A b c",
            "http-request replace-uri ^/a$ /b", "http-response set-header A b if { path /a }",
            "http-response set-header A b if { status 200 404 } { status 404 500 }",
        ]
    )
    func approximations(line: String) throws {
        #expect(try site(line).remarks.map { $0.prefix(2) } == ["4 "])
    }

    @Test(
        "reports an HAProxy rule that reads an earlier change",
        arguments: [
            ("set-path /a", "redirect prefix /b"), ("set-query a=b", "deny if { urlp(a) b }"),
            ("del-header A", "set-header B %[hdr(a)]"), ("set-header A b", "deny if named"),
        ]
    )
    func dependentRules(change: String, reader: String) throws {
        let acl = "\nacl named hdr(a) b"
        #expect(
            try site("http-request \(change)\nhttp-request \(reader)\(acl)").remarks == [
                "5 \(reader.hasPrefix("deny") || change == "del-header A" ? "unprotected" : "changed") http-request \(reader)"
            ]
        )
        #expect(try site("http-request \(reader)\nhttp-request \(change)\(acl)").remarks == [])
    }

    @Test(
        "applies HAProxy header rules in order",
        arguments: [
            ("add-header a old", "set-header A new"), ("del-header A", "add-header A new"),
        ]
    )
    func headerOrder(first: String, second: String) throws {
        #expect(
            try site("http-request \(first)\nhttp-request \(second)").yaml == site("http-request set-header A new").yaml
        )
    }

    @Test func keepsTheContentTypeOfA204() throws {
        #expect(try server("location / { add_header Content-Type text/x-a; return 204; }").yaml.contains("text/x-a"))
    }
}
