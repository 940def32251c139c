import Testing

@testable import ApusConfiguration
@testable import Import

@Suite struct NginxScriptSiteTests {
    private static let pass = "include fastcgi.conf; fastcgi_pass 10.0.0.1:9000;"
    private static let php = #"location ~ \.php$ { PASS }"#
    private static let split = #"fastcgi_split_path_info ^(.+?\.php)(/.*)$;"#

    private func site(_ directives: String, files: [String] = ["/www/index.php"]) throws -> Imported {
        let text = "server { root /www; \(directives) }".replacing("PHP", with: Self.php)
        return try nginx(
            text.replacing("PASS", with: Self.pass).replacing("SPLIT", with: Self.split),
            others: Dictionary(uniqueKeysWithValues: files.map { ($0, "") })
        )
    }

    /// The script, with its prefix and PATH_INFO, for a path that names no file and that the route does not rewrite.
    private func script(_ path: String, _ imported: Imported) throws -> String {
        let application = try #require(imported.route(for: path).fastCGIByPool.values.first)
        let script = try #require(application.rule.script(for: String(path.trimmingPrefix(application.prefix))))
        return "\(application.root) \(application.prefix) "
            + String(decoding: script.name + " ".utf8 + script.pathInfo, as: UTF8.self)
    }

    @Test(arguments: [
        ("location /a { client_max_body_size 1k; try_files $uri /index.php?$args; } PHP", "1KiB"),
        ("location /a { client_max_body_size 1g; try_files $uri /index.php?$args; } PHP", "20MiB"),
        ("location /a { client_max_body_size 1k; rewrite ^ /index.php last; } PHP", "1KiB"),
        ("location /a { client_max_body_size 1k; try_files $uri @a; } location @a { proxy_pass http://a; }", "1KiB"),
        ("location /a { client_max_body_size 1g; try_files $uri @a; } location @a { proxy_pass http://a; }", "1GiB"),
        ("location /a { try_files $uri @a; } location @a { client_max_body_size 2k; proxy_pass http://a; }", "2KiB"),
        (
            "location /a { client_max_body_size 1k; try_files $uri @a; } location @a { rewrite ^ /index.php last; } PHP",
            "1KiB"
        ),
    ])
    func aFallbackKeepsTheBodyLimit(directives: String, limit: String) throws {
        let imported = try site("client_max_body_size 20m; location / { proxy_pass http://b; } \(directives)")
        let route = try #require(imported.yaml.split(separator: "- match").first { $0.contains("with: /a}") })
        // A limit that all routes share moves to the listener.
        #expect((limit == "20MiB" ? imported.yaml[...] : route).contains("body_size: \(limit)"), "\(imported.yaml)")
        #expect(!imported.yaml.contains("1GiB") || limit == "1GiB")
    }

    @Test(arguments: [
        ("access_log off;", "access_log off"), ("gzip on;", "compression"), ("etag off;", "ETag"),
        ("default_type text/plain;", "media types"), ("error_page 413 /a.html;", "no effect"),
    ])
    func settingsThatFilesLoseToTheirFallback(directive: String, advice: String) throws {
        let imported = try site("access_log /a.log; location /a { \(directive) try_files $uri /index.php?$args; } PHP")
        #expect(imported.diagnostics.contains { $0.advice.contains(advice) })
    }

    @Test(arguments: [("/closed.html $uri $uri/", true), ("$uri $uri/ /closed.html", false)])
    func aMaintenanceFileStopsScripts(paths: String, precedesIndex: Bool) throws {
        let imported = try site("index index.php; location / { try_files \(paths) /index.php?$args; } PHP")
        let routes = imported.configuration.listeners[0].routes
        let closed = try #require(routes.firstIndex { $0.match.flagFile == "/www/closed.html" })
        #expect(routes[closed].fastCGIByPool.isEmpty && routes[closed].staticFiles?.tryPaths.last == "/closed.html")
        #expect(routes[..<closed].contains { $0.match.path == .exact("/") } != precedesIndex)
    }

