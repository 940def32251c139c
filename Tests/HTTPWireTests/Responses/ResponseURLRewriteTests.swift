import Testing

@testable import HTTPWire

@Suite("Response URL rewriting")
struct ResponseURLRewriteTests {
    /// The rewritten header as seen by a client that requested `shop.example:8080`.
    private func header(
        _ line: String,
        _ scope: ResponseURLRewrite.Scope = .all,
        client: String? = "/shop",
        backend: String? = "/",
        host: String? = "app.internal:81",
        isSecure: Bool = false,
        isBackendSecure: Bool = false
    ) -> String {
        let path = backend.map { PathRewrite(replacementPrefix: $0, replacing: client ?? "/") }
        return header(
            line,
            by: ResponseURLRewrite(scope, clientPathPrefix: client),
            UpstreamRequestChanges(headers: nil, host: host, path: path),
            isSecure: isSecure,
            isBackendSecure: isBackendSecure
        )
    }

    private func header(
        _ line: String,
        by rewrite: ResponseURLRewrite,
        _ changes: UpstreamRequestChanges?,
        isSecure: Bool = false,
        isBackendSecure: Bool = false
    ) -> String {
        var passage = ResponseURLRewrite.RequestContext()
        passage.changes = changes
        passage.backendPort = 9000
        passage.requestedHost = Array("shop.example:8080".utf8)
        passage.clientUsesTLS = isSecure
        passage.backendUsesTLS = isBackendSecure
        let head = Array("HTTP/1.1 302 Found\r\nA: b\r\n\(line)\r\nC: d\r\n\r\n".utf8)
        let changed = head.withUnsafeBytes { rewrite.rewriteHead($0, for: passage) }
        let lines = String(decoding: changed ?? head, as: UTF8.self).split(separator: "\r\n")
        #expect(lines.count == 4 && lines[1] == "A: b" && lines[3] == "C: d")
        return String(lines[2])
    }

    @Test(
        "the backend's host and path are mapped to the client's",
        arguments: [
            ("http://app.internal:81/login?a=/b#c", "/shop/login?a=/b#c"), ("http://APP.internal:81", "/shop/"),
            ("//app.internal:81/x", "/shop/x"), ("http://app.internal:81?q", "/shop/?q"),
            // A backend that knows the prefix.
            ("http://app.internal:81/shop/login", "/shop/login"),
            // Other hosts, and values that are not URLs.
            ("http://app.internal/login", nil), ("http://app.internal.evil:81/", nil), ("https://else.example/", nil),
            ("login", nil), ("", nil), ("mailto:a@b", nil), ("http://", nil),
        ]
    )
    func hosts(location: String, expected: String?) {
        for name in ["Location", "content-location"] {
            #expect(header("\(name): \(location)", .hosts) == "\(name): \(expected ?? location)")
            #expect(header("\(name): \(location)", .nothing) == "\(name): \(location)")
        }
    }

    @Test("the prefix is restored if the client and the backend use one hostname")
    func sharedHostname() {
        let line: String = "Location: http://shop.example:9000/login"
        #expect(header(line, .hosts, host: "shop.example:9000") == "Location: /shop/login")
        #expect(header(line, .hosts, host: nil) == "Location: /login")
    }

    @Test("paths are not mapped back without a prefix rewrite")
    func paths() {
        #expect(header("Location: http://app.internal:81/x", .hosts, backend: nil) == "Location: /x")
        let whole = UpstreamRequestChanges(headers: nil, host: "a", path: PathRewrite(whole: "/index"))
        #expect(header("Location: http://a/x", by: ResponseURLRewrite(.all), whole) == "Location: /x")
    }

    @Test(
        "the internal host is removed where the path cannot be mapped back",
        arguments: [ResponseURLRewrite.Scope.hosts, .all],
        [
            ("http://app/x?y", "/x?y"), ("http://app", "/"), ("//app/x", "/x"), ("http://app:9000/x", "/x"),
            ("http://app//other/", "/.//other/"), ("https://app/x", "https://shop.example/x"),
            ("http://app:9001/x", nil), ("http://other:9000/x", nil), ("http://shop.example:8080/x", nil), ("/x", nil),
        ]
    )
    func unmappedPaths(scope: ResponseURLRewrite.Scope, url: (sent: String, expected: String?)) {
        let rewrite = ResponseURLRewrite(scope, clientPathPrefix: "/shop")
        for path in [nil, PathRewrite(whole: "/index"), PathRewrite(replacementPrefix: "/v1", replacing: "/shop")] {
            let changes = UpstreamRequestChanges(headers: nil, host: "app", path: path)
            for start in ["Location: ", "Content-Location: ", "Refresh: 0; url="] {
                #expect(header(start + url.sent, by: rewrite, changes) == start + (url.expected ?? url.sent))
            }
        }
    }

    @Test("a path that looks like a host does not become one", arguments: ["//evil.example/", "/\\evil.example"])
    func slashes(path: String) {
        #expect(header("Location: http://app.internal:81\(path)", .hosts, backend: nil) == "Location: /.\(path)")
    }

    @Test("redirects work with backends that require HTTPS and with those unaware of TLS")
    func schemes() {
        let secure = "Location: https://app.internal:81/x"
        #expect(header(secure, .hosts) == "Location: https://shop.example/shop/x")
        #expect(header(secure, .hosts, isSecure: true) == "Location: /shop/x")
        #expect(header(secure, .hosts, isBackendSecure: true) == "Location: /shop/x")
        #expect(header("Location: http://app.internal:81/x", .hosts, isSecure: true) == "Location: /shop/x")
        let port = header("Location: https://app.internal/x", .hosts, host: "app.internal:443")
        #expect(port == "Location: https://shop.example/shop/x")
    }

