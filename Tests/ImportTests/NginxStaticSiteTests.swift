import ApusConfiguration
import Testing

@testable import Import

/// Imports of nginx static file sites.
@Suite("nginx static sites") struct NginxStaticSiteTests {
    /// Routes in a form that is short enough to compare: where they lead, by the beginning of their match.
    private func routes(of imported: Imported) throws -> [Route] {
        try #require(imported.configuration.listeners.first, "\(imported.yaml)").routes
    }

    private func site(_ text: String, others: [String: String] = [:]) throws -> Imported {
        try nginx("server { listen 80; server_name a.example; root /srv/www; \(text) }", others: others)
    }

    private static let hidden = "1 changed root /srv/www"

    @Test("static files keep their headers next to a proxy location")
    func fieldsBesideBackend() throws {
        let imported = try site(
            "location /api/ { proxy_pass http://10.0.0.1; } location / { expires 1h; add_header X-A b always; }"
        )
        let files = try #require(try routes(of: imported).last)
        #expect(files.staticFiles?.directory == "/srv/www" && files.responseHeaders.add.map(\.name) == ["X-A"])
        #expect(
            files.responseSettings.rules?.contains { $0.cacheExpiry == .after(.seconds(3_600)) } == true,
            "\(imported.yaml)"
        )
    }

    @Test("a proxy location's rate limit does not apply to static files")
    func limits() throws {
        let zone = "limit_req_zone $binary_remote_addr zone=a:1m rate=5r/s;"
        let imported = try nginx(
            "\(zone) server { root /srv; location /api { limit_req zone=a; proxy_pass http://10.0.0.1; } location / { } }"
        )
        #expect(imported.configuration.listeners[0].rateLimits.isEmpty, "\(imported.yaml)")
        #expect(try routes(of: imported).map { !$0.rateLimits.isEmpty } == [true, false])
    }

    @Test(
        "scripts are never served as source",
        arguments: ["", "location ~ \\.php$ { fastcgi_pass a:9; }"]
    )
    func code(location: String) throws {
        let imported = try site("index index.php index.html; \(location)")
        let all = try routes(of: imported)
        #expect(
            all.compactMap(\.staticFiles?.indexFileNames).joined().allSatisfy { $0 == "index.html" },
            "\(imported.yaml)"
        )
        let refused = all.prefix { $0.staticFiles == nil }.map(\.match.path)
        #expect(refused == [.regex(#".*\n"#), .regex(#".*\.php"#), .regex(".*/")], "\(imported.yaml)")
    }

    @Test("an existing index page takes precedence over a missing script")
    func pageInPlaceOfCode() throws {
        let imported = try site("index index.php index.html;", others: ["/srv/www/index.html": ""])
        #expect(
            try routes(of: imported).map(\.match.path) == [.regex(#".*\n"#), .regex(#".*\.php"#), nil],
            "\(imported.yaml)"
        )
    }

    @Test("serves static files and returns 501 for a script fallback")
    func filesOfApplication() throws {
        let imported = try site("location / { try_files $uri /index.php?$args; }")
        let last = try #require(try routes(of: imported).last)
        guard case .respond(let response) = last.target else { return #expect(Bool(false), "\(imported.yaml)") }
        #expect(last.staticFiles?.tryPaths == ["${path}"] && response.status == 501)
        #expect(imported.remarks.contains("1 returns501 try_files $uri /index.php?$args"))
    }

    @Test("directory requests go to the fallback if try_files omits them")
    func directories() throws {
        let imported = try site(
            "location / { try_files $uri @app; } location @app { proxy_set_header Host $host; proxy_pass http://10.0.0.1; }"
        )
        let all = try routes(of: imported)
        #expect(all.map { $0.staticFiles == nil } == [true, false], "\(imported.yaml)")
        #expect(all.first?.match.path == .regex(".*/") && all.first?.target == all.last?.target)
    }

    @Test("a named location inherits the server's settings")
    func namedLocation() throws {
        let imported = try site(
            """
            location / { proxy_read_timeout 5m; add_header X-A b; try_files /dev/null @app; }
            location @app { proxy_pass http://10.0.0.1; }
            """
        )
        #expect(imported.yaml.contains("response: 60s") && !imported.yaml.contains("X-A"), "\(imported.yaml)")
        #expect(!imported.yaml.contains("files:"))
    }

    @Test(
        "imports media types",
        arguments: [
            (
                "types { } default_type application/octet-stream;",
                "{match: {status: [200, 206]}, headers: {set: {content-type: application/octet-stream}}}"
            ),
            ("types { text/x-a a b; }", "types: {a: text/x-a, b: text/x-a}"),
            ("include mime.types; types { text/x-a a; }", "types: {a: text/x-a}"),
            (
                "default_type text/plain;",
                "{replace: {content-type: {regex: application/octet-stream, with: text/plain}}}"
            ), ("etag off;", "response_headers: {remove: etag}"), ("gzip_static on;", "precompressed: true"),
        ]
    )
    func types(directives: String, expected: String) throws {
        let imported = try site(directives)
        #expect(imported.yaml.contains(expected), "\(imported.yaml)")
        #expect(imported.remarks == [Self.hidden])
    }

    @Test("imports expires by content type")
    func expiryByType() throws {
        let map = "map $sent_http_content_type $time { default off; text/html epoch; ~image/ 30d; }"
        let imported = try nginx("\(map) server { root /srv/www; expires $time; }")
        let rules = try #require(try routes(of: imported).first?.responseSettings.rules)
        #expect(rules.map(\.cacheExpiry) == [.after(.seconds(30 * 86_400)), .past], "\(imported.yaml)")
        #expect(imported.remarks == [Self.hidden])
    }

    @Test("an alias serves only the paths below it")
    func alias() throws {
        let imported = try site(
            "location / { proxy_pass http://10.0.0.1; } location /media/ { alias /srv/m/; } location /pages { alias /srv/p; }"
        )
        let all = try routes(of: imported)
        #expect(
            all.map(\.match.path) == [
                .exact("/media"), .prefix("/media"), .prefix("/pages"), .startsWith("/pages"), nil,
            ]
        )
        #expect(all.first?.target == all.last?.target, "\(imported.yaml)")
    }

    @Test(
        "serves files under aliased or rewritten paths",
        arguments: [
            ("location ~ ^/v/(.*)\\.[0-9]+\\.css$ { alias /srv/m/css/$1.css; }", "/srv/m/css", "/${1}.css"),
            ("location ~ ^/icon { alias /srv/m/icon.png; }", "/srv/m", "/icon.png"),
            ("location / { rewrite ^/(.+)\\.\\d+\\.(css|js)$ /$1.$2 break; }", "/srv/www", "/${1}.${2}"),
            ("location /a/ { root /srv/$host; rewrite ^/a/(.+)-\\d+$ /b/$1 break; }", "/srv", "/${host}/b/${1}"),
            ("location /a/ { alias /srv/m/; location ~ [.]css$ { expires 1h; } }", "/srv/m", "/${1}"),
            ("location /a/ { root /srv/sites/$host/www; }", "/srv/sites", "/${host}/www${path}"),
        ]
    )
    func otherPaths(location: String, directory: String, path: String) throws {
        let imported = try site(location)
        let route = try routes(of: imported).first {
            $0.staticFiles?.directory == directory && $0.rewrite.path == .whole(path)
        }
        #expect(route?.target == .respond(Route.notFoundResponse), "\(imported.yaml)")
        #expect(!imported.remarks.contains { $0.contains("returns501") }, "\(imported.remarks)")
    }

    @Test(
        "unresolvable file paths return 501",
        arguments: [
            "location /a/ { alias /srv/m/; rewrite ^/a/(.+)-\\d+$ /a/$1 break; }",
            "location ~ ^/a/(.+)$ { alias /srv/m/$realpath_root/$1; }",
        ]
    )
    func unknownPaths(location: String) throws {
        let imported = try site(location)
        #expect(imported.yaml.contains("status: 501"), "\(imported.yaml)")
        #expect(imported.remarks.contains { $0.contains("returns501") })
    }

    @Test("reports redirects that index and fallback pages bypass")
    func redirectedPages() throws {
        let redirect = "location ~ ^/(.*)\\.html$ { return 301 /$1; }"
        #expect(try site(redirect).remarks.contains("1 changed location ~ ^/(.*)\\.html$"))
        #expect(try site("index index.htm; \(redirect)").remarks == [Self.hidden])
        let others = try site("location / { try_files $uri /app.html; } \(redirect)")
        #expect(others.remarks.contains("1 changed location ~ ^/(.*)\\.html$"), "\(others.remarks)")
    }

    @Test(
        "notes static file differences in the header comment",
        arguments: [
            ("location / { }", "later than the", true), ("if_modified_since before;", "later than the", false),
            ("location / { try_files $uri @a; } location @a { proxy_pass http://10.0.0.1; }", "a POST to", true),
            ("location / { }", "a POST to", false),
            ("location ~ ^/(?=a/index) { deny all; }", "lookaround", true),
            ("location ~ ^/(?:a/index) { deny all; }", "lookaround", false),
        ]
    )
    func differences(directives: String, text: String, isReported: Bool) throws {
        let imported = try site(directives)
        #expect(
            imported.outcome.generatedYAML.replacing("\n#  ", with: "").contains(text) == isReported,
            "\(imported.outcome.generatedYAML)"
        )
    }

    @Test("denied clients get the error page, which stays internal")
    func pages() throws {
        let imported = try site(
            "error_page 403 /no.html; location = /no.html { internal; } location /shut/ { deny all; }",
            others: ["/srv/www/no.html": ""]
        )
        let all = try routes(of: imported)
        #expect(try #require(all.first { $0.match.path == .exact("/no.html") }).staticFiles == nil, "\(imported.yaml)")
        let pages =
            try #require(imported.configuration.listeners.first).responseSettings.errorPages
            + (all.first { $0.match.path == .prefix("/shut") }?.responseSettings.errorPages ?? [])
        #expect(pages.map(\.filePath) == ["/srv/www/no.html"], "\(imported.yaml)")
    }

    @Test("a 404 fallback page becomes a path to try")
    func missingPage() throws {
        let imported = try site("error_page 404 =200 /index.html;")
        #expect(try routes(of: imported).first?.staticFiles?.tryPaths == ["${path}", "${path}/", "/index.html"])
        #expect(imported.remarks == [Self.hidden])
    }

    @Test("reports autoindex but still serves the files")
    func lists() throws {
        let imported = try site("location /pub/ { autoindex on; }")
        #expect(
            try routes(of: imported).contains {
                $0.staticFiles != nil && $0.match.path == nil || $0.match.path == .prefix("/pub")
            }
        )
        #expect(imported.remarks.contains("1 notImported autoindex on"), "\(imported.remarks)")
    }

    @Test("limit_except does not block an index file in the same location")
    func indexFileWithLimitExcept() throws {
        let rules = "satisfy any; auth_basic A; auth_basic_user_file /users; limit_except GET { deny all; }"
        #expect(try site("location / { \(rules) }", others: ["/users": ""]).remarks == [Self.hidden])
    }

    @Test("dotfiles need no remark if nginx also denies them")
    func hiddenNames() throws {
        #expect(try site("location ~ /\\. { deny all; }").remarks == [])
        #expect(try site("location / { }").remarks == [Self.hidden])
    }

    @Test(
        "an if for missing files acts like try_files",
        arguments: [
            ("if (!-e $request_filename) { rewrite ^ /index.html last; }", ["${path}", "${path}/", "/index.html"]),
            ("if (!-f $request_filename) { proxy_pass http://10.0.0.1; }", ["${path}"]),
        ]
    )
    func missingFiles(directive: String, tryPaths: [String]) throws {
        for text in [directive, "location / { \(directive) }"]
        where !directive.contains("proxy_pass") || text != directive {
            let imported = try site(text)
            #expect(try routes(of: imported).last?.staticFiles?.tryPaths == tryPaths, "\(imported.yaml)")
        }
    }

    @Test("a location with a rewrite still serves its files")
    func rewrittenFiles() throws {
        let imported = try site("location /old/ { rewrite ^/old/(.*)$ /new/$1 break; }")
        let shown = try #require(
            try routes(of: imported).first { $0.match.path == .prefix("/old") },
            "\(imported.yaml)"
        )
        #expect(shown.staticFiles != nil && shown.rewrite.path == .prefix("/new"))
        #expect(!imported.yaml.contains("501"))
    }

    @Test(
        "a directory does not expose an index file that another location protects",
        arguments: [
            "location / { } location = /a/index.html { deny all; }",
            "location = /a/index.html { proxy_pass http://10.0.0.1; }",
            "location / { } location ~ ^/a/.*html$ { auth_basic A; auth_basic_user_file /users; }",
            "location = /a/ { } location /a/ { auth_basic A; auth_basic_user_file /users; }",
            "location ~ html$ { deny all; } location ~ /$ { }",
            "deny all; location = /a/ { allow all; }",
        ]
    )
    func protectedIndexFile(text: String) throws {
        let imported = try site(text, others: ["/users": ""])
        let route = try routes(of: imported).first {
            switch $0.match.path {
            case .exact(let path): path == "/a/"
            case .regex(let regex): try Regex(regex).wholeMatch(in: "/a/") != nil
            default: true
            }
        }
        #expect(try #require(route).staticFiles == nil, "\(imported.yaml)")
        #expect(imported.remarks.contains { $0.contains("returns501") })
    }

    @Test(arguments: [
        ("location ~ html$ { root /other; }", "1 changed location ~ html$"),
        ("index /top.html;", "1 changed index /top.html"),
        ("if ($uri ~ html) { return 403; }", "1 unprotected if ($uri ~ html)"),
        (
            "location ~ html$ { if ($http_user_agent ~ bot) { return 403; } }",
            "1 unprotected if ($http_user_agent ~ bot)"
        ),
        ("location = / { root /other; }", "1 changed location = /"),
        ("deny all; location /a { allow all; try_files $uri /top.html; }", "1 returns501 try_files $uri /top.html"),
    ])
    func pageInAnotherLocationIsReported(text: String, remark: String) throws {
        #expect(try site(text).remarks.contains(remark))
    }
}