    @Test(arguments: [
        ("set $rest $fastcgi_path_info; try_files $fastcgi_script_name =404; fastcgi_param PATH_INFO $rest;", "/a/b"),
        ("fastcgi_param PATH_INFO $fastcgi_path_info; rewrite ^/(?!index) /index.php;", "/a/b"),
        ("try_files $fastcgi_script_name =404; fastcgi_param PATH_INFO $fastcgi_path_info;", ""), ("", ""),
    ])
    func aFallbackWithThePath(directives: String, pathInfo: String) throws {
        let imported = try site(
            #"location / { try_files $uri /index.php$request_uri; } location ~ \.php(/|$) { SPLIT PASS \#(directives) }"#
        )
        #expect(try script("/a/b", imported) == "/www  /index.php \(pathInfo)")
    }

    @Test(arguments: [
        "PHP", #"location ~ ^/index\.php/admin { deny all; } location ~ \.php(/|$) { SPLIT PASS }"#,
        #"location ~ \.php(/|$) { rewrite ^/index\.php/old /other.php; SPLIT PASS }"#,
        #"location ~ \.php(/|$) { try_files $uri =404; SPLIT PASS }"#,
    ])
    func aPathThatMayMeetOtherRulesIsClosed(locations: String) throws {
        let imported = try site("location / { try_files $uri /index.php$request_uri; } \(locations)")
        #expect(try imported.route(for: "/a").fastCGIByPool.isEmpty && imported.diagnostics.contains { $0.needsAction })
    }

    @Test(arguments: ["also covers /A and /a/", "instead of 499", "instead of getting 405", "repeated headers joined"])
    func generalDifferencesAreReported(phrase: String) throws {
        expect(phrase, in: try site("location /data { return 404; } PHP"))
    }

