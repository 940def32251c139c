import TestTraits
import Testing

@testable import Harness

@Suite("Redirects and fixed responses over the wire", .sockets)
struct RedirectTests {
    private func location(_ redirect: String, _ request: String, match: String = "{}") async throws -> (Int, String?) {
        let backend = try Backend.responding()
        let routes = ["{match: \(match), redirect: \(redirect)}"]
        return try await serve(routes: routes, pools: ["main": backend]) { node in
            let response = try node.exchange(request)
            #expect(backend.requests.isEmpty)
            return (response.status, response["location"])
        }
    }

    private func get(_ target: String, host: String = "a.example") -> String {
        "GET \(target) HTTP/1.1\r\nHost: \(host)\r\n\r\n"
    }

    @Test(
        "an HTTPS redirect keeps the path and query, and drops the port",
        arguments: ["a.example", "a.example:8080", "A.example:80", "[::1]:8080"]
    )
    func toHTTPS(host: String) async throws {
        let (status, location) = try await location("{scheme: https}", get("/x//y?q=1&r=%0d%0a", host: host))
        let name = host.hasPrefix("[") ? "[::1]" : String(host.prefix { $0 != ":" })
        #expect(status == 301)
        #expect(location == "https://\(name)/x//y?q=1&r=%0d%0a")
    }

    @Test(
        "only the configured URL components are replaced",
        arguments: [
            ("{host: b.example}", "http://b.example/v1/x?q"), ("{port: 8443}", "http://a.example:8443/v1/x?q"),
            ("{scheme: https, port: 443}", "https://a.example/v1/x?q"),
            ("{scheme: https, host: b.example, port: 8443}", "https://b.example:8443/v1/x?q"),
            ("{path: /new}", "http://a.example:81/new?q"),
            ("{path: /new, strip_query: true}", "http://a.example:81/new"),
            ("{path_prefix: /v2}", "http://a.example:81/v2/x?q"), ("{path_prefix: /}", "http://a.example:81/x?q"),
        ]
    )
    func parts(redirect: String, expected: String) async throws {
        let request = get("/v1/x?q", host: "a.example:81")
        let (_, location) = try await location(redirect, request, match: "{path_prefix: /v1}")
        #expect(location == expected)
    }

    @Test("statuses", arguments: [301, 302, 303, 307, 308])
    func statuses(status: Int) async throws {
        let (seen, _) = try await location("{scheme: https, status: \(status)}", get("/"))
        #expect(seen == status)
    }

    @Test("without a status, the method survives", arguments: ["GET", "POST", "PUT", "DELETE", "PROPFIND"])
    func methods(method: String) async throws {
        let request = get("/").replacing("GET", with: method)
        #expect(try await location("{scheme: https}", request).0 == (method == "GET" ? 301 : 308))
        #expect(try await location("{scheme: https, status: 301}", request).0 == 301)
    }

    @Test("a path starting with // cannot redirect to another host, whatever Host the request has")
    func noOtherHost() async throws {
        let absolute = try await location("{path_prefix: /}", get("/old//evil.example"), match: "{path_prefix: /old}")
        #expect(absolute.1 == "http://a.example/evil.example")
        let old = "GET /old//evil.example HTTP/1.0\r\n\r\n"
        let relative = try await location("{path_prefix: /}", old, match: "{path_prefix: /old}")
        #expect(relative.1 == "/evil.example")
        let backslash = "GET /old/\\evil.example HTTP/1.0\r\n\r\n"
        let guarded = try await location("{path_prefix: /}", backslash, match: "{path_prefix: /old}")
        #expect(guarded.1 == "/evil.example")
        let configured = try await location("{path: //evil.example}", "GET / HTTP/1.0\r\n\r\n")
        #expect(configured.1 == "/.//evil.example")
    }

    @Test("a request without a host cannot be sent to another scheme")
    func withoutHost() async throws {
        #expect(try await location("{scheme: https}", "GET / HTTP/1.0\r\n\r\n").0 == 400)
        #expect(
            try await location("{scheme: https, host: b.example}", "GET / HTTP/1.0\r\n\r\n").1 == "https://b.example/"
        )
        #expect(try await location("{scheme: https}", "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n").1 == "https://a/")
    }

    @Test("a fixed response has its status, headers and body, omits the body for HEAD, and keeps the connection")
    func fixedResponse() async throws {
        let routes = [
            "{match: {path: /robots.txt}, respond: {body: \"User-agent: *\\n\", headers: {x-a: [\"1\", \"2\"]}}}",
            "{match: {path: /json}, respond: {status: 403, body: \"{}\", headers: {content-type: application/json}}}",
            "{match: {path: /none}, respond: {status: 204}}", "{match: {path: /odd}, respond: {status: 299}}",
            "{pool: main}",
        ]
        try await serve(routes: routes, pools: ["main": try .responding()]) { node in
            let client = try node.client()
            for _ in 0..<2 {
                let robots = try client.get("/robots.txt")
                #expect(robots.status == 200 && robots.text == "User-agent: *\n" && robots["date"] != nil)
                #expect(robots["content-type"] == "text/plain; charset=utf-8" && robots.values("x-a") == ["1", "2"])
                #expect(robots["proxy-status"] == nil)
                let head = try client.exchange("HEAD /robots.txt HTTP/1.1\r\nHost: a\r\n\r\n")
                #expect(head["content-length"] == "14")
                let json = try client.get("/json")
                #expect(json.status == 403 && json.text == "{}" && json.values("content-type") == ["application/json"])
                let none = try client.get("/none")
                #expect(none.status == 204 && none["content-length"] == nil)
                #expect(try client.get("/odd").startLine == "HTTP/1.1 299 ")
                #expect(try client.get("/").text == "ok")
            }
        }
    }

    @Test("a received request body is discarded, and a pending one closes the connection")
    func bodies() async throws {
        let routes = ["{match: {path: /moved}, redirect: {scheme: https}}", "{pool: main}"]
        try await serve(routes: routes, pools: ["main": try .responding()]) { node in
            let client = try node.client()
            try client.send(Request.with("POST", "/moved", body: "abc") + Request.get("/"))
            let moved = try client.response()
            #expect(moved.status == 308 && moved["connection"] == nil)
            #expect(try client.response().text == "ok")
            try client.send("POST /moved HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n")
            let last = try client.response()
            #expect(last.status == 308 && last["connection"] == "close")
            #expect(try client.hasEnded())
        }
    }

    @Test("route responses are counted by status, and HTTP/1.0 keep-alive works")
    func counts() async throws {
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", routes: [{redirect: {scheme: https, status: 308}}]}
            pools:
              main: {backends: ["127.0.0.1:1"]}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            let client = try node.client()
            for _ in 0..<3 {
                let response = try client.exchange("GET / HTTP/1.0\r\nHost: a\r\nConnection: keep-alive\r\n\r\n")
                #expect(response["connection"] == "keep-alive")
            }
            try await node.until("apus_listener_answers_total{listener=\"web\",code=\"308\"}", is: 3)
        }
    }
}
