import ApusConfiguration
import Testing

@testable import Import

/// An import never removes an access restriction.
@Suite("Access") struct AccessTests {
    @Test(
        "an unsupported restriction denies all requests",
        arguments: [
            "auth_basic secret; auth_basic_user_file $host;", "auth_basic secret;", "auth_request /auth;",
            "auth_basic secret; auth_basic_user_file x; auth_request /auth;",
            "if ($geoip_country_code = XX) { return 403; }",
            "secure_link $arg_md5;", "auth_jwt realm;",
        ]
    )
    func refused(directive: String) throws {
        let imported = try nginx(
            "server { listen 80; location /in/ { \(directive) proxy_pass http://10.0.0.1; } location / { return 200; } }"
        )
        #expect(imported.diagnostics.contains { $0.severity == .denied })
        let route = try #require(imported.configuration.listeners[0].routes.first { $0.match.path == .prefix("/in") })
        guard case .respond(let response) = route.target else { return #expect(Bool(false), "\(imported.yaml)") }
        #expect(response.status == 403)
    }

    @Test("auth_basic off and satisfy any do not deny everyone")
    func allowed() throws {
        let off = try nginx("server { auth_basic x; location / { auth_basic off; proxy_pass http://10.0.0.1; } }")
        #expect(!off.yaml.contains("403"))
        let any = try nginx(
            "server { location / { satisfy any; allow 10.0.0.0/8; deny all; auth_basic x; proxy_pass http://10.0.0.1; } }"
        )
        #expect(any.yaml.contains("- match: {client: {not: 10.0.0.0/8}}\n        respond: {status: 403}"))
        #expect(any.yaml.contains("pool: 10.0.0.1"))
    }

    @Test("imports basic authentication")
    func passwords() throws {
        let own = try nginx(
            """
            server {
                auth_basic "The team"; auth_basic_user_file users;
                location /files { proxy_pass http://10.0.0.2; }
                location /open { auth_basic off; proxy_pass http://10.0.0.1; }
                location /old { return 301 /new; }
                location / { proxy_pass http://10.0.0.1; }
            }
            """
        )
        let routes = own.configuration.listeners[0].routes
        func requiresAuthentication(_ path: String) -> Bool? {
            let route = routes.first { $0.match.path == .startsWith(path) }
            guard case .basicAuth(let passwords)? = route?.authentication else { return route.map { _ in false } }
            return passwords.usersFile == "/etc/nginx/users" && passwords.realm == "The team"
        }
        #expect(["/files", "/open", "/old"].map(requiresAuthentication) == [true, false, false], "\(own.yaml)")
        #expect(routes.last?.authentication == routes.first { $0.match.path == .startsWith("/files") }?.authentication)
        let listed = try haproxy(
            """
            userlist team
                group admins users carol
                user alice password $5$saltsalt$myjXcpMpE2Ofk7fj9hqyNYSn6lmWG4Mqnjx.KIRRr4/
                user bob insecure-password secret groups admins
                user carol insecure-password other
            frontend web
                mode http
                bind 127.0.0.1:8080
                acl known http_auth(team)
                http-request auth realm Team if !known { path_beg /in/ }
                http-request auth unless { http_auth_group(team) admins }
                default_backend app
            backend app
                server a 10.0.0.1:80
            """
        )
        guard case .basicAuth(let passwords)? = listed.configuration.listeners[0].routes.last?.authentication else {
            return #expect(Bool(false), "\(listed.yaml)")
        }
        #expect(passwords.passwordHashesByUser == ["bob": "{PLAIN}secret", "carol": "{PLAIN}other"])
        #expect(!listed.yaml.contains("403"))
    }

    @Test("imports auth_request as forward_auth")
    func service() throws {
        let imported = try nginx(
            """
            server {
                location /oauth2/ { proxy_pass http://127.0.0.1:4180; }
                location = /oauth2/auth { proxy_pass http://127.0.0.1:4180; proxy_pass_request_body off; }
                location @signin { return 302 /oauth2/sign_in?rd=$scheme://$host$request_uri; }
                location / {
                    auth_request /oauth2/auth;
                    error_page 401 = @signin;
                    auth_request_set $user $upstream_http_x_auth_request_user;
                    proxy_pass http://10.0.0.1;
                }
            }
            """
        )
        guard case .forwardAuth(let service)? = imported.configuration.listeners[0].routes.last?.authentication else {
            return #expect(Bool(false), "\(imported.yaml)")
        }
        #expect(service.path == "/oauth2/auth" && service.loginURL == "/oauth2/sign_in")
        #expect(service.copiedResponseHeaders == ["x-auth-request-user"])
        #expect(imported.configuration.pools[service.poolIndex].backends[0].name == "127.0.0.1:4180")
    }

    @Test("a denied prefix also matches mid-segment")
    func prefixes() throws {
        let imported = try nginx("server { location /admin { deny all; } location / { proxy_pass http://10.0.0.1; } }")
        #expect(imported.yaml.contains("- match: {path_starts_with: /admin}\n        respond: {status: 403}"))
    }

    @Test("an HAProxy deny rule with an unknown condition denies every request it might match")
    func unknownCondition() throws {
        let imported = try haproxy(
            """
            frontend web
                mode http
                bind :8080
                http-request deny if { path_beg /in/ } { lua.is_bad -m bool }
                http-request auth realm x if { path /out }
                default_backend app
            backend app
                server a 10.0.0.1:80
            """
        )
        #expect(
            imported.yaml.contains("- match: {path_prefix: /in}\n        respond: {status: 403}"),
            "\(imported.yaml)"
        )
        #expect(imported.yaml.contains("- match: {path: /out}\n        respond: {status: 403}"))
        #expect(imported.diagnostics.filter { $0.severity == .denied }.count == 2)
    }

