import Testing

@testable import ApusConfiguration
@testable import Import

@Suite struct FastCGIImportTests {
    private static let pass = "include fastcgi.conf; fastcgi_pass 10.0.0.1:9000;"
    private static let split = #"fastcgi_split_path_info ^(.+?\.php)(/.*)$;"#
    private static let files = [
        "index.php", "admin/index.php", "private/index.php", "docs/index.php", "docs/index.html",
    ]

    private func site(_ directives: String, http: String = "") throws -> Imported {
        let text = "\(http) server { root /www; index index.html index.php; \(directives) }"
        return try nginx(
            text.replacing("PASS", with: Self.pass).replacing("SPLIT", with: Self.split),
            others: Dictionary(uniqueKeysWithValues: Self.files.map { ("/www/" + $0, "") })
        )
    }

    /// The script that a path runs, or the status that it gets instead.
    private func result(_ path: String, _ imported: Imported) throws -> String {
        let route = try imported.route(for: path)
        if case .respond(let response) = route.target { return "\(response.status)" }
        if route.authenticates { return "protected" }
        guard let application = route.fastCGIByPool.values.first else { return "other" }
        return application.rule.script(for: path).map { application.root + String(decoding: $0.name, as: UTF8.self) }
            ?? "404"
    }

    @Test(arguments: [
        ("/", "/www/index.php"), ("/a/b.php", "/www/a/b.php"), ("/post/1", "/www/index.php"),
        ("/admin/", "/www/admin/index.php"),
        ("/admin", "other"), ("/private/", "403"), ("/private/index.php", "403"), ("/docs/", "/www/index.php"),
        ("/a.jpg/x.php", "404"), ("/a.php/x", "/www/index.php"),
    ])
    func aFrontController(path: String, expected: String) throws {
        let imported = try site(
            #"""
            location / { try_files $uri $uri/ /index.php?$args; } location ~ ^/private/.*\.php$ { deny all; }
            location ~ \.php$ { SPLIT if (!-f $document_root$fastcgi_script_name) { return 404; } PASS }
            """#
        )
        #expect(try result(path, imported) == expected)
        #expect(imported.diagnostics.filter(\.needsAction) == [])
    }

    @Test(arguments: [
        (#"location ~ \.php(/|$) { SPLIT PASS }"#, "/a.php/x", "/www/a.php"),
        (#"location ~ \.php(/|$) { SPLIT try_files $uri =404; PASS }"#, "/a.php/x", "404"),
        (#"location ~ \.php$ { SPLIT PASS }"#, "/a.php/x.php", "404"),
        ("location / { PASS fastcgi_param SCRIPT_FILENAME /app/run.php; }", "/a.php", "/app/run.php"),
        (
            "location / { try_files $uri @a; } location @a { PASS fastcgi_param SCRIPT_FILENAME /www/run.php; }", "/a",
            "/www/run.php"
        ),
        (
            #"location / { try_files $uri /index.php$is_args$args; } location ~ ^/index\.php(/|$) { SPLIT PASS internal; }"#,
            "/index.php/a", "404"
        ),
        (
            #"location / { try_files $uri $uri/ @a; } location @a { proxy_pass http://a; } location ~ \.php$ { PASS }"#,
            "/admin/", "/www/admin/index.php"
        ),
        ("location = /status { PASS }", "/status", "/www/status"),
    ])
    func scripts(directives: String, path: String, expected: String) throws {
        #expect(try result(path, try site(directives)) == expected)
    }

    @Test(arguments: [
        "fastcgi_pass 10.0.0.1:9000;", "PASS fastcgi_param SCRIPT_FILENAME /srv/$host$fastcgi_script_name;",
        "PASS alias /other;",
        "PASS fastcgi_split_path_info ^(/app)(.*)$;", "PASS try_files /enabled =404;",
        "PASS fastcgi_pass_request_body off;",
        "PASS fastcgi_param HTTP_X_USER $ssl_client_s_dn;",
        "PASS fastcgi_param PHP_ADMIN_VALUE open_basedir=/srv/$host;",
        "PASS fastcgi_param SCRIPT_FILENAME /other$fastcgi_script_name; try_files $uri =404;",
    ])
    func whatIsNotUnderstoodIsClosed(directives: String) throws {
        let imported = try site(
            #"location / { try_files $uri /index.php?$args; } location ~ \.php$ { \#(directives) }"#
        )
        #expect(try ["/a.php", "/a"].map { try result($0, imported) } == ["501", "501"])
        #expect(imported.diagnostics.contains { $0.needsAction })
    }

    @Test func aProtectedScriptIsNoOpenFallback() throws {
        let imported = try site(
            #"location / { try_files $uri $uri/ /index.php; } location ~ \.php$ { allow 10.0.0.1; deny all; PASS }"#
        )
        #expect(try ["/a", "/admin/"].map { try result($0, imported) } == ["501", "501"])
    }

    @Test func eachKindOfBackendHasItsOwnDirectives() throws {
        let imported = try site(
            #"""
            proxy_read_timeout 3s; fastcgi_read_timeout 7s; fastcgi_cache z; fastcgi_cache_valid 200 1m;
            location / { proxy_pass http://app; } location ~ \.php$ { include fastcgi.conf; fastcgi_pass app; }
            """#,
            http: "upstream app { server 10.0.0.1:9000; keepalive 8; }"
        )
        let pools = imported.configuration.pools.map {
            "\($0.fastCGI != nil) \($0.timeouts.response) \($0.maxIdleConnections)"
        }
        #expect(pools.first == "true 7.0 seconds 0" && pools.last?.hasPrefix("false 3.0 seconds") == true)
        #expect(
            imported.configuration.listeners[0].routes.filter { $0.responseSettings.cache != nil }.map(
                \.fastCGIByPool.count
            ) == [1]
        )
    }

    @Test(arguments: [
        ("path-info ^(/.+\\.php)(/.*)?$", "/app/a.php"), ("set-param A b", "404"), ("set-param A %[src]", "501"),
        ("set-param SCRIPT_FILENAME /a", "501"), ("path-info ^(/a)(.*)$", "501"), ("index main.php", "501"),
    ])
    func ofHAProxy(line: String, expected: String) throws {
        let lines =
            "listen a|mode http|bind :81|use-fcgi-app b|server a 10.0.0.1:9000 proto fcgi|fcgi-app b|docroot /app|index index.php|"
        let imported = try haproxy(lines.replacing("|", with: "\n") + line)
        #expect(try result("/a.php/x", imported) == expected)
        #expect(imported.diagnostics.contains { $0.needsAction } == (expected == "501"))
    }

    @Test(arguments: [
        (#"location /up { location ~ \.php$ { deny all; } }"#, "/up/a.php", "403"),
        (#"location /up { location ~ \.php$ { deny all; } }"#, "/a.php", "/www/a.php"),
        (#"location /up { location ~ \.php$ { return 503; } }"#, "/up/a.php", "503"),
        ("location /up { location = /up/a.php { deny all; } }", "/up/a.php", "403"),
        (#"location / { location /up { location ~ \.php$ { deny all; } } }"#, "/up/a.php", "403"),
        (#"location / { location ~ \.php$ { deny all; } } location /app { }"#, "/a.php", "403"),
        (#"location / { location ~ \.php$ { deny all; } } location /app { }"#, "/app/a.php", "/www/app/a.php"),
        (#"location /up { location ^~ /up/b { } location ~ \.php$ { deny all; } }"#, "/up/b.php", "/www/up/b.php"),
        (
            #"location /up { auth_request /a; location ~ \.php$ { PASS } } location = /a { proxy_pass http://a; }"#,
            "/up/a.php", "protected"
        ),
        (#"rewrite ^/a$ /up/a.php last; location /up { location ~ \.php$ { deny all; } }"#, "/a", "501"),
        (#"rewrite ^/a/(.*)$ /up/$1 last; location /up { location ~ \.php$ { deny all; } }"#, "/a/b.php", "501"),
    ])
    func nestedLocationsPrecedeOuterRegexes(directives: String, path: String, expected: String) throws {
        #expect(try result(path, try site(directives + #" location ~ \.php$ { PASS }"#)) == expected)
    }

    @Test(arguments: [
        ("LOST", "", "501"), ("", "LOST", "501"), ("", "location /a {\n LOST }", "501"),
        ("", "location ~ /a { deny all; } location ^~ /c { } location /c/d { }", "501"),
        ("", "location /a { proxy_pass http://a;\n LOST }", "/www/b.php"),
        ("server { listen 81;\n LOST root /b; }", "", "/www/b.php"),
    ])
    func aLostProtectionClosesTheScriptsThatItMayApplyTo(http: String, server: String, expected: String) throws {
        let lines = [http, server].map { "\n" + $0.replacing("LOST", with: "limit_req zone=undefined;") + "\n" }
        let imported = try site(lines[1] + #"location ~ \.php$ { PASS }"#, http: lines[0])
        #expect(imported.diagnostics.contains { $0.severity == .unprotected })
        #expect(try result("/b.php", imported) == expected)
    }

    @Test(arguments: [
        ("frontend a", "501"), ("backend php", "501"), ("backend web", "/app/a.php"), ("frontend b", "/app/a.php"),
    ])
    func aLostProtectionOfHAProxy(section: String, expected: String) throws {
        let lines =
            "defaults|mode http|frontend b|bind :81|default_backend web|frontend a|bind :82|default_backend php|"
            + "backend web|server a 10.0.0.1:80|backend php|use-fcgi-app b|server a 10.0.0.1:9000 proto fcgi|"
            + "fcgi-app b|docroot /app|index index.php"
        let rule = "|http-request deny if { path /x } { path,url_dec -m sub x }|"
        let imported = try haproxy(
            lines.replacing("|\(section)|", with: "|" + section + rule).replacing("|", with: "\n")
        )
        #expect(imported.diagnostics.contains { $0.severity == .unprotected })
        #expect(try result("/a.php", imported) == expected)
    }

    @Test(arguments: ["security.limit_extensions", "name has a dot"])
    func aRuleForAllScriptsHasNotes(note: String) throws {
        let lines =
            "listen a|mode http|bind :81|use-fcgi-app b|server a 10.0.0.1:9000 proto fcgi|fcgi-app b|docroot /app|index index.php"
        let imports = try [
            haproxy(lines.replacing("|", with: "\n")), site(#"location ~ \.php$ { try_files $uri =404; PASS }"#),
            site("location = /a.php { PASS }"),
        ]
        #expect(imports.map { $0.outcome.diagnostics.contains { $0.advice.contains(note) } } == [true, true, false])
    }

    @Test(arguments: [
        ("if (!-e $request_filename) { rewrite ^(.*)$ /index.php?s=$1 last; }", "", true),
        ("if (-f $request_filename) { break; } rewrite ^ /index.php last;", "", true),
        ("if (!-d $document_root$uri) { set $a 1; } if ($a) { rewrite ^ /index.php last; }", "", true),
        ("", "if (!-f $request_filename) { rewrite ^ /index.php break; }", true),
        ("", "if (-f $document_root$uri.off) { return 503; }", true),
        ("location /img { if (-f $request_filename) { expires 1d; } }", "", false),
        ("rewrite ^/b /index.php last;", "if (!-f $request_filename) { return 404; }", false),
    ])
    func aFileTestThatChoosesScriptsIsClosed(server: String, location: String, isClosed: Bool) throws {
        let imported = try site(#"\#(server) location ~ \.php$ { \#(location) PASS }"#)
        #expect(try result("/a.php", imported) == (isClosed ? "501" : "/www/a.php"))
        #expect(imported.diagnostics.contains { $0.advice.contains("which script runs") && $0.needsAction } == isClosed)
    }
}
