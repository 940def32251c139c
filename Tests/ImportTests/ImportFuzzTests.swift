import ApusConfiguration
import TestSupport
import Testing

@testable import Import

/// Any input must yield a valid configuration, with unsupported directives reported.
@Suite("Import fuzz tests") struct ImportFuzzTests {
    private static let nginxTokens = [
        "server {", "location / {", "location ~ \\.x$ {", "location /a {", "location = /b {", "}", "}", "}",
        "upstream u {", "server 10.0.0.1:80;",
        "proxy_pass http://u;", "proxy_pass http://u/x/;", "return 301 https://$host$request_uri;", "return 404;",
        "deny all;", "allow 10.0.0.1;",
        "if ($http_x = y) {", "if ($request_method != GET) {", "rewrite ^/a/(.*)$ /$1 break;",
        "rewrite ^/c(.*) /b last;", "set $v x;",
        "add_header X $v;", "proxy_set_header Host $v;", "listen 81;", "listen 443 ssl;", "server_name a.example *.b;",
        "try_files $uri @f;",
        "location @f {", "limit_except GET {", "unheard_of 1;", "map $uri $m {", "default 1;", "http {",
        "client_max_body_size 0;", "'", "\"", "\\",
    ]
    private static let haproxyTokens = [
        "global\n", "defaults\n mode http\n", "frontend f\n", "backend b\n", "listen l\n", " bind :80\n",
        " bind :443 ssl crt /x\n", " server a 10.0.0.1:80 check\n",
        " server a 10.0.0.1:80 weight 0\n", " acl a path_beg /x\n", " acl a hdr(host) y\n", " use_backend b if a\n",
        " use_backend b unless a { src 10.0.0.0/8 }\n",
        " default_backend b\n", " http-request deny if !a\n", " http-request deny if a or { method GET }\n",
        " http-request set-header X %[src] if a\n",
        " http-request replace-path /x/(.*) /\\1\n", " redirect scheme https if !{ ssl_fc }\n",
        " http-request redirect location /%[path]?x if a\n",
        " balance hdr(x)\n", " cookie S insert\n", " unheard_of 1\n", " option httpchk\n", " mode tcp\n", " if\n",
        " http-request deny if {\n", "\\\n", "\"",
    ]

    private func attempt(_ text: String, _ product: ImportSourceFormat) throws {
        let importer = Importer(environment: TestFiles(files: ["file": text]), checkRegex: { _ in nil })
        let outcome: Importer.Outcome
        do throws(Importer.Failure) {
            outcome = try importer.importFiles(at: ["file"], format: product)
        } catch {
            return try #require(!error.lines.isEmpty)
        }
        try #require(outcome.validationErrors == [], "\(text)\n\(outcome.generatedYAML)")
        // Inside quotes or after a line continuation, the word is an argument, not a directive.
        let isDirective =
            product == .haproxy && text.contains("\n unheard_of") && !text.contains("\"") && !text.contains("\\\n")
        try #require(!isDirective || outcome.diagnostics.contains { $0.directive.hasPrefix("unheard_of") }, "\(text)")
    }

    @Test func nginxInputYieldsValidConfiguration() async throws {
        try await checkProperty(400) { generator in
            var text = generator.text(of: Self.nginxTokens, below: 24)
            // Balance the braces of most inputs.
            let open = text.count { $0 == "{" } - text.count { $0 == "}" }
            if open > 0 { text += String(repeating: "}", count: open) }
            try attempt(text, .nginx)
        }
    }

    @Test func haproxyInputYieldsValidConfiguration() async throws {
        try await checkProperty(150) { generator in
            try attempt(generator.text(of: Self.haproxyTokens, below: 24), .haproxy)
        }
    }
}
