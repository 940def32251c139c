import Testing

@testable import Import

/// Defaults and conditions that a configuration does not spell out, and the forms of error pages and certificates.
@Suite("Implicit behavior") struct ImplicitBehaviorTests {
    private static let files = [
        "/www/e.html": "", "/www/robots": "", "/empty": "", "/m.map": "/a /b", "/etc/nginx/ca.pem": "",
        "/e.http": "HTTP/1.1 404 Not Found\r\nRetry-After: 9\r\n\r\ngone",
        "/etc/haproxy/errors/503.http": "HTTP/1.0 503 Busy\n\nBack soon",
        "/etc/haproxy/errors/504.http":
            "HTTP/1.0 504 Late\n\n<html><body><h1>504 Late</h1>\nNot in time.\n</body></html>\n",
        "/tls/a.crt": "", "/tls/a.crt.key": "", "/tls/a.key": "", "/b.pem.rsa": "", "/www/t.html": "${path}",
    ]

    private func server(_ directives: String, http: String = "") throws -> Imported {
        try nginx(
            "\(http) server { \(directives) }".replacing("PASS", with: "proxy_pass http://10.0.0.1"),
            others: Self.files
        )
    }

    private func listen(_ lines: String) throws -> Imported {
        try haproxy(
            "listen a|mode http|bind :81|server a 10.0.0.1:80|\(lines)".replacing("|", with: "\n"),
            others: Self.files
        )
    }

    private func output(_ imported: Imported) -> String {
        imported.yaml + imported.outcome.diagnostics.reportLines.joined(separator: "\n")
    }

    @Test(arguments: [
        ("error_page 418 = @a; location / { return 418; } location @a { PASS; }", "pool: 10.0.0.1"),
        ("root /www; error_page 403 404 405 = @a; location @a { PASS; }", "pool: 10.0.0.1"),
        ("root /www; error_page 403 404 405 = @a; location @a { add_header A 1; PASS; }", "= @a: static files get"),
        ("root /www; error_page 404 /e.html;", "whose Accept"),
        ("root /www; error_page 404 /t.html;", "expands variables"),
        ("root /www; error_page 404 /e.html; location = /e.html { add_header A 1 always; }", "route that failed"),
        ("location /a/ { rewrite ^/a/(.*) /$1 break; PASS; }", "Apus restores"),
        ("location /a/ { PASS/; }", "Apus restores"),
        (
            "listen 443 ssl; ssl_certificate /tls/a.crt; } server { listen 443 ssl; ssl_certificate /b.pem.rsa; server_name b.test;",
            "gets the first one"
        ),
        ("root /www; error_page 503 @a; return 503; location @a { rewrite ^(.*)$ /e.html break; }", "503: /www/e.html"),
        ("root /www; error_page 403 =404 /e.html; location /a/ { deny all; }", "{status: 403}, status: 404"),
        ("error_page 502 https://b.test/; location / { PASS; }", "proxy-status"),
        (
            "listen 443 ssl; ssl_reject_handshake on; } server { listen 443 ssl; ssl_certificate /b.pem.rsa; server_name c.test;",
            "rejected by strict_sni"
        ),
        ("location /robots.txt { alias /www/robots; }", "{path: /robots}"),
        ("absolute_redirect off; return 302 /a;", "location: /a}"),
        ("absolute_redirect off; location /a/ { PASS; }", "/a/${map:query}"),
        ("underscores_in_headers on; if ($http_a_b) { return 403; }", "${header:a_b}"),
        ("location / { proxy_set_header Upgrade $http_upgrade; PASS; }", "'upgrades'"),
        ("location /a/ { proxy_set_header Host $host; PASS/b/; }", "http://10.0.0.1/b/"),
        (
            "location / { proxy_ssl_verify on; proxy_ssl_trusted_certificate ca.pem; proxy_pass https://b; }",
            "ca: /etc/nginx/ca.pem"
        ),
        ("server_name a.b.test; return 201; } server { server_name *.b.test; return 202;", "host: a.b.test"),
        ("if ($https != off) { return 201; } if ($scheme ~ ^http) { return 202; }", "status: 201"),
        ("} upstream u { hash $cookie_a; server b;", "hash_key: [{cookie: a}]"),
        ("} upstream u { hash $request_uri; server b;", "${path}?${query}"),
        ("} upstream u { server b max_conns=2;", "instead of 502"),
    ])
    func ofNginx(directives: String, expected: String) throws {
        let imported = try server(directives)
        #expect(output(imported).contains(expected))
        #expect(imported.outcome.diagnostics.filter(\.needsAction) == [])
    }

