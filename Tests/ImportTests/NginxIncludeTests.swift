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
}
