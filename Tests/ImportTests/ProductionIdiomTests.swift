import Testing

@testable import Import

@Suite("Idioms of production configurations") struct ProductionIdiomTests {
    private static let proxy: String = "proxy_pass http://10.0.0.1;"
    private static let root: String = "location / { \(proxy) }"

    @Test(
        "in an nginx server",
        arguments: [
            (
                "location /a { proxy_pass http://10.0.0.1/b/; }",
                "{path_starts_with: /a} rewrite: {host: 10.0.0.1, path_prefix: /b/}"
            ),
            ("location /a { alias /srv/a; } \(root)", "{path_starts_with: /a} respond: {status: 404}"),
            (
                "root /srv; if (-f $document_root/off) { return 503; } \(root)",
                "{file_exists: /srv/off} respond: {status: 503}"
            ),
            (
                "root /srv; location / { if (-f $request_filename.html) { rewrite (.*) $1.html break; } if (!-f $request_filename) { \(proxy) } }",
                #"try: ["${path}.html", "${path}"]"#
            ),
            (
                "root /srv; location /c/ { } location / { if (-f /srv/c$uri.html) { rewrite ^ /c$uri.html last; } \(proxy) }",
                #"try: ["/c${path}.html"]"#
            ),
            (
                "server_name .a.example; server_name b.example; return 301 https://$server_name$request_uri;",
                "host: a.example"
            ),
            (
                "set $m 0; if (-f /off) { set $m 1; } if ($remote_addr = 10.0.0.9) { set $m 0; } if ($m) { return 503; } \(root)",
                "{client: {not: 10.0.0.9}, file_exists: /off} respond: {status: 503} - rewrite"
            ),
            (
                "if (-f /off) { set $m 1; } if ($request_method = GET) { set $m 0; } if ($m) { return 503; } \(root)",
                "{methods: GET, file_exists: /off} rewrite"
            ),
            ("location /a/ { if (!-f /on) { return 403; } \(proxy) }", "basic_auth: off"),
            ("set $args $args&a=1; \(root)", #"query: "${query}&a=1""#),
            ("more_clear_headers X-A; \(root)", "remove: X-A"),
            (
                "error_page 429 @slow; location @slow { return 429 wait; } \(root)",
                "429: {body: wait, type: text/plain}"
            ),
            ("set_real_ip_from 10.0.0.0/8; real_ip_header CF-IP; deny 192.0.2.1; \(root)", "{client: 192.0.2.1}"),
            ("passenger_enabled on;", "no longer served: passenger_enabled"),
            ("proxy_cache a; \(root)", "X-Accel-Expires can only shorten"),
        ]
    )
    func nginxServer(rules: String, expected: String) throws { expect(expected, in: try nginx("server { \(rules) }")) }

    @Test(
        "in an nginx upstream",
        arguments: [
            (
                "server a.example service=_http._tcp backup resolve;", "proxy_pass http://api;",
                "{srv: _http._tcp.a.example, backup: true}"
            ),
            ("", "proxy_ssl_server_name on; proxy_pass https://api;", "server_name: api"),
            ("server b:1;", "grpc_next_upstream http_503; grpc_pass api;", "statuses: [503]"),
        ]
    )
    func nginxUpstream(servers: String, rules: String, expected: String) throws {
        expect(
            expected,
            in: try nginx("upstream api { server 10.0.0.1; \(servers) } server { location / { \(rules) } }")
        )
    }

    @Test(
        "in an HAProxy frontend",
        arguments: [
            ("use_backend other if { nbsrv(app) lt 1 }", "{pools_down: [app]} pool: other - pool: app"),
            (
                "use_backend app if { path /a } { nbsrv(app) gt 0 }\nuse_backend other",
                "{path: /a, pools_down: [app]} pool: other - match: {path: /a} pool: app"
            ),
            ("use_backend app if { nbsrv(other) lt 1 }", "assumes that backends are up"),
            (
                "monitor-uri /up\nmonitor fail if { nbsrv(app) eq 0 }",
                "{path: /up, pools_down: [app]} respond: {status: 503}"
            ),
            (
                "http-request deny if { src_http_req_rate gt 5 } !{ src 10.0.0.9 } || { src_conn_cur gt 2 }",
                "except: 10.0.0.9} client_limit: {connections: 2}"
            ),
            (
                "http-request track-sc0 hdr(x-forwarded-for)\nhttp-request deny if { sc0_http_req_rate gt 5 }",
                "key: client_ip"
            ),
            (
                "http-request set-src hdr(a) if { src 10.0.0.9 }\nhttp-request deny if { src 192.0.2.1 }",
                "must send one address"
            ),
            (#"http-request replace-path ^([^\ :]*)\ /(.*) \1\ /\2"#, "nothing to do for: http-request replace-path"),
            ("stats uri /admin?stats", "{path: /admin, maps: {is-stats: {present: true}}}"),
            ("use_backend %[ssl_fc_sni,lower]", "{maps: {sni: other}} pool: other"),
            ("mode tcp\nuse_backend other if { req.ssl_sni -m end a.example }", #"sni: [a.example, "*.a.example"]"#),
            ("mode tcp\nuse_backend other if { req.ssl_sni -m sub a }", "501: use_backend other"),
            ("http-response del-header A if { res.ver 1.1 }", "remove: A"),
            ("http-request return status 200 if { path_beg /a/ }\nhttp-request deny", "path_starts_with: /a/"),
        ]
    )
    func haproxyFrontend(rules: String, expected: String) throws {
        expect(expected, in: try site(rules, backend: "server a 10.0.0.1:80 check"))
    }

    @Test("a QUIC bind, and a session header")
    func quicAndSessions() throws {
        let imported: Imported = try haproxy(
            """
            listen web
            mode http
            bind :443 ssl crt /a.pem
            bind quic4@:443 ssl crt /a.pem alpn h3
            stick-table type string size 1k
            stick store-response res.hdr(Mcp-Session-Id)
            stick match req.hdr(mcp-session-id)
            server a 10.0.0.1:80
            """,
            others: ["/a.pem": ""]
        )
        expect("http3: true", in: imported)
        expect("app_header: {name: mcp-session-id}", in: imported)
        #expect(imported.remarks == [])
    }

    @Test("a log format survives an unsupported variable")
    func logFormats() throws {
        let first: Imported = try nginx(
            "log_format a '$msec $ssl_cipher $sent_http_a_b $upstream_http_c'; access_log /dev/stdout a;"
        )
        expect("${time:unix} - ${response_header:a-b} ${backend_header:c}", in: first)
        expect("logs - for $ssl_cipher", in: first)
        let second: Imported = try haproxy(
            "global\nlog stdout local0\nlisten a\nmode http\nbind :80\nlog global\ncapture request header A len 9\nlog-format '%ST %sslc %hr %{+Q}r'"
        )
        expect(#"${status} - {${client_header:a|}} "${request|}""#, in: second)
        expect("logs - for sslc", in: second)
    }

    @Test(
        "Ingress annotations gain no variables",
        arguments: ["$hostname", "$msec", "$request_method", "$server_protocol"]
    )
    func snippets(variable: String) { #expect(NginxSnippetTranslator.translateVariables(in: variable) == nil) }
}