    @Test(
        "relative paths are rewritten when enabled",
        arguments: [
            ("/login", "/", "/shop/login"), ("/", "/", "/shop/"), ("/shop", "/", "/shop"),
            ("/shopping", "/", "/shop/shopping"),
            ("/app/x", "/app", "/shop/x"), ("/app", "/app", "/shop"), ("/app?x", "/app", "/shop?x"),
            ("/apple", "/app", "/apple"), ("/shop/x", "/app", "/shop/x"), ("/else", "/app", "/else"),
            ("http://shop.example:8080/login", "/", "http://shop.example:8080/shop/login"),
            ("http://other.example/login", "/", "http://other.example/login"),
        ]
    )
    func plainPaths(location: String, backend: String, expected: String) {
        #expect(header("Location: \(location)", backend: backend, host: nil) == "Location: \(expected)")
        #expect(header("Location: \(location)", .hosts, backend: backend, host: nil) == "Location: \(location)")
    }

    @Test(
        arguments: [
            ("5; url=/x", "5; url=/shop/x"), ("0;URL='/x'", "0;URL='/shop/x'"),
            ("0; url = \"/x\"; a", "0; url = \"/shop/x\"; a"),
            ("5", "5"), ("5; /x", "5; /x"), ("5; url=", "5; url="), ("; =", "; ="),
        ]
    )
    func refresh(value: String, expected: String) {
        #expect(header("Refresh: \(value)") == "Refresh: \(expected)")
    }

    @Test(
        "cookie paths and domains are mapped to the client's",
        arguments: [
            ("a=b; Path=/; Secure", "a=b; Path=/shop; Secure"), ("a=b;path=/x;Secure", "a=b; Path=/shop/x;Secure"),
            ("a=b; Domain=app.internal; Secure", "a=b; Secure"), ("a=b; domain=.App.Internal", "a=b"),
            ("a=b; Domain=shop.example", "a=b; Domain=shop.example"), ("a=b; Path=/shop", "a=b; Path=/shop"),
            ("a=path=/; b", "a=path=/; b"), ("path=/", "path=/"), ("a=b; Path=", "a=b; Path="),
        ]
    )
    func cookies(value: String, expected: String) {
        #expect(header("Set-Cookie: \(value)") == "Set-Cookie: \(expected)")
        let path = value.contains("app.") || value.contains("App.") ? expected : value
        #expect(header("Set-Cookie: \(value)", .hosts) == "Set-Cookie: \(path)")
    }

    @Test(
        "a redirect to the client's own host has the client's scheme and port",
        arguments: [
            // TLS clients.
            ("http://shop.example:8443/x", 8443, true, "/x"), ("http://shop.example/x?y#z", 443, true, "/x?y#z"),
            ("http://SHOP.example:8000/x", 443, true, "/x"), ("http://shop.example:443", 443, true, "/"),
            ("https://shop.example:80/x", 443, true, "/x"), ("https://shop.example:8000/x", 443, true, "/x"),
            ("http://shop.example//evil", 443, true, "/.//evil"), ("https://shop.example/x", 443, true, nil),
            ("http://shop.example:9000/x", 443, true, nil), ("http://other.example/x", 443, true, nil),
            ("https://shop.example:9000/x", 443, true, nil),
            // Plaintext clients.
            ("http://shop.example:8000/x", 80, false, "/x"), ("http://shop.example/x", 80, false, nil),
            ("http://shop.example/x", 8080, false, nil), ("https://shop.example/x", 80, false, nil),
            ("https://shop.example:80/x", 80, false, "https://shop.example/x"),
            ("https://shop.example:8000/x", 80, false, "https://shop.example/x"),
            ("https://shop.example:8443/x", 80, false, nil), ("/x", 80, false, nil),
        ]
    )
    func ownHost(location: String, port: Int, isSecure: Bool, expected: String?) {
        var passage = ResponseURLRewrite.RequestContext()
        passage.requestedHost = Array("shop.example".utf8)
        passage.listenerPort = port
        passage.backendPort = 8000
        passage.clientUsesTLS = isSecure
        let head = Array("HTTP/1.1 302 Found\r\nLocation: \(location)\r\n\r\n".utf8)
        for (scope, wanted) in [(ResponseURLRewrite.Scope.hosts, expected), (.nothing, nil)] {
            let changed = head.withUnsafeBytes { ResponseURLRewrite(scope).rewriteHead($0, for: passage) }
            let text = changed.map { String(decoding: $0, as: UTF8.self) }
            #expect(text == wanted.map { "HTTP/1.1 302 Found\r\nLocation: \($0)\r\n\r\n" })
        }
    }

    @Test("configured replacements take precedence")
    func replacements() {
        let rewrite = ResponseURLRewrite(
            .nothing,
            locationReplacements: [("http://old/two/", "/one/"), ("http://old/", "https://new/")],
            cookiePathReplacements: [("/two/", "/")],
            cookieDomainReplacements: [(".old.example", "new.example"), ("gone", "")]
        )
        for (line, expected) in [
            ("Location: http://old/two/x", "Location: /one/x"), ("Location: http://old/x", "Location: https://new/x"),
            ("Location: http://older/x", "Location: http://older/x"),
            ("Set-Cookie: a=b; Domain=OLD.example; Path=/two/x", "Set-Cookie: a=b; Domain=new.example; Path=/x"),
            ("Set-Cookie: a=b; Domain=gone", "Set-Cookie: a=b"),
        ] {
            #expect(header(line, by: rewrite, nil) == expected)
        }
    }
}
