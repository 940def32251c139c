import ApusConfiguration
import Testing

@testable import Import

/// Regression tests for imports that silently changed behavior.
@Suite("Import semantics") struct ImportSemanticsTests {
    private static let files = ["/users": "bob:{PLAIN}pw\n", "/a.pem": "", "/ca.pem": ""]

    private func web(_ rules: String, backend: String = "server a 10.0.0.1:80") -> String {
        """
        frontend web
            mode http
            bind 127.0.0.1:8080
            \(rules)
            default_backend app
        backend app
            mode http
            \(backend)
        backend other
            mode http
            server b 10.0.0.2:80
        """
    }

    @Test("clients cannot spoof the user name header")
    func users() throws {
        let imported = try nginx(
            """
            server {
                listen 81;
                auth_basic Team;
                auth_basic_user_file /users;
                proxy_set_header X-Remote-User $remote_user;
                proxy_set_header X-Country $geoip_country_code;
                location / { proxy_pass http://10.0.0.1; }
                location /open/ { auth_basic off; proxy_pass http://10.0.0.1; }
            }
            """,
            others: Self.files
        )
        let routes = imported.configuration.listeners[0].routes
        let open = try #require(routes.first { $0.match.path == .prefix("/open") })
        #expect(open.requestHeaders.remove.prefix(2) == ["x-remote-user", "x-country"])
        guard case .basicAuth(let passwords)? = routes.last?.authentication else { return #expect(Bool(false)) }
        #expect(passwords.userHeader?.lowercased() == "x-remote-user")
        #expect(routes.last?.requestHeaders.remove == ["x-country"])
        #expect(routes.last?.requestHeaders.removedVariants == .all)
        #expect(imported.remarks.contains { $0.contains("X-Country") })
    }

    @Test("proxy_pass_request_headers off removes all client headers")
    func withoutFields() throws {
        let imported = try nginx(
            "server { listen 81; location / { proxy_pass_request_headers off; proxy_set_header X-A b; proxy_pass http://10.0.0.1; } }"
        )
        let changes = try #require(imported.configuration.listeners.first?.routes.first?.requestHeaders)
        #expect(changes.remove.contains("*") && changes.remove.contains("x-forwarded-for"), "\(imported.yaml)")
        #expect(changes.set.map(\.name) == ["X-A"])
    }

    @Test("a backend without servers returns 503, and an undefined one 501")
    func withoutServers() throws {
        let text = """
            frontend web
                mode http
                bind 127.0.0.1:8080
                use_backend empty if { path_beg /a/ }
                use_backend gone if { path_beg /b/ }
                default_backend app
            backend empty
                mode http
            backend app
                server a 10.0.0.1:80
            """
        let imported = try haproxy(text)
        let statuses = imported.yaml.matches(of: /status: (\d+)/).map { String($0.output.1) }
        #expect(statuses == ["503", "501"], "\(imported.yaml)")
        #expect(imported.configuration.pools.map(\.name) == ["app"])
    }

    @Test("an option without a value does not swallow the next one")
    func options() throws {
        let imported = try haproxy(
            "listen web\n mode http\n bind :443 tfo ssl crt /a.pem strict-sni\n server a 10.0.0.1:80\n",
            others: Self.files
        )
        #expect(imported.yaml.contains("tls: {certificates: [/a.pem], strict_sni: true}"), "\(imported.yaml)")
    }

    @Test("a narrower match still rewrites only the original prefix")
    func prefixes() throws {
        let imported = try haproxy(
            web(
                "use_backend app if { path_beg /images/domains }",
                backend: "http-request set-path %[path,regsub(^/images/,/)]\n    server a 10.0.0.1:80"
            )
        )
        #expect(
            imported.yaml.contains("path_starts_with: /images/domains}\n        rewrite: {path_prefix: /domains}"),
            "\(imported.yaml)"
        )
    }