    @Test(arguments: [
        ("http-request redirect location %[path,map(/m.map)] ignore-empty", "maps: {moved: {present: true}}"),
        ("balance hdr(a)", "hash_key: [{header: a}]"), ("http-reuse never", "NTLM"), ("", "list it in trusted_proxies"),
        ("stick-table type ip size 1k expire 9d|stick on src", "table: {key: client_ip, ttl: 24h, limit: 1024}"),
        ("stick-table type ip size 1k expire 9d|stick on src", "cfg:5: different: pools.a.sticky.table.ttl"),
        ("stick on url_param(room)", "${query:room}"), ("stick on hdr(a) if TRUE", "if TRUE of stick on"),
        ("cookie S insert|server b 10.0.0.2:80 maxconn 4", "on_full: wait"),
        ("stick-table type ip size 1k|stick on src|server b 10.0.0.2:80 maxconn 4", "on_full: wait"),
        (
            "cookie S insert|server b 10.0.0.2:80 cookie x|backend c|cookie S insert|server c 10.0.0.2:81 cookie x",
            #"name: b, address: "10.0.0.2:81""#
        ),
        ("option httpchk|http-check disable-on-404|server b 10.0.0.2:80 check", "drain_statuses: 404"),
        ("option httpchk|http-check disable-on-404|server b 10.0.0.2:80 check", "they keep serving"),
        ("option httpchk|http-check expect string a|server b 10.0.0.2:80 check", "200-599"),
        (
            "cookie S prefix|server b 10.0.0.2:80 cookie x|backend c|cookie S prefix|server c 10.0.0.2:81 cookie x",
            #"name: b, address: "10.0.0.2:81""#
        ),
        ("stick-table type string len 4 size 1k|stick on hdr(a)", "not truncated"),
        ("http-request replace-path /a/(.*) /\\1", "even without ^"),
        ("errorloc 503 /sorry", "gets 502"), ("errorfile 503 /e.http", "whose Accept"),
        ("errorfile 403 /e.http|http-request return status 403", "content-type: text/plain"),
        ("errorfile 503 /e.http", "retry-after: 9"), ("errorloc303 503 /sorry", "status: 303"),
        ("errorfiles g 503|http-errors g|errorfile 503 /e.http|errorfile 502 /e.http", "error_pages: {503: /e.http}"),
        ("http-error status 503 content-type text/html file /www/e.html", "503: /www/e.html"),
        ("http-request deny errorfile /e.http", "body: gone"), ("http-request tarpit", "status: 500"),
        ("errorfile 503 errors/503.http", "503: /etc/haproxy/errors/503.http"),
        ("errorfile 504 /etc/haproxy/errors/504.http", "nothing to do for: errorfile"),
        ("bind :82 ssl crt /tls", "[{certificate: /tls/a.crt, key: /tls/a.crt.key}]"),
        ("bind :82 ssl crt a.crt|global|presetenv D /tls|crt-base \"$D\"|ssl-load-extra-del-ext", "key: /tls/a.key"),
        ("bind :82 ssl crt \"${UNSET-/b.pem}\"", "[/b.pem.rsa]"),
        ("http-request deny unless { hdr(a) -f /empty }", "- respond: {status: 403}"),
    ])
    func ofHAProxy(lines: String, expected: String) throws {
        let imported = try listen(lines)
        #expect(output(imported).contains(expected))
        #expect(imported.outcome.diagnostics.filter(\.needsAction) == [])
    }

    @Test(arguments: ["", "set_real_ip_from 10.1.0.0/16; real_ip_header X-Forwarded-For; real_ip_recursive on;"])
    func peerIsTheClientOnlyWithoutProxies(trust: String) throws {
        let geo = "geo $realip_remote_addr $cdn { default 0; 10.1.0.0/16 1; }"
        let imported = try server("if ($cdn = 0) { return 403; } location / { PASS; }", http: trust + geo)
        #expect(imported.yaml.contains("pool: ") == trust.isEmpty)
        #expect(output(imported).contains("accept_from") != trust.isEmpty)
    }

    @Test func routesThatCannotServeComeFirst() throws {
        for imported in [
            try server("ssl_ciphers a; error_page 418 = /a.php; return 418;"), try server("location / { PASS/$pid; }"),
            try listen("server b 10.0.0.2:80 proto fcgi"), try listen("bind fd@3"),
        ] {
            #expect(imported.outcome.diagnostics.first?.needsAction == true, "\(output(imported))")
        }
    }

    @Test(arguments: [
        ("root /www; error_page 404 = @a; location @a { PASS; }", "methods: [GET, HEAD]"),
        ("root /www; error_page 404 = @a; location @a { limit_except GET { deny all; } PASS; }", "directory: /www"),
    ])
    func reportsLostRequests(directives: String, expected: String) throws {
        let imported = try server(directives)
        #expect(output(imported).contains(expected) && !output(imported).contains(": try_files"), "\(output(imported))")
        #expect(imported.diagnostics.first?.severity == .broken)
    }

    @Test(arguments: ["", "^"])
    func rewriteEvadesNoDenial(anchor: String) throws {
        let imported = try listen("http-request replace-path \(anchor)/a/(.*) /\\1|http-request deny if { path /b }")
        #expect(imported.yaml.contains("status: 501") == anchor.isEmpty)
    }

    @Test func errorPagesReopenNothing() throws {
        let pages = "error_page 403 418 = @a; location @a { RULE PASS; }"
        #expect(try !server(pages.replacing("RULE", with: "") + "location / { include gone; }").yaml.contains("pool: "))
        #expect(try !server(pages.replacing("RULE", with: "deny all;") + "return 418;").yaml.contains("pool: "))
    }

    @Test func omitsNotesThatNeedNoAction() throws {
        #expect(try server("http2 on; location / { PASS; }").remarks == [])
        #expect(try !output(listen("global|stats socket :82")).contains("nothing to do"))
    }
}
