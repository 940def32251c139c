import Testing

@testable import Import

/// The comments at the top of an imported file, which name what is different for all requests.
@Suite("Differences for all requests") struct DifferenceTests {
    private func comments(_ imported: Imported) -> String {
        String(imported.outcome.text.replacing("\n#  ", with: "").split(separator: "\n\n")[0])
    }

    @Test(
        "a difference is named where a route meets it, and nowhere else",
        arguments: [
            ("proxy_pass http://10.0.0.1;", "Backends are always told X-Forwarded-For"),
            ("proxy_pass http://10.0.0.1;", "become paths unless rewrite_back is false"),
            ("proxy_pass http://10.0.0.1; gzip on;", "sets Vary by itself"),
            ("proxy_pass http://10.0.0.1; proxy_set_header A $http_b;", "is sent empty"),
            ("root /www;", "folders without an index page count as missing files"),
            ("root /www; expires -1;", "a negative expires gives a date in 1970"),
            ("proxy_pass http://10.0.0.1;", "A request whose backend fails gets 502"),
            ("return 302 /a?b=c;", "a redirect to a path with a query names no host"),
            ("location /a/ { deny all; }", "a route for /a/ may take /a, too"),
            ("expires 1h; return 200 a;", "Cache-Control, and no Expires"),
            ("error_page 500 /a.html; location = /a.html { }", "the error page /a.html has no route of its own"),
            ("return 200 a;", "the answer of a return has one Content-Type"),
        ]
    )
    func ofNginx(directives: String, said: String) throws {
        #expect(comments(try nginx("server { listen 80; location / { \(directives) } }")).contains(said))
        #expect(!comments(try nginx("server { listen 80; location / { return 204; } }")).contains(said))
    }

    @Test("the fields of Apus's own answers and its cookie are named")
    func ofHAProxy() throws {
        let text = comments(try site("", backend: "cookie A insert\nserver a 10.0.0.1:80"))
        #expect(text.contains("Apus's own answers have no Server field"))
        #expect(text.contains("The cookie of sticky is signed"))
    }
}