    @Test("capture groups keep their numbers when regexes are combined")
    func groups() throws {
        let imported = try nginx(
            "server { listen 81; location ~ ^/(a|b)/ { rewrite ^/(a|b)/(c|d)/(.*)$ /$2/$3 break; proxy_pass http://10.0.0.1; } }"
        )
        let route = try #require(imported.configuration.listeners.first?.routes.first)
        guard case .regex(let expression)? = route.match.path else { return #expect(Bool(false), "\(imported.yaml)") }
        #expect(expression.hasPrefix("(?=(?:/(a|b)/(c|d)/(.*))$)"), "\(expression)")
    }

    @Test("routes non-TLS clients separately on a shared port")
    func kinds() throws {
        let imported = try haproxy(
            """
            frontend shared
                mode tcp
                bind :443
                tcp-request inspect-delay 2s
                tcp-request content accept if { req.ssl_hello_type 1 }
                use_backend web if { req.ssl_hello_type 1 }
                default_backend vpn
            backend web
                mode tcp
                server a 10.0.0.1
            backend vpn
                mode tcp
                server a 10.0.0.2:1194
            """
        )
        #expect(imported.configuration.listeners[0].tcpRoutes?.map(\.clientUsesTLS) == [true, nil], "\(imported.yaml)")
        #expect(imported.yaml.contains("timeouts: {head: 2s, idle: 24h}"))
        // A server without a port uses the port that the client connected to.
        #expect(imported.yaml.contains(#"address: "10.0.0.1:443""#), "\(imported.yaml)")
    }

    @Test("trusts a TLS-terminating proxy, unless routes match on the client IP")
    func trustedProxies() throws {
        let redirect = #"if ($http_x_forwarded_proto != "https") { return 301 https://$host$request_uri; }"#
        let imported = try nginx("server { listen 81; \(redirect) location / { proxy_pass http://10.0.0.1; } }")
        #expect(imported.yaml.contains("trusted_proxies: [10.0.0.0/8, "), "\(imported.yaml)")
        let guarded = try nginx(
            "server { listen 81; \(redirect) location / { allow 10.1.0.0/16; deny all; proxy_pass http://10.0.0.1; } }"
        )
        #expect(!guarded.yaml.contains("trusted_proxies"))
        #expect(guarded.yaml.contains("status: 501") && !guarded.yaml.contains("redirect:"), "\(guarded.yaml)")
    }

    @Test("an unsupported condition returns 501 instead of falling through")
    func unserved() throws {
        let imported = try haproxy(web("use_backend other if { path_beg /a/ } { lua.is_new -m bool }"))
        #expect(
            imported.yaml.contains("- match: {path_prefix: /a}\n        respond: {status: 501}"),
            "\(imported.yaml)"
        )
        let code = try nginx(
            "server { listen 81; location / { proxy_pass http://10.0.0.1; } location /old/ { fastcgi_pass a:9000; } }"
        )
        #expect(code.yaml.contains("- match: {path_prefix: /old}\n        respond: {status: 501}"), "\(code.yaml)")
        #expect(code.diagnostics.map(\.severity) == [.returns501])
    }

