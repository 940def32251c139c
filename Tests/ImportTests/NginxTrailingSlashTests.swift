import Testing

@testable import Import

@Suite("Requests for /k/d beside the nginx location /k/d/") struct NginxTrailingSlashTests {
    /// Returns the line after the `match` of the route for /k/d, which must precede the route for /k/d/.
    private func action(_ locations: String) throws -> Substring? {
        let text = locations.replacing("DIRECTORY", with: "location /k/d/ { return 204; }")
        let yaml = try nginx("server { listen 80; \(text) }").yaml
        return yaml.split(separator: "path_prefix")[0].firstMatch(of: #/\{path: /k/d\}\s+(.*)/#)?.1
    }

    @Test(
        "the location that nginx selects denies the request",
        arguments: [
            "location /k/ { deny all; DIRECTORY }",
            "location /k/ { deny all; } DIRECTORY",
            "location ^~ /k/ { return 403; } DIRECTORY",
            "location / { deny all; location /k/ { DIRECTORY } }",
            "location / { return 205; location /k/d { return 403; } DIRECTORY }",
            "location /k/ { return 205; location ~ d$ { return 403; } } DIRECTORY",
            "location /k/ { return 205; location = /k/d { return 403; } } DIRECTORY",
            "location /k/d { return 205; } DIRECTORY location = /k/d { return 403; }",
            "location /k/d { return 205; } DIRECTORY location ~ d$ { return 403; }",
            "location /k/ { return 205; DIRECTORY } location ~ d$ { return 403; }",
            "location ^~ /k/ { return 403; DIRECTORY } location ~ d$ { return 205; }",
            "location ^~ /k/d/ { root /www; } location ~ d$ { return 403; }",
            "location /k/d { return 403; } location /k/d/ { proxy_pass http://10.0.0.1; }",
            "root /www; deny all; DIRECTORY",
        ]
    )
    func denied(locations: String) throws {
        #expect(try action(locations) == "respond: {status: 403}")
    }

    @Test(arguments: [
        "DIRECTORY", "location /k/ { internal; DIRECTORY } location / { return 205; }",
        "location /k/d/ { internal; proxy_pass http://10.0.0.1; } location / { return 205; }",
        "location /k/ { internal; location /k/d { return 205; } DIRECTORY } location / { return 205; }",
    ])
    func notFound(locations: String) throws {
        #expect(try action(locations) == "respond: {status: 404}")
    }

    @Test(arguments: [
        "location = /k/d/ { proxy_pass http://10.0.0.1; }",
        "location /k/d/ { fastcgi_pass 10.0.0.1:9000; }",
        "location /k/ { location /k/d/ { proxy_pass http://10.0.0.1; } } location ~ d$ { return 403; }",
    ])
    func redirected(locations: String) throws {
        #expect(try action(locations) == "redirect: {path: /k/d/, status: 301}")
    }

    @Test("hundreds of paths share a few routes", arguments: ["proxy_pass http://10.0.0.1;", "return 204;"])
    func manyLocations(content: String) throws {
        let locations = (100..<300).map { "location /a-service-with-a-long-name-\($0)/ { \(content) }" }.joined()
        let imported = try nginx("server { listen 80; \(locations) }")
        #expect(imported.remarks == [])
        // Routes that return 404 bring one more, for paths that end in a newline.
        #expect(imported.yaml.ranges(of: "path_regex: ").count == (content.hasPrefix("return") ? 5 : 4))
    }
}
