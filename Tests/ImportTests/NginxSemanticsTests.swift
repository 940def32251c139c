import ApusConfiguration
import Base
import Testing

@testable import Import

/// Implicit nginx behavior and rarely used directives.
@Suite("nginx semantics") struct NginxSemanticsTests {
    /// The routes of one server that listens on port 80.
    private func routes(_ text: String, before: String = "") throws -> (all: [Route], imported: Imported) {
        let imported = try nginx(
            "\(before) server { listen 80; server_name a.example; \(text) }",
            others: ["/users": ""]
        )
        return (try #require(imported.configuration.listeners.first, "\(imported.yaml)").routes, imported)
    }

    @Test("a rewrite in a regex location keeps the whole path")
    func rewriteBelowExpression() throws {
        let (all, imported) = try routes(
            "location ~ ^/static/(a|b)/ { rewrite ^/static/(.*)$ /$1 break; proxy_pass http://10.0.0.1; }"
        )
        #expect(all.first?.rewrite.path == .whole("/${1}"))
        #expect(all.first?.match.path == .regex("(?=(?:/static/*(.*))$)(?:/static/(a|b)/.*)"), "\(imported.yaml)")
    }

    @Test("a rewrite after an if also applies to its requests")
    func rewriteBehindIf() throws {
        let (all, imported) = try routes(
            """
            location /old/ {
                if ($http_x_new) { add_header X-A b; }
                rewrite ^/old/(.*)$ /new/$1 break;
                proxy_pass http://10.0.0.1;
            }
            """
        )
        let served = all.filter { $0.match.path == .prefix("/old") }
        #expect(served.map(\.rewrite.path) == [.prefix("/new"), .prefix("/new")], "\(imported.yaml)")
        #expect(served.first?.match.headers.map(\.name) == ["x-new"])
    }

    @Test(
        "clients cannot spoof a header by using underscores or dots",
        arguments: [("", "all"), ("underscores_in_headers on;", "dotted")]
    )
    func headerVariants(directive: String, variants: String) throws {
        let (all, imported) = try routes(
            "\(directive) location / { proxy_set_header X-User-Id 7; proxy_set_header X-Gone \"\"; proxy_pass http://10.0.0.1; }"
        )
        #expect(all.first?.requestHeaders.remove == ["x-gone"], "\(imported.yaml)")
        #expect(all.first?.requestHeaders.removedVariants?.rawValue == variants)
    }

    @Test("logged durations stay in seconds")
    func loggedTimes() throws {
        let yaml = try nginx(
            "log_format own '$status $request_time'; access_log /a.log own; server { location / { return 204; } }"
        ).yaml
        #expect(yaml.contains("${status} ${total_s}"), "\(yaml)")
    }

    @Test("certificates of gRPC backends are verified as before")
    func callsWithTLS() throws {
        let trusted = "grpc_ssl_verify on; grpc_ssl_trusted_certificate /users; grpc_ssl_name b.example;"
        let (_, imported) = try routes("location / { \(trusted) grpc_pass grpcs://10.0.0.1:443; }")
        #expect(
            imported.yaml.contains("tls: {ca: /users, verify_depth: 1, server_name: b.example}"),
            "\(imported.yaml)"
        )
    }

