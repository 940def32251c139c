import ApusConfiguration
import Testing

@testable import Import

/// The directives that apply to a location's requests.
@Suite("nginx locations") struct NginxLocationTests {
    private func server(_ text: String) throws -> Imported {
        try nginx("server { listen 80; \(text) }", others: ["/users": ""])
    }

    @Test(
        "inner blocks do not inherit try_files",
        arguments: [
            "root /www; try_files $uri @app; location @app { proxy_pass http://10.0.0.1; } location /a { }",
            "root /www; location / { try_files $uri /index.html; location /a { } }",
        ]
    )
    func inheritedTryFiles(text: String) throws {
        let yaml = try server(text).yaml
        #expect(yaml.contains("- match: {path_starts_with: /a}\n        files: {directory: /www}\n      - "), "\(yaml)")
    }

    @Test("a nested location inherits an alias in a server without a root")
    func inheritedAlias() throws {
        let locations = "location /a/ { alias /www/; location ~ html$ { expires 1h; } }"
        let routes = try #require(try server(locations).configuration.listeners.first).routes
        #expect(routes.count { $0.staticFiles?.directory == "/www" } == 2)
        let withPage = try nginx(
            "server { root /srv; error_page 404 /a/e.html; \(locations) }",
            others: ["/srv/a/e.html": ""]
        )
        #expect(!withPage.yaml.contains("/srv/a/e.html") && withPage.remarks.contains { $0.contains("error_page") })
    }

    @Test("try_files next to proxy_pass does not expose the backend")
    func tryFilesBesideBackend() throws {
        let closed = try server("location / { try_files $uri =404; proxy_pass http://10.0.0.1; }")
        #expect(closed.yaml.contains("routes:\n      - respond: {status: 501}"), "\(closed.yaml)")
        #expect(closed.remarks == ["1 returns501 try_files $uri =404"])
        let led = try server(
            "location / { try_files $uri @b; proxy_pass http://10.0.0.1; } location @b { proxy_pass http://10.0.0.2; }"
        )
        #expect(led.yaml.contains("pool: 10.0.0.2") && !led.yaml.contains("10.0.0.1"), "\(led.yaml)")
        #expect(led.remarks == ["1 changed try_files $uri @b"])
    }

    @Test("methods outside limit_except use its authentication and backend")
    func otherMethods() throws {
        let withAuth = try server(
            "location / { limit_except GET { auth_basic A; auth_basic_user_file /users; } proxy_pass http://10.0.0.1; }"
        )
        let routes = try #require(withAuth.configuration.listeners.first).routes
        #expect(routes.map { $0.authentication != nil } == [false, true], "\(withAuth.yaml)")
        #expect(withAuth.yaml.contains("routes:\n      - match: {methods: [GET, HEAD]}"), "\(withAuth.yaml)")
        let led = try server(
            "location / { limit_except GET { proxy_pass http://10.0.0.2; } proxy_pass http://10.0.0.1; }"
        )
        #expect(led.yaml.matches(of: /pool: (\S+)/).map(\.output.1) == ["10.0.0.1", "10.0.0.2"], "\(led.yaml)")
    }

    @Test("an if does not bypass limit_except")
    func methodsInCondition() throws {
        let imported = try server(
            "location / { limit_except GET { deny all; } if ($http_a) { add_header B c; } proxy_pass http://10.0.0.1; }"
        )
        let served = imported.yaml.split(separator: "\n      - ").filter { $0.contains("pool: ") }
        #expect(served.map { $0.contains("methods: [GET, HEAD]") } == [true, true], "\(imported.yaml)")
        let rejections = imported.yaml.split(separator: "\n      - ").filter { $0.contains("status: 403") }
        #expect(rejections.map { $0.contains("headers") } == [false], "\(imported.yaml)")
    }

