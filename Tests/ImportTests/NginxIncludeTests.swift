import Testing

@testable import Import

@Suite("nginx includes") struct NginxIncludeTests {
    @Test(
        "a file that is included several times imports like separate copies",
        arguments: [
            ("alias /srv/files/;", "location /a/ { SNIPPET } location /b/ { SNIPPET } location = /c { SNIPPET }"),
            ("alias /srv/files/;", "location /a/ { SNIPPET } location /b/ { SNIPPET }"),
            (
                "location ~ html$ { expires 1h; }",
                "location /a/ { SNIPPET } location /b/ { deny all; SNIPPET } location /c/ { rewrite ^/c/(.*) /$1 break; }"
            ),
            (
                "if ($uri ~ private) { return 403; } try_files $uri /b/private.html;",
                "location /a/ { SNIPPET } location /b/ { SNIPPET }"
            ),
            (
                "try_files $uri $uri/ =404;",
                "location /a/ { SNIPPET } location /b/ { deny all; location ~ html$ { SNIPPET } }"
            ),
        ]
    )
    func repeatedInclude(snippet: String, locations: String) throws {
        let server = "server { listen 80; root /srv/www; \(locations) }"
        let included = try nginx(server.replacing("SNIPPET", with: "include /snippet;"), others: ["/snippet": snippet])
        let copied = try nginx(server.replacing("SNIPPET", with: "\n\(snippet)"))
        #expect(included.yaml == copied.yaml)
    }

    private func importSite(including pattern: String, inputs: [String] = ["/n/nginx.conf"]) throws -> Importer.Outcome
    {
        let files = [
            "/n/nginx.conf": "http { server { root /srv; location /a/ { include \(pattern); } } }",
            "/n/acl/1.conf": "allow 10.0.0.1;", "/n/acl/2.conf": "deny all;",
            "/n/private/1.conf": "", "/n/private/2.conf": "deny all;",
            "/n/uwsgi_params": "uwsgi_param A b; include acl/*;",
        ]
        let environment = TestFiles(files: files, unreadablePaths: ["/n/private/2.conf"])
        return try Importer(environment: environment, checkRegex: { _ in nil }).importFiles(at: inputs, format: .nginx)
    }

    @Test(
        "an input file that is also included applies only where it is included",
        arguments: [["/n/nginx.conf", "/n/acl/2.conf"], ["/n/acl/2.conf", "/n/nginx.conf", "/n/acl/1.conf"]]
    )
    func includedInput(inputs: [String]) throws {
        let expected = try importSite(including: "acl/*").generatedYAML.drop { $0 != "\n" }
        #expect(expected.contains("status: 403"))
        #expect(try importSite(including: "acl/*", inputs: inputs).generatedYAML.drop { $0 != "\n" } == expected)
    }

    @Test(
        "reports each path that cannot be read",
        arguments: [
            ("private/*", "/n/private/2.conf (Permission denied)"), ("gone.conf", "/n/gone.conf (No such file"),
            ("gone/too/*.conf", "/n/gone/too/ (No such file"), ("/gone/*/a.conf", "/gone/ (No such file"),
            ("/etc/nginx/gone/*", "/etc/nginx/gone/ (No such file"), ("allow.d/*", "/n/allow.d/ (No such file"),
            ("gone/*; include mime.types", "/n/gone/ (No such file"),
        ]
    )
    func unreadablePath(pattern: String, message: String) throws {
        let outcome = try importSite(including: pattern)
        #expect(outcome.diagnostics.contains { $0.severity == .denied && $0.advice.contains(message) })
        #expect(outcome.generatedYAML.contains("include \(pattern.prefix { $0 != ";" })"))
    }

    @Test("a glob may match nothing", arguments: ["acl/*.inc", "gone/*", "/n/gone/*/a.conf", "/data/custom/a[.]conf"])
    func emptyGlob(pattern: String) throws {
        #expect(try !importSite(including: pattern).diagnostics.contains { $0.severity == .denied })
    }

    @Test(
        "reports an include once if its directory is unknown without the main file",
        arguments: [
            ("*.acl", ["resolved as /n/sites/*.acl"]), ("rules", ["resolved as /n/sites/rules"]),
            ("/etc/nginx/rules", ["resolved as /n/sites/rules"]), ("a.acl", ["cannot read /n/sites/a.acl"]),
            ("/n/*.acl", []),
        ]
    )
    func siteWithoutMainFile(pattern: String, expected: [String]) throws {
        let files = [
            "/n/nginx.conf": "events {} include http.conf;", "/n/http.conf": "http { include sites/a; }",
            "/n/sites/a": "server { root /srv; include \(pattern); }",
            "/n/a.acl": "deny all;", "/n/rules": "deny all;", "/n/sites/rules": "",
        ]
        func advice(importing path: String) throws -> [String] {
            try Importer(environment: TestFiles(files: files), checkRegex: { _ in nil })
                .importFiles(at: [path], format: .nginx).diagnostics.filter { $0.directive.hasPrefix("include") }.map(
                    \.advice
                )
        }
        #expect(try advice(importing: "/n/sites/a").elementsEqual(expected) { $0.hasPrefix($1) })
        #expect(try advice(importing: "/n/nginx.conf") == [])
    }

    @Test(
        "finds the base directory among the inputs",
        arguments: [
            (["/n/p/h": "http {}", "/n/main": "events {}"], "/n/", false),
            (["/n/p/h": "http {}", "/n/nginx.conf": "include p/*;"], "/n/", false),
            (["/n/p/h": "http {}", "/n/s/a": "server {}"], "/n/p/", true),
            (["/app/nginx.conf": "server {}"], "/app/", true),
            (["/dev/stdin": "events {}"], "/etc/nginx/", true), (["/dev/fd/63": "events {}"], "/etc/nginx/", true),
        ]
    )
    func baseDirectory(files: [String: String], path: String, isGuessed: Bool) throws {
        let inputs = try files.map {
            (path: $0.key, directives: try NginxParser.parseDirectives(of: $0.value, file: $0.key))
        }
        for order in [inputs, inputs.reversed()] {
            let directory = NginxBaseDirectory(inputs: order)
            #expect(directory.path == path && directory.isGuessed == isGuessed)
        }
    }

    @Test(
        "reports input that lacks its original context",
        arguments: [
            ("server { listen 81; proxy_pass 10.0.0.1:80; }", "1 broken proxy_pass 10.0.0.1:80"),
            ("http { stream { server { listen 81; } } }", "1 broken stream"),
            (
                "# configuration file /a:\r\nhttp {}\r\n# configuration file /b:\r\ndeny all;",
                "1 changed output of nginx -T"
            ),
        ]
    )
    func missingContext(text: String, report: String) throws {
        #expect(try nginx(text).remarks.contains { $0.hasPrefix(report) })
    }

    @Test("keeps rules that were added to a standard file")
    func editedStandardFile() throws {
        let yaml = try importSite(including: "uwsgi_params").generatedYAML
        #expect(yaml.contains("status: 403") && !yaml.contains("uwsgi_param A"))
    }
}
