import TestTraits
import Testing

@testable import Harness

@Suite("Rewrites and header changes over the wire", .sockets)
struct RewriteTests {
    /// Sends requests through one route and returns what the backend received.
    private func seen(_ route: String, _ requests: [String]) async throws -> [Message] {
        let backend = try Backend.responding()
        return try await serve(routes: [route, "{pool: main}"], pools: ["main": backend]) { node in
            let client = try node.client()
            for request in requests { #expect(try client.exchange(request).status == 200) }
            return backend.requests
        }
    }

    @Test(
        "a prefix is replaced, and the rest of the target is unchanged",
        arguments: [
            ("/v1", "/api", "/api/x?q=/v1", "/v1/x?q=/v1"), ("/v1", "/api", "/api", "/v1"), ("/", "/api", "/api", "/"),
            ("/", "/api", "/api/", "/"), ("/", "/api", "/api/x", "/x"), ("/", "/api", "/api?q", "/?q"),
            ("/v1/", "/api", "/api/", "/v1/"), ("/v1", "/", "/x", "/v1/x"), ("/v1", "/", "/", "/v1/"),
            ("/v1", "/api", "/api%2Fx", "/v1%2Fx"), ("/", "/api", "/api%2Fx", "/%2Fx"),
            ("/v1", "/api", "//%61pi//x%20y", "/v1//x%20y"), ("/v1", "/%61pi/", "/api/x", "/v1/x"),
            ("/v1", "/", "/\\x", "/v1/\\x"),
            ("/v1;a", "/api", "/api/x", "/v1;a/x"),
            ("/v1", "/api", "http://b/api/x?y", "/v1/x?y"),
            ("/v1", "/", "http://b", "/v1/"), ("/", "/api", "/api//b.example/", "/b.example/"),
        ]
    )
    func prefixes(prefix: String, matched: String, target: String, expected: String) async throws {
        let route = "{match: {path_prefix: \(matched)}, rewrite: {path_prefix: \(prefix)}, pool: main}"
        let requests = try await seen(route, ["GET \(target) HTTP/1.1\r\nHost: a\r\nX: y\r\n\r\n"])
        #expect(requests.first?.target == expected)
        #expect(requests.first?.values("x") == ["y"])
    }

    @Test("a full path rewrite keeps the query and ignores OPTIONS *")
    func wholePath() async throws {
        let route = "{match: {}, rewrite: {path: /index.html}, pool: main}"
        let backend = try Backend.responding()
        try await serve(routes: [route], pools: ["main": backend]) { node in
            _ = try node.exchange(Request.get("/a/b?q=1"))
            _ = try node.exchange("OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n")
            #expect(backend.record.now.targets == ["/index.html?q=1", "*"])
        }
    }

    @Test("the host is replaced once for any target form, and the original is in X-Forwarded-Host")
    func host() async throws {
        let route = "{match: {path_prefix: /}, rewrite: {host: \"app.internal:8080\"}, pool: main}"
        let heads = [
            "GET /x HTTP/1.1\r\nHost: a.example\r\n\r\n", "GET http://a.example/x HTTP/1.1\r\nHost: b\r\n\r\n",
            "GET /x HTTP/1.0\r\nHost: a.example\r\nConnection: keep-alive\r\n\r\n",
        ]
        for request in try await seen(route, heads) {
            #expect(request.values("host") == ["app.internal:8080"])
            #expect(request.values("x-forwarded-host") == ["a.example"])
            #expect(request.startLine == "GET /x HTTP/1.1")
        }
        let none = try await seen(route, ["GET /x HTTP/1.0\r\n\r\n"])
        #expect(none.first?.values("host") == ["app.internal:8080"])
    }

    @Test("request headers are removed, set and added, and a client cannot strip those that are set")
    func requestHeaders() async throws {
        let route = """
            {match: {path_prefix: /}, request_headers: {set: {X-Env: prod, x-forwarded-proto: https}, add: {X-Tag: \
            [a, b]}, remove: [x-secret, Cookie, via]}, pool: main}
            """
        let request = Request.get(
            "/",
            "x-env: evil\r\nX-ENV: worse\r\nX-Secret: 1\r\nX-Secrets: 2\r\nCookie: a=b\r\nX-Tag: c\r\nVia: 1.0 x\r\n"
                + "Connection: keep-alive, x-env, x-tag"
        )
        let seen = try #require(try await seen(route, [request]).first)
        #expect(seen.values("x-env") == ["prod"])
        #expect(seen.values("x-tag") == ["a", "b"])
        #expect(seen.values("x-forwarded-proto") == ["https"])
        #expect(seen["x-secret"] == nil && seen["cookie"] == nil && seen["via"] == nil)
        #expect(seen.values("x-secrets") == ["2"])
        #expect(seen.values("x-forwarded-for") == ["127.0.0.1"] && seen.values("x-forwarded-host") == ["a.example"])
    }

    @Test("a body keeps its framing through every change", arguments: [true, false])
    func framing(isChunked: Bool) async throws {
        let route = """
            {match: {path_prefix: /a}, rewrite: {path_prefix: /b, host: c.example}, request_headers: {set: {x: y}}, \
            pool: main}
            """
        let framed =
            isChunked ? "Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n" : "Content-Length: 3\r\n\r\nabc"
        let requests = try await seen(route, Array(repeating: "POST /a HTTP/1.1\r\nHost: a\r\n\(framed)", count: 3))
        #expect(requests.map(\.text) == ["abc", "abc", "abc"])
        #expect(requests.allSatisfy { $0.target == "/b" && $0.isChunked == isChunked })
    }

    @Test("response headers change on backend and local responses, but not on interim ones")
    func responseHeaders() async throws {
        let backend = try Backend { connection in
            while try connection.request() != nil {
                let headers = "Server: b\r\nX-Powered-By: c\r\nSet-Cookie: a=1\r\nSet-Cookie: b=2\r\nX-Set: old"
                try connection.send(
                    "HTTP/1.1 103 Early Hints\r\nX-Powered-By: c\r\n\r\n" + RawResponse.ok("ok", headers)
                )
            }
        }
        let gone = try Backend.refusing()
        let changes = """
            response_headers: {set: {x-set: new, strict-transport-security: max-age=1}, add: {set-cookie: c=3}, \
            remove: [server, x-powered-by]}
            """
        let routes = [
            "{match: {path: /gone}, \(changes), pool: gone}",
            "{match: {path: /fixed}, \(changes), respond: {body: hello, headers: {x-set: other}}}",
            "{match: {path: /moved}, \(changes), redirect: {scheme: https}}", "{\(changes), pool: main}",
        ]
        try await serve(routes: routes, pools: ["main": backend, "gone": gone]) { node in
            let client = try node.client()
            try client.send(Request.get("/"))
            #expect(try client.response()["x-powered-by"] == "c")
            let response = try client.response()
            #expect(response.text == "ok" && response["server"] == nil && response["x-powered-by"] == nil)
            #expect(response.values("set-cookie") == ["a=1", "b=2", "c=3"] && response.values("x-set") == ["new"])
            for (path, status) in [("/gone", 502), ("/fixed", 200), ("/moved", 301)] {
                let own = try client.get(path)
                #expect(own.status == status && own.values("x-set") == ["new"], "\(path)")
                #expect(own["strict-transport-security"] == "max-age=1" && own.values("date").count == 1, "\(path)")
                let head = try client.exchange("HEAD \(path) HTTP/1.1\r\nHost: a\r\n\r\n")
                #expect(head["content-length"] == "\(own.body.count)" && head.values("x-set") == ["new"], "\(path)")
            }
        }
    }

    @Test("a route's changes do not leak into the connection's next request")
    func noLeftovers() async throws {
        let routes = [
            "{match: {path: /a}, request_headers: {set: {x: a}}, response_headers: {set: {y: b}}, pool: main}",
            "{pool: main}",
        ]
        let backend = try Backend.responding()
        try await serve(routes: routes, pools: ["main": backend]) { node in
            let client = try node.client()
            for _ in 0..<3 {
                try client.send(Request.get("/a") + Request.get("/b"))
                #expect(try client.response()["y"] == "b")
                #expect(try client.response()["y"] == nil)
            }
            #expect(backend.requests.map { $0["x"] } == ["a", nil, "a", nil, "a", nil])
        }
    }
}
