import Testing

@testable import ApusConfiguration
@testable import Import

@Suite struct NginxHostingTests {
    private func site(_ directives: String) throws -> Imported {
        try nginx(
            "limit_conn_zone $remote_addr zone=a:1m; server { root /www; location / { proxy_pass http://a; } \(directives) }"
        )
    }

    private func protectedFiles(_ imported: Imported) throws -> [String] {
        try imported.route(for: "/a").protectedFiles.map { "\($0.prefix) \($0.directory)" }
    }

    @Test(arguments: [
        ("location /vault/ { internal; alias /srv/files/; }", "/srv/files"),
        ("location /vault { internal; alias /srv/files; }", "/srv/files"),
        ("location ^~ /vault/ { internal; root /srv; }", "/srv/vault"),
        ("location ~ ^/vault/ { internal; }", "/www/vault"),
        ("location ~ ^/vault/(.*)$ { internal; alias /srv/files/$1; }", "/srv/files"),
    ])
    func anInternalLocationBecomesProtectedFiles(location: String, directory: String) throws {
        let imported = try site(location)
        #expect(try protectedFiles(imported) == ["/vault \(directory)"] && imported.remarks == [])
        #expect(try imported.route(for: "/vault/a").protectedFiles.isEmpty)
    }

    @Test(arguments: [
        "alias /srv/; allow 10.0.0.1; deny all;", "alias /srv/$host/;", "alias /srv;", "alias /;",
        "proxy_pass http://b;",
        "if ($arg_a) { return 403; }", "location /vault/a { deny all; }",
    ])
    func otherInternalLocationsAreReported(directives: String) throws {
        let imported = try site("location /vault/ { internal; \(directives) }")
        #expect(try protectedFiles(imported) == [] && imported.remarks.contains("1 broken location /vault/"))
        #expect(imported.yaml.contains("status: 501"))
    }

    @Test(arguments: [
        ("location /vault/ { internal; limit_conn a 1; }", "1 unprotected limit_conn a 1"),
        ("location /vault/ { internal; expires 1h; }", "1 changed location /vault/"),
        (#"location /vault/ { internal; } location ~ \.key$ { deny all; }"#, "1 changed location /vault/"),
    ])
    func whatDownloadsLoseIsReported(locations: String, remark: String) throws {
        #expect(try site(locations).remarks.contains(remark))
    }

    @Test(arguments: [("/srv/$host", true), ("/srv/$site/www", true), ("/srv/$scheme", false)])
    func aDirectoryPerHostIsALostProtection(root: String, isLost: Bool) throws {
        let imported = try nginx("map $host $site { a.example a; default b; } server { root \(root); }")
        #expect(imported.outcome.losesProtection == isLost)
    }

    @Test(arguments: [
        ("return 302 $http_referer;", "${header:referer}"), ("return 302 $arg_next;", "${query:next}"),
        ("if ($args ~ ^to=(.+)) { return 302 $1; }", "${map:group-1}"),
    ])
    func aVariableMayBeAWholeURL(directive: String, location: String) throws {
        #expect(try site("location /go { \(directive) }").yaml.contains("location: \"\(location)\""))
    }
}
