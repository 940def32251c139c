import ApusConfiguration
import Testing

@testable import Import

@Suite("Imported response settings") struct ResponseImportTests {
    private static let pages = ["/srv/404.html": "", "/srv/50x.html": "", "/errors/app/sorry.json": ""]

    @Test("resolves nginx error pages by location and hoists shared ones")
    func pagesOfNginx() throws {
        let imported = try nginx(
            """
            server {
                listen 8080;
                root /srv/;
                error_page 404 /404.html;
                error_page 500 502 503 504 /50x.html;
                proxy_intercept_errors on;
                location = /50x.html { internal; }
                location = /404.html { internal; }
                location /a { proxy_pass http://10.0.0.1:80; }
                location / { proxy_pass http://10.0.0.2:80; }
                location /no { return 403; }
            }
            """,
            others: Self.pages
        )
        let responses = try #require(imported.configuration.listeners.first).responseSettings
        #expect(responses.errorPages.map(\.filePath) == ["/srv/404.html", "/srv/50x.html"])
        #expect(responses.errorPages.map(\.statuses) == [404...404, 500...599])
        #expect(responses.interceptedStatuses?.map(\.lowerBound) == [404, 500, 502, 503, 504])
        #expect(imported.remarks == [])
    }

    @Test("finds error pages under another root, and reports missing and non-file pages")
    func otherPages() throws {
        let imported = try nginx(
            """
            server {
                listen 8080;
                location /errors/ { internal; alias /errors/app/; }
                location = /gone.html { internal; }
                location / {
                    error_page 503 /errors/sorry.json;
                    error_page 404 /gone.html;
                    error_page 502 @other;
                    error_page 403 =200 /a.html;
                    proxy_pass http://10.0.0.2:80;
                }
            }
            """,
            others: Self.pages
        )
        #expect(imported.yaml.contains("error_pages: {503: /errors/app/sorry.json}"), "\(imported.yaml)")
        #expect(
            imported.outcome.generatedYAML.contains("FILE MISSING: error_pages: {404: /usr/share/nginx/html/gone.html}")
        )
        let missing = ["8 notImported error_page 502 @other"]
        #expect(imported.remarks == ["1 fileMissing /usr/share/nginx/html/gone.html"] + missing)
    }

    @Test(
        "imports nginx compression",
        arguments: [
            ("gzip on;", "compression: true"), ("gzip off;", nil), ("gzip_types text/css;", nil),
            ("gzip on; gzip_types text/css application/json image/svg+xml; gzip_vary on;", "compression: true"),
            ("gzip on; gzip_types *; gzip_min_length 256;", "compression: {types: \"*/*\", min_size: 256B}"),
            ("gzip on; gzip_types image/png;", "compression: {types: [text/html, image/png]}"),
            ("gzip on; gzip_min_length 1k; gzip_comp_level 6;", "compression: {level: 6}"),
        ] as [(String, String?)]
    )
    func compression(directives: String, expected: String?) throws {
        let imported = try nginx("server { listen 81; \(directives) location / { proxy_pass http://10.0.0.1:80; } }")
        #expect(imported.yaml.contains(expected ?? "\n") && imported.yaml.contains("compression") == (expected != nil))
        #expect(imported.remarks == [])
    }

    @Test(
        "imports nginx redirect and cookie rewriting",
        arguments: [
            ("proxy_redirect default;", nil, nil), ("proxy_redirect off; proxy_set_header Host $host;", nil, nil),
            // Backends see the host of proxy_pass then.
            ("proxy_redirect off;", "rewrite_back: false", nil),
            ("proxy_redirect off; proxy_set_header Host a.internal;", "rewrite_back: false", nil),
            ("proxy_redirect http://a/ /b/;", "rewrite_back: {locations: {\"http://a/\": /b/}}", nil),
            ("proxy_redirect ~^/a /b;", nil, "1 notImported proxy_redirect ~^/a /b"),
            (
                "proxy_cookie_path / \"/; Secure\";", nil, "1 unprotected proxy_cookie_path / /; Secure"
            ),
            ("proxy_cookie_domain a.internal b.example;", "cookie_domains: {a.internal: b.example}", nil),
        ] as [(String, String?, String?)]
    )
    func locationRewrites(directives: String, expected: String?, remark: String?) throws {
        let imported = try nginx("server { listen 81; location / { \(directives) proxy_pass http://10.0.0.1:80; } }")
        #expect(imported.yaml.contains("rewrite_back") == (expected != nil))
        #expect(imported.yaml.contains(expected ?? "\n"), "\(imported.yaml)")
        #expect(imported.remarks == [remark].compactMap(\.self))
    }

    @Test("imports HAProxy error pages and compression per frontend and backend")
    func haproxyResponses() throws {
        let imported = try haproxy(
            """
            defaults
                mode http
                errorfile 503 /etc/haproxy/errors/503.http
                compression algo gzip
                compression type text/html text/css
            frontend web
                bind :8080
                errorfile 404 /a.http
                use_backend app if { path_beg /app }
                default_backend other
            backend app
                errorfile 502 /b.http
                compression type image/png
                compression algo gzip
                server a 10.0.0.1:80
            backend other
                server a 10.0.0.2:80
            """,
            others: ["/a.http": "", "/b.http": ""]
        )
        let listener = try #require(imported.configuration.listeners.first)
        #expect(
            listener.responseSettings.errorPages.map(\.filePath) == ["/a.http"]
                && listener.responseSettings.compression?.isEnabled == true
        )
        #expect(listener.routes.first?.responseSettings.errorPages.map(\.filePath) == ["/b.http"])
        #expect(listener.routes.first?.responseSettings.compression?.mediaTypes == ["image/png"])
        #expect(imported.remarks == ["3 changed errorfile 503 /etc/haproxy/errors/503.http"])
    }
}