    @Test("a protected page is not served as a fallback")
    func guardedPage() throws {
        let password = "auth_basic A; auth_basic_user_file /users;"
        let imported = try server(
            "root /www; location / { try_files $uri $uri/ /index.html; } location = /index.html { \(password) }"
        )
        #expect(
            imported.yaml.contains("- match: {path: /}\n        respond: {status: 501}"),
            "\(imported.yaml)"
        )
        #expect(!imported.yaml.contains("try:"), "\(imported.yaml)")
        let own = try server("root /www; location / { \(password) try_files $uri /index.html; }")
        #expect(!own.yaml.contains("501"), "\(own.yaml)")
    }

    @Test("reports static files that inherit the fallback's authentication")
    func guardedApplication() throws {
        let imported = try server(
            "root /www; location / { try_files $uri @a; } "
                + "location @a { auth_basic A; auth_basic_user_file /users; proxy_pass http://10.0.0.1; }"
        )
        #expect(
            imported.outcome.diagnostics.contains { $0.advice.hasPrefix("static files inherit the authentication") }
        )
    }

    @Test("trailing-slash redirects and denials get their location's headers")
    func ownResponses() throws {
        let yaml = try server(
            "add_header A b always; location /in/ { proxy_pass http://10.0.0.1; } location /out { deny all; }"
        ).yaml
        for target in ["redirect: {path: /in/, status: 301}", "respond: {status: 403}"] {
            #expect(yaml.contains("response_headers: {add: {A: b}}\n        \(target)"), "\(yaml)")
        }
    }

    @Test("a backend gets no empty Cookie where the client has sent none")
    func sameField() throws {
        let yaml = try server("location / { proxy_set_header Cookie $http_cookie; proxy_pass http://10.0.0.1; }").yaml
        #expect(!yaml.contains("request_headers"), "\(yaml)")
    }

    @Test("a nested location gets a trailing-slash redirect with expires")
    func innerDirectory() throws {
        let yaml = try server("location /a/ { location /a/b/ { expires 1h; proxy_pass http://10.0.0.1; } }").yaml
        let route =
            "- match: {path: /a/b}\n        response_headers: {add: {Cache-Control: \"max-age=3600\"}}\n        redirect: {path: /a/b/, status: 301}"
        #expect(yaml.contains(route), "\(yaml)")
    }

    @Test(
        "a rewritten path uses the location that nginx would select",
        arguments: [
            ("location /new/secret { deny all; }", "", "{prefix: /new/secret}"),
            ("", "location = /new/secret { deny all; }", "/new/secret"),
            ("location ~ secret$ { deny all; }", "", "{regex: \".*secret\"}"),
        ]
    )
    func rewrittenPath(beside: String, inside: String, refused: String) throws {
        let yaml = try server(
            "location /old/ { rewrite ^/old/(.*)$ /new/$1 last; } \(beside) "
                + "location /new/ { \(inside) proxy_pass http://10.0.0.1; }"
        ).yaml
        let route = "- match: {path_prefix: /old, maps: {new-path: \(refused)}}\n        respond: {status: 403}"
        #expect(yaml.contains(route), "\(yaml)")
        #expect(yaml.contains(#""/new/${1}""#), "\(yaml)")
    }

    @Test("reports an invalid setting on a generated route")
    func refusedSetting() throws {
        let imported = try server("add_header \"a b\" c always;")
        #expect(imported.remarks.map { $0.contains("notImported listeners.http.routes[0].response_headers") } == [true])
    }

    @Test("a server keeps its other names if one is invalid")
    func wrongName() throws {
        let yaml = try nginx(
            "server { listen 80; return 204; } server { listen 80; server_name a.example, b.example; return 410; }"
        ).yaml
        let routes = "- match: {host: b.example}\n        respond: {status: 410}\n      - respond: {status: 204}"
        #expect(yaml.contains(routes), "\(yaml)")
    }

    @Test("authentication covers the location's whole string prefix")
    func guardedPrefix() throws {
        let yaml = try server(
            "location /admin { auth_basic A; auth_basic_user_file /users; proxy_pass http://10.0.0.1; } "
                + "location / { proxy_pass http://10.0.0.1; }"
        ).yaml
        #expect(yaml.contains("- match: {path_starts_with: /admin}\n        basic_auth: "), "\(yaml)")
    }

    @Test(
        "locations that nginx ranks differently against a regex are reported",
        arguments: [
            ("location ^~ /a/ { return 200; } location /a/b/ { return 201; }", ["location /a/b/"]),
            ("location ^~ /a/ { return 200; } location ^~ /a/b/ { return 201; }", []),
            ("location ^~ /c/ { return 200; } location /c/b/ { return 201; }", []),
            ("location /a/ { return 200; location ~ b { return 403; } }", ["location ~ b"]),
            (
                "location /a/ { return 200; location /a/b/ { return 200; location ~ c { return 403; } } }",
                ["location ~ c"]
            ),
            (
                "location /a/ { return 200; location = /a/x { return 403; } location = /a/y { return 403; } }",
                ["location = /a/x"]
            ),
            ("location ^~ /a/ { return 200; location ~ b { return 403; } }", []),
        ] as [(String, [String])]
    )
    func precedenceDifferences(locations: String, reported: [String]) throws {
        let diagnostics = try server("\(locations) location ~ ^/a/.*x { return 204; }").outcome.diagnostics
        #expect(diagnostics.filter { $0.advice.contains("bypass") }.map(\.directive) == reported)
    }

    @Test(arguments: [
        ("location / { deny all; limit_except GET { allow all; } proxy_pass http://10.0.0.1; }", "limit_except GET"),
        (
            "rewrite ^/a$ /b last; location / { return 204; } location /b/ { proxy_pass http://10.0.0.1; }",
            "rewrite ^/a$ /b last"
        ),
    ])
    func reportsDifference(text: String, directive: String) throws {
        #expect(try server(text).remarks == ["1 changed \(directive)"])
    }

    @Test func detectsConfigurationWithoutSpaces() {
        #expect(ImportSourceFormat.detect("events{} http{server{listen 80;location /{return 204;}}}") == .nginx)
    }
}