    @Test("unsupported Envoy access filters deny all requests")
    func filters() throws {
        let imported = try Imported(
            """
            listeners:
            - address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
              filter_chains:
              - filters:
                - name: envoy.filters.network.http_connection_manager
                  typed_config:
                    http_filters: [{name: envoy.filters.http.jwt_authn}, {name: envoy.filters.http.router}]
                    route_config: {virtual_hosts: [{domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: a}}]}]}
            """,
            "envoy.yaml"
        )
        #expect(imported.yaml.contains("routes:\n      - respond: {status: 403}"), "\(imported.yaml)")
    }

    @Test("imports CRLs together with the CA")
    func revokedCertificates() throws {
        let files = ["/a.pem": "", "/a.key": "", "/ca.pem": "", "/gone.pem": ""]
        let imported = [
            try nginx(
                "server { listen 443 ssl; ssl_certificate /a.pem; ssl_certificate_key /a.key; ssl_crl /gone.pem; "
                    + "ssl_client_certificate /ca.pem; ssl_verify_client on; location / { proxy_pass http://10.0.0.1; } }",
                others: files
            ),
            try haproxy(
                """
                frontend web
                    mode http
                    bind :443 ssl crt /a.pem ca-file /ca.pem verify required crl-file /gone.pem
                    default_backend app
                backend app
                    server a 10.0.0.1:80
                """,
                others: files
            ),
        ]
        for imported in imported {
            #expect(
                imported.yaml.contains("client_certificates: {ca: /ca.pem, crl: /gone.pem"),
                "\(imported.yaml)"
            )
            #expect(imported.diagnostics.isEmpty)
        }
    }

    @Test("denies all clients if the client CA file is missing")
    func clientCertificates() throws {
        let files = ["/a.pem": "", "/a.key": ""]
        let imported = try nginx(
            "server { listen 443 ssl; ssl_certificate /a.pem; ssl_certificate_key /a.key; ssl_client_certificate /ca.pem; "
                + "ssl_verify_client on; location / { proxy_pass http://10.0.0.1; } }",
            others: files
        )
        #expect(imported.outcome.generatedYAML.contains("# CERTIFICATE MISSING"))
        #expect(imported.yaml.contains("routes:\n      \(CertificateTests.rejection)"), "\(imported.yaml)")
    }

    @Test("a listener with invalid authentication settings denies all requests")
    func lostGuard() throws {
        let provider = "{p: {remote_jwks: {http_uri: {uri: \"keys of ours\"}}}}"
        let rules = "[{match: {prefix: /}, requires: {provider_name: p}}]"
        let filter = "{name: jwt_authn, typed_config: {providers: \(provider), rules: \(rules)}}"
        let imported = try Imported(
            """
            listeners:
            - address: {socket_address: {address: 0.0.0.0, port_value: 8080}}
              filter_chains:
              - filters:
                - name: envoy.filters.network.http_connection_manager
                  typed_config:
                    http_filters: [\(filter)]
                    route_config: {virtual_hosts: [{domains: ["*"], routes: [{match: {prefix: /}, route: {cluster: a}}]}]}
            clusters: [{name: a, hosts: [{socket_address: {address: 10.0.0.1, port_value: 80}}]}]
            """,
            "envoy.yaml"
        )
        #expect(imported.yaml.contains("respond: {status: 403}"), "\(imported.yaml)")
    }
}