    @Test("imports valid_referers")
    func referers() throws {
        let (all, imported) = try routes(
            """
            location / {
                valid_referers none blocked server_names *.b.example c.example/shop;
                if ($invalid_referer) { return 403; }
                proxy_pass http://10.0.0.1;
            }
            """
        )
        guard case .regex(let text)? = all.first?.match.headers.first?.value else {
            return #expect(Bool(false), "\(imported.yaml)")
        }
        let refused = try Regex(text)
        let good = ["none here", "https://a.example/x", "HTTP://www.B.example:81", "http://c.example/shop/1"]
        for page in good { #expect(page.wholeMatch(of: refused) == nil, "\(page): \(text)") }
        for page in ["https://d.example/a.example/", "http://c.example/", "http://b.example/"] {
            #expect(page.wholeMatch(of: refused) != nil, "\(page): \(text)")
        }
        #expect(imported.remarks == [] && all.last?.match.headers == [])
    }

    @Test("satisfy any accepts an allowed address or a password")
    func eitherWay() throws {
        let password = "auth_basic Team; auth_basic_user_file /users;"
        let (all, imported) = try routes(
            "location / { satisfy any; allow 10.0.0.0/8; deny all; \(password) proxy_pass http://10.0.0.1; }"
        )
        #expect(all.map { $0.authentication == nil } == [true, false], "\(imported.yaml)")
        #expect(all.first?.match.clientAddress != nil && all.last?.match.clientAddress == nil)
        #expect(imported.remarks == [])
    }

    @Test("imports the resolver only if nginx uses it at run time")
    func resolver() throws {
        let directive = "resolver 10.0.0.53 [::1]:5353 valid=30s;"
        let (_, used) = try routes("\(directive) set $app a.internal; location / { proxy_pass http://$app; }")
        let resolver = used.configuration.resolver
        #expect(resolver.nameServers == [.ip("10.0.0.53", port: 53), .ip("::1", port: 5_353)], "\(used.yaml)")
        #expect(resolver.ttlRange == .seconds(30)...(.seconds(30)))
        let (_, unused) = try routes("\(directive) location / { proxy_pass http://10.0.0.1; }")
        #expect(unused.configuration.resolver.nameServers == [] && unused.remarks == [])
        let (_, unknown) = try routes("resolver ns.example; set $app a; location / { proxy_pass http://$app; }")
        #expect(unknown.remarks == ["1 notImported resolver ns.example"])
    }

    @Test(
        "return derives the content type from the path, with or without a body",
        arguments: [
            ("= /a { return 200; }", "text/plain"), ("= /a { return 204; }", nil),
            ("= /a { default_type text/x-a; return 200; }", "text/x-a"),
            ("= /a.txt { default_type text/x-a; return 200 b; }", "text/x-a"),
            ("= /a.txt { include mime.types; default_type text/x-a; return 200 b; }", "text/plain"),
            ("= /a.b { types { text/x-b b; } return 200 b; }", "text/x-b"),
        ] as [(String, String?)]
    )
    func types(location: String, type: String?) throws {
        let (all, imported) = try routes("location \(location)")
        guard case .respond(let response)? = all.first?.target else { return #expect(Bool(false), "\(imported.yaml)") }
        #expect(response.headers.first { $0.name == "content-type" }?.value == type, "\(imported.yaml)")
    }

    @Test("reports features that cannot be turned off")
    func switchedOff() throws {
        let (_, imported) = try routes("merge_slashes off; gzip off; location / { proxy_pass http://10.0.0.1; }")
        #expect(imported.remarks == ["1 changed merge_slashes off"])
    }

    @Test(
        "finds the auth service by prefix or through a named location",
        arguments: [
            "location /auth/ { proxy_pass http://10.0.0.2; }",
            "location = /auth/check { internal; try_files /dev/null @auth; } location @auth { proxy_pass http://10.0.0.2; }",
        ]
    )
    func service(location: String) throws {
        let (all, imported) = try routes(
            "location / { auth_request /auth/check; proxy_pass http://10.0.0.1; } \(location)"
        )
        guard case .forwardAuth(let service)? = all.last?.authentication else {
            return #expect(Bool(false), "\(imported.yaml)")
        }
        #expect(service.path == "/auth/check")
    }

    @Test(
        "reports internal redirect loops",
        arguments: [
            "location / { try_files $uri @a; } location @a { proxy_pass http://10.0.0.1; rewrite ^ /y last; }",
            "location /a { rewrite ^/a(.*)$ /b$1 last; } location /b { rewrite ^/b(.*)$ /a$1 last; }",
        ]
    )
    func loops(locations: String) throws {
        let (_, imported) = try routes("root /srv/www; \(locations)")
        #expect(imported.remarks.contains { $0.contains("returns501") }, "\(imported.remarks)")
    }

    @Test("a redirect for /old/ leaves /old to its location")
    func redirectedDirectory() throws {
        let redirect = "rewrite ^/old/(.*)$ /new/$1 permanent;"
        let (all, _) = try routes("\(redirect) location = /old { return 410; }")
        #expect(all.prefix(2).map(\.match.path) == [.regex("/old/(.*)"), .exact("/old")])
        #expect(try routes(redirect).all.first?.match.path == .prefix("/old"))
    }

    @Test("access_log off applies to its own locations")
    func quietLocation() throws {
        let site = "server { location /ping { access_log off; return 204; } location / { return 200; } }"
        #expect(try nginx("access_log /a.log; \(site)").yaml.ranges(of: "access_log: ").count == 1)
        #expect(try !nginx(site).yaml.contains("access_log: "))
    }
}