    @Test("a map may name another map")
    func maps() throws {
        let imported = try nginx(
            """
            upstream one { server 10.0.0.1; } upstream two { server 10.0.0.2; }
            map $http_x_new $by_field { default http://one; yes http://two; }
            map $request_method $target { default $by_field; POST http://two; }
            server { listen 81; location / { proxy_pass $target; } }
            """
        )
        #expect(imported.remarks == [])
        #expect(
            !imported.yaml.contains("501") && imported.configuration.listeners[0].routes.count == 3,
            "\(imported.yaml)"
        )
    }

    @Test("health checks keep their timing")
    func checks() throws {
        func check(_ options: String, _ lines: String = "") throws -> HealthCheck {
            let imported = try haproxy(web("", backend: "\(lines)\n    server a 10.0.0.1:80 \(options)"))
            return try #require(imported.configuration.pools.first?.healthCheck, "\(imported.yaml)")
        }
        let usual = try check("check")
        #expect(usual.interval == .seconds(2) && usual.timeout == .seconds(2) && usual.healthyThreshold == 2)
        #expect(try check("check inter 3s").timeout == .seconds(3))
        #expect(try check("check inter 3s", "timeout check 500ms").timeout == .milliseconds(500))
        let other = try check("check port 81 check-ssl", "option httpchk GET /")
        #expect(other.port == 81 && other.kind != .tcp)
    }

    @Test("a timeout is retried on the next backend")
    func lateBackends() throws {
        let imported = try nginx(
            """
            upstream app { server 10.0.0.1; server 10.0.0.2; }
            server { listen 81; proxy_read_timeout 2s; location / { proxy_pass http://app; } }
            """
        )
        let pool = try #require(imported.configuration.pools.first)
        #expect(pool.retries?.perTryTimeout == .milliseconds(1_900) && pool.buffersRequests, "\(imported.yaml)")
        #expect(imported.outcome.generatedYAML.contains("# Set to match nginx's defaults; remove if not needed: "))
    }

    @Test("certificate samples are translated, never sent literally")
    func certificates() throws {
        let imported = try haproxy(
            """
            frontend web
                mode http
                bind :443 ssl crt /a.pem ca-file /ca.pem verify optional
                http-request set-header X-CN %{+Q}[ssl_c_s_dn(cn)]
                http-request set-header X-Verified %[ssl_c_verify]
                http-request set-header X-TLS %[ssl_fc]
                http-request set-header X-Serial %[ssl_c_serial,hex]
                default_backend app
            backend app
                server a 10.0.0.1:80
            """,
            others: Self.files
        )
        let changes = try #require(imported.configuration.listeners.first?.routes.first?.requestHeaders)
        #expect(changes.set.map(\.value) == [#""${map:ssl-c-cn}""#, "0", "${map:ssl-fc}"])
        #expect(changes.remove == ["x-serial"])
    }

    @Test("connections with an unsupported condition do not fall through")
    func unknownStreams() throws {
        let imported = try haproxy(
            """
            frontend tls
                mode tcp
                bind 127.0.0.1:443
                use_backend one if { req.ssl_sni -m beg www. }
                default_backend two
            backend one
                mode tcp
                server a 10.0.0.1:443
            backend two
                mode tcp
                server b 10.0.0.2:443
            """
        )
        #expect(!imported.yaml.contains("pool: "), "\(imported.yaml)")
        #expect(imported.diagnostics.contains { $0.severity == .returns501 })
    }

    @Test("an invalid TCP condition blocks later routes, but an invalid name is only dropped")
    func refusedStreams() throws {
        let imported = try haproxy(
            """
            frontend tls
                mode tcp
                bind 127.0.0.1:443
                use_backend one if { req.ssl_sni -i a.example b..example }
                use_backend one if { src 10.0.0.0/255.0.255.0 }
                default_backend two
            backend one
                mode tcp
                server a 10.0.0.1:443
            backend two
                mode tcp
                server b 10.0.0.2:443
            """
        )
        #expect(imported.configuration.listeners[0].tcpRoutes?.map(\.poolIndex) == [0], "\(imported.yaml)")
        #expect(imported.yaml.contains("match: {sni: a.example}"), "\(imported.yaml)")
        #expect(imported.diagnostics.count { $0.severity == .returns501 } == 1)
    }

    @Test("capture groups in a response rule do not affect the path")
    func responseGroups() throws {
        let imported = try site(
            "http-response replace-value X-Old ^(.*)$ new-\\1",
            backend: "http-request set-path %[path,regsub(^/in/,/new/)]\n    server a 10.0.0.1:80"
        )
        #expect(imported.yaml.contains("path_prefix: /in}\n        rewrite: {path_prefix: /new}"), "\(imported.yaml)")
    }

    @Test("reports forwarded headers if no proxy is trusted")
    func untrustedProxies() throws {
        let rule = "use_backend other if { hdr(x-forwarded-user) root }"
        let believed = try site(rule)
        #expect(believed.yaml.contains("trusted_proxies") && believed.remarks == [])
        let guarded = try site("http-request deny if { src 10.9.0.0/16 }\n    \(rule)")
        #expect(!guarded.yaml.contains("trusted_proxies"))
        #expect(guarded.remarks == ["5 changed \(rule)"], "\(guarded.remarks)")
    }
}
