import Testing

@testable import Import

/// The comments on general differences at the top of an imported file.
@Suite("Differences for all requests") struct DifferenceTests {
    private func comments(_ imported: Imported) -> String {
        String(imported.outcome.generatedYAML.replacing("\n#  ", with: "").split(separator: "\n\n")[0])
    }

    @Test(
        "notes a difference only if it affects a route",
        arguments: [
            ("proxy_pass http://10.0.0.1;", "Backends always receive X-Forwarded-For"),
            ("proxy_pass http://10.0.0.1;", "become relative unless rewrite_back is false"),
            ("proxy_pass http://10.0.0.1; gzip on;", "sets Vary automatically"),
            ("proxy_pass http://10.0.0.1; proxy_set_header A $http_b;", "is sent empty"),
            ("root /www;", "directories without an index page are treated as not found"),
            ("root /www; expires -1;", "sets the Expires header to a date in 1970"),
            ("proxy_pass http://10.0.0.1;", "A request whose backend fails gets 502"),
            ("return 302 /a?b=c;", "a redirect to a path with a query is relative"),
            ("rewrite ^/a/(.*) /b/$1 redirect;", "a rewrite of a prefix such as /a/ may also match /a"),
            ("expires 1h; return 200 a;", "Cache-Control but not Expires"),
            (
                "error_page 500 /a.html; location = /a.html { }",
                "the error page /a.html is routed like any other path when requested directly"
            ),
            ("rewrite /a/(.*) /$1 redirect;", "only at the start of the path"),
            ("return 200 $arg_a;", "names are case-sensitive"),
            ("if ($http_a = '') { return 403; }", "not an empty one"),
            ("if ($http_host != a.example) { return 403; }", "with any port"),
            ("auth_request /a;", "the auth service gets"),
            ("proxy_pass http://10.0.0.1;", "X-Accel-Redirect is followed only"),
            ("return 200 a;", "'return' directive sends the same Content-Type"),
        ]
    )
    func ofNginx(directives: String, expectedComment: String) throws {
        #expect(comments(try nginx("server { listen 80; location / { \(directives) } }")).contains(expectedComment))
        #expect(!comments(try nginx("server { listen 80; location / { return 204; } }")).contains(expectedComment))
    }

    @Test(
        "notes a difference only if an HAProxy line causes it",
        arguments: [
            ("monitor-uri /a", "also matches URLs with a query"), ("http-request deny if { urlp(a) b }", "are decoded"),
            ("http-request deny if { cook(a) b }", "the first cookie"),
            ("http-request deny if { cookie(a) -m str b }", "the first cookie"),
            ("http-request deny if { hdr_end(host) .int }", "needs a label"),
            ("http-request replace-path /a/(.*) /\\1", "only at the start of the path"),
        ]
    )
    func ofHAProxyLine(line: String, expectedComment: String) throws {
        #expect(try comments(site(line)).contains(expectedComment))
        #expect(try !comments(site("")).contains(expectedComment))
    }

    @Test("notes differences in local response headers and the sticky cookie")
    func ofHAProxy() throws {
        let text = comments(try site("", backend: "cookie A insert\nserver a 10.0.0.1:80"))
        #expect(text.contains("Responses from Apus have no Server header"))
        #expect(text.contains("The sticky cookie is signed"))
    }

    @Test(
        "notes what a limit expects of a trusted proxy",
        arguments: [
            ("X-Real-IP", "must send one address"),
            ("CF-Connecting-IP", "must send one address"),
        ],
        ["limit_req zone=z;", ""]
    )
    func ofTrustedProxy(source: (header: String, advice: String), limit: String) throws {
        let imported: Imported = try nginx(
            """
            limit_req_zone $binary_remote_addr zone=z:1m rate=1r/s;
            set_real_ip_from 10.0.0.1; real_ip_header \(source.header); real_ip_recursive on;
            server { listen 80; location / { \(limit) proxy_pass http://a; } }
            """
        )
        #expect(imported.outcome.diagnostics.contains { $0.advice.contains(source.advice) } == !limit.isEmpty)
        #expect(imported.diagnostics.filter(\.needsAction) == [])
    }

    @Test("hides what nginx hides by default", arguments: ["x-accel-charset", "x-accel-limit-rate", "x-pad"])
    func hiddenHeader(name: String) throws {
        #expect(try nginx("server { location / { proxy_pass http://a; } }").yaml.contains(name))
        #expect(
            try !nginx("server { location / { proxy_pass_header \(name); proxy_pass http://a; } }").yaml.contains(name)
        )
    }
}