    @Test func scriptsThatAreRewrittenToAFrontController() throws {
        let imported = try site(
            #"""
            index index.php; location / { try_files $uri $uri/ /index.php$request_uri; } location /static { }
            location ~ \.php(/|$) { rewrite ^/(?!index|remote) /index.php$request_uri; SPLIT
                set $rest $fastcgi_path_info; try_files $fastcgi_script_name =404; PASS fastcgi_param PATH_INFO $rest; }
            """#,
            files: ["/www/index.php", "/www/app/index.php"]
        )
        let scripts = try ["/", "/remote.php/a", "/app/", "/app/a.php"].map { try script($0, imported) }
        #expect(
            scripts
                == ["/index.php ", "/remote.php /a", "/index.php /app/", "/index.php /app/a.php"].map { "/www  " + $0 }
        )
        #expect(try imported.route(for: "/static/").staticFiles?.indexFileNames == ["index.php"])
        #expect(imported.diagnostics.filter(\.needsAction) == [])
    }

    @Test func aRewriteKeepsTheAccessRulesOfItsFrontController() throws {
        let imported = try site(
            #"""
            location /a { rewrite ^ /index.php$request_uri last; }
            location ~ \.php(/|$) { auth_basic a; auth_basic_user_file /www/index.php; SPLIT PASS }
            """#
        )
        #expect(try imported.route(for: "/a").authenticates && script("/a", imported) == "/www  /index.php ")
    }

    @Test func aDirectoryInAnotherLocationIsRedirected() throws {
        let imported = try site(
            "index index.php; location / { try_files $uri $uri/ /index.php; } location /a/ { } PHP",
            files: ["/www/a/index.php"]
        )
        #expect(try script("/a/", imported) == "/www  /a/index.php ")
        #expect(try imported.route(for: "/a").fastCGIByPool.isEmpty && imported.yaml.contains("redirect:"))
    }

    @Test func aNamedLocationThatRewrites() throws {
        let imported = try site(
            """
            index wiki.php; location / { try_files $uri $uri/ @pages; } PHP
            location @pages { rewrite ^/files/(.*) /bin/file.php?name=$1? last; rewrite ^/p/(.*) /wiki.php?page=$1 last; }
            """,
            files: ["/www/wiki.php", "/www/old/wiki.php"]
        )
        let scripts = try ["/", "/old/", "/files/a", "/p/a"].map { try script($0, imported) }
        #expect(scripts == ["/wiki.php", "/old/wiki.php", "/bin/file.php", "/wiki.php"].map { "/www  \($0) " })
        #expect(imported.yaml.contains(#"query: "name=${1}"}"#) && imported.yaml.contains("page=${1}&${query}"))
        #expect(try imported.route(for: "/other").fastCGIByPool.isEmpty)
        #expect(imported.diagnostics.filter(\.needsAction) == [])
    }

    @Test(arguments: [
        #"location ^~ /db/ { alias /tool/; location ~ \.php$ { PASS fastcgi_param SCRIPT_FILENAME $request_filename; } }"#,
        #"location ^~ /db { alias /tool; location ~ \.php$ { PASS fastcgi_param SCRIPT_FILENAME $request_filename; } }"#,
        #"location ~ ^/db/(.+\.php)$ { alias /tool/$1; PASS fastcgi_param SCRIPT_FILENAME $request_filename; }"#,
        #"location ~ ^/db(/.+\.php)$ { PASS fastcgi_param SCRIPT_FILENAME /tool$1; }"#,
    ])
    func anAliasBecomesAPrefix(location: String) throws {
        let imported = try site(location)
        #expect(try script("/db/a/b.php", imported) == "/tool /db /a/b.php ")
        #expect(try imported.route(for: "/dbx.php").fastCGIByPool.isEmpty)
        #expect(imported.diagnostics.filter(\.needsAction) == [])
    }

    @Test func theIndexAndFallbackOfAnAlias() throws {
        let imported = try site(
            #"""
            location ^~ /db/ { alias /tool/; index index.php; try_files $uri $uri/ /db//db/run.php?$args;
                location ~ \.php$ { PASS fastcgi_param SCRIPT_FILENAME $request_filename; } }
            """#,
            files: ["/tool/a/index.php"]
        )
        #expect(
            try ["/db/a/", "/db/b"].map { try script($0, imported) } == [
                "/tool /db /a/index.php ", "/tool /db /run.php ",
            ]
        )
    }

    @Test(arguments: [
        ("$realpath_root", "10.0.0.1:9000", true), ("$document_root", "10.0.0.1:9000", nil),
        ("$realpath_root", "unix:/a.sock", true), ("$document_root", "unix:/a.sock", false),
    ])
    func theRootIsResolvedAsInNginx(root: String, backend: String, resolves: Bool?) throws {
        let imported = try site(
            "location = /a.php { fastcgi_param SCRIPT_FILENAME \(root)$fastcgi_script_name; "
                + "fastcgi_param DOCUMENT_ROOT \(root); fastcgi_pass \(backend); }"
        )
        #expect(try imported.route(for: "/a.php").fastCGIByPool.values.map(\.resolvesRoot) == [resolves])
        #expect(!imported.remarks.joined().contains("fastcgi") && !imported.yaml.contains("DOCUMENT_ROOT"))
    }

    @Test func variablesOfAFixedScript() throws {
        let imported = try site(
            """
            underscores_in_headers on;
            location / { PASS SPLIT fastcgi_param SCRIPT_FILENAME /app/run.php; fastcgi_param DOCUMENT_ROOT $document_root;
                fastcgi_param PATH_INFO $fastcgi_path_info; fastcgi_param PATH_TRANSLATED $document_root$fastcgi_path_info; }
            """
        )
        #expect(try script("/run.php/a", imported) == "/app  /run.php /a")
        #expect(imported.yaml.contains("DOCUMENT_ROOT: /www"))
        for name in ["SCRIPT_NAME", "PATH_TRANSLATED", "underscore"] {
            #expect(imported.diagnostics.contains { $0.advice.contains(name) && !$0.needsAction })
        }
        #expect(!imported.outcome.generatedYAML.contains("get headers with underscores"))
    }
}
