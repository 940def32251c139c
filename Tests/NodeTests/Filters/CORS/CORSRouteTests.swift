import TestTraits
import Testing

@testable import Harness

@Suite("CORS", .sockets)
struct CORSRouteTests {
    private static let headers =
        "Access-Control-Allow-Origin: *\r\nAccess-Control-Allow-Credentials: true\r\nVary: Accept"

    @Test("CORS is handled locally and replaces the backend's CORS headers")
    func origins() async throws {
        let backend = try Backend.responding(RawResponse.ok("ok", Self.headers))
        let listener =
            "cors: {origins: \"https://*.example.com\", credentials: true, max_age: 10m, expose_headers: x-total}"
        let routes = [
            "{match: {path: /private}, basic_auth: {users: {a: \"{PLAIN}b\"}}, pool: main}",
            "{match: {path: /own}, cors: off, pool: main}", "{pool: main}",
        ]
        try await serve(routes: routes, pools: ["main": backend], listener: listener) {
            (node: RunningNode) async throws in
            let client = try node.client()
            let origin = "Origin: https://app.example.com"
            let response = try client.get("/", origin)
            #expect(response.values("access-control-allow-origin") == ["https://app.example.com"])
            #expect(response.values("access-control-allow-credentials") == ["true"])
            #expect(response.values("access-control-expose-headers") == ["x-total"])
            #expect(response.values("vary") == ["Accept", "Origin"])
            let other = try client.get("/", "Origin: https://example.com.evil.org")
            #expect(other.status == 200 && other["access-control-allow-origin"] == nil && other["vary"] != nil)
            let preflightRequest =
                "OPTIONS /private HTTP/1.1\r\nHost: a\r\n\(origin)\r\nAccess-Control-Request-Method: PUT\r\n\r\n"
            let preflight = try client.exchange(preflightRequest)
            #expect(preflight.status == 204 && preflight["access-control-allow-methods"] == "PUT")
            #expect(preflight["access-control-max-age"] == "600")
            #expect(preflight.values("access-control-allow-origin") == ["https://app.example.com"])
            // A script must be able to read the rejection.
            let refused = try client.get("/private", origin)
            #expect(refused.status == 401 && refused["access-control-allow-origin"] == "https://app.example.com")
            #expect(try client.get("/own", origin).values("access-control-allow-origin") == ["*"])
            #expect(try client.exchange("OPTIONS / HTTP/1.1\r\nHost: a\r\n\r\n").text == "ok")
        }
        #expect(backend.requests.map(\.method) == ["GET", "GET", "GET", "OPTIONS"])
    }

    @Test("error responses carry CORS headers")
    func errors() async throws {
        let backend = try Backend.responding(RawResponse.ok("ok", Self.headers))
        let gone = try Backend.refusing()
        defer { gone.stop() }
        let listener = """
            cors: {origins: ["https://app.example"], credentials: true}
                limits: {body_size: 1KiB}
            """
        let routes = [
            "{match: {path: /limited}, rate_limit: {requests: 1, per: 1h}, pool: main}",
            "{match: {path: /gone}, pool: gone}",
            "{match: {path: /form, body: {form_field: a, equals: b}}, pool: main}",
            "{match: {path: /moved}, redirect: {path: /}}",
            "{match: {path: /}, pool: main}",
        ]
        let requests: [(line: String, more: String, status: Int)] = [
            ("GET /", "", 200), ("GET /none", "", 404),
            ("POST /", "Content-Length: 5000\r\n", 413),
            ("GET /", "Cookie: a=\(String(repeating: "b", count: 200_000))\r\n", 431),
            ("GET /limited", "", 200), ("GET /limited", "", 429), ("GET /gone", "", 502), ("GET /moved", "", 301),
            (
                "POST /form",
                "Content-Type: application/x-www-form-urlencoded\r\nTransfer-Encoding: chunked\r\n", 400
            ),
            ("OPTIONS /none", "Access-Control-Request-Method: PUT\r\n", 204),
        ]
        try await serve(routes: routes, pools: ["main": backend, "gone": gone], listener: listener) {
            (node: RunningNode) async throws in
            for request in requests {
                let head = "\(request.line) HTTP/1.1\r\nHost: a\r\nOrigin: https://app.example\r\n\(request.more)\r\n"
                let response = try node.exchange(head + (request.line == "POST /form" ? "x\r\n" : ""))
                #expect(response.status == request.status, "\(request.line)")
                #expect(response.values("access-control-allow-origin") == ["https://app.example"], "\(request.line)")
                #expect(response.values("access-control-allow-credentials") == ["true"], "\(request.line)")
            }
        }
    }

    @Test("a preflight is denied by the requested method's route, even if other methods match no route")
    func forbidden() async throws {
        let backend = try Backend.responding()
        let routes = ["{match: {methods: DELETE}, cors: off, pool: main}"]
        let preflightHeaders = "Origin: https://a.example\r\nAccess-Control-Request-Method: DELETE\r\n"
        try await serve(routes: routes, pools: ["main": backend], listener: "cors: {origins: \"*\"}") {
            (node: RunningNode) async throws in
            #expect(try node.exchange("OPTIONS / HTTP/1.1\r\nHost: a\r\n\(preflightHeaders)\r\n").status == 404)
        }
    }

    @Test("the request and its response carry the same request ID")
    func requestID() async throws {
        let backend = try Backend.responding()
        try await serve(
            routes: ["{match: {path: /off}, request_id: false, pool: main}", "{pool: main}"],
            pools: ["main": backend],
            listener: "request_id: true"
        ) { (node: RunningNode) async throws in
            let response = try node.exchange(Request.get("/", "X-Request-ID: mine"))
            let id = response["x-request-id"] ?? ""
            #expect(id.count == 32 && backend.requests[0].values("x-request-id") == [id])
            #expect(try node.get("/off")["x-request-id"] == nil)
        }
    }
}
