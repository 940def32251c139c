import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

/// These limits refill hourly, so no test depends on timing.
@Suite("Rate limits", .sockets)
struct RateLimitTests {
    private static let admin = "admin: {address: \"127.0.0.1:0\"}"

    @Test("a client over the limit gets 429, and others are unaffected")
    func client() async throws {
        let backend = try Backend.responding()
        let limit = "rate_limit: {requests: 2, per: 1h, key: client_ip}"
        try await serve(backend, listener: limit, rest: Self.admin) { (node: RunningNode) async throws in
            let greedy = try Client(node.endpoint, from: .ip("127.0.0.9", port: 0))
            for _ in 0..<2 { #expect(try greedy.get().status == 200) }
            // Rejecting a request with a small body keeps the connection open.
            for request in [Request.get(), Request.with("POST", body: "order")] {
                let response = try greedy.exchange(request)
                LocalResponseStatusTests.expect(response, 429, "http_request_denied")
                let seconds = try #require(Int(response["retry-after"] ?? ""))
                #expect((1...1_800).contains(seconds))
            }
            // A new connection counts as the same client.
            #expect(try Client(node.endpoint, from: .ip("127.0.0.9", port: 0)).get().status == 429)
            #expect(try Client(node.endpoint, from: .ip("127.0.0.8", port: 0)).get().status == 200)
            #expect(backend.requests.count == 3)
            #expect(try await node.metric("apus_listener_errors_total{listener=\"web\",reason=\"rate_limited\"}") == 3)
        }
    }

    @Test("clients behind a trusted proxy have separate limits")
    func trueClient() async throws {
        let limit = "rate_limit: {requests: 1, per: 1h, key: client_ip}\ntrusted_proxies: 127.0.0.1"
        try await serve(.responding(), listener: limit) { node in
            let proxy = try node.client()
            let clients = ["203.0.113.1", "203.0.113.2", "203.0.113.1", "203.0.113.3"]
            let statuses = try clients.map { try proxy.get("/", "X-Forwarded-For: \($0)").status }
            #expect(statuses == [200, 200, 429, 200])
        }
    }

    @Test("a route's limit applies by its key, in addition to the listener's")
    func route() async throws {
        let backend = try Backend.responding()
        let routes = [
            "{match: {path: /api}, rate_limit: {requests: 1, per: 1h, key: {header: x-user}}, pool: main}",
            "{match: {body: {json_pointer: /a, present: true}}, rate_limit: {requests: 1, per: 1h}, pool: main}",
            "{pool: main}",
        ]
        let listener = "rate_limit: {requests: 9, per: 1h}"
        try await serve(routes: routes, pools: ["main": backend], listener: listener) {
            (node: RunningNode) async throws in
            let client = try node.client()
            let users = try ["a", "b", "a"].map { try client.get("/api", "X-User: \($0)").status }
            #expect(users == [200, 200, 429])
            let bodies = try (0..<2).map { _ in try client.exchange(Request.with("POST", body: #"{"a": 1}"#)).status }
            #expect(bodies == [200, 429])
            // All these requests also counted against the listener's limit.
            let others = try (0..<5).map { _ in try client.get("/other").status }
            #expect(others == [200, 200, 200, 200, 429])
        }
    }

    @Test(
        "a 429 has its route's response headers, and OPTIONS requests use a separate bucket",
        arguments: [false, true],
        ["*", "${header:origin}"]
    )
    func crossOrigin(isRoutes: Bool, value: String) async throws {
        let limit = "rate_limit: {requests: 2, per: 1h, key: client_ip}"
        let route =
            "{response_headers: {set: {access-control-allow-origin: \"\(value)\"}}, "
            + "\(isRoutes ? limit + ", " : "")pool: main}"
        let other = "{match: {path: /other}, pool: main}"
        try await serve(routes: [other, route], pools: ["main": .responding()], listener: isRoutes ? "" : limit) {
            (node: RunningNode) async throws in
            let client = try node.client()
            func sendRequest(_ method: String, _ path: String = "/") throws -> String {
                let response = try client.exchange("\(method) \(path) HTTP/1.1\r\nHost: a\r\nOrigin: b\r\n\r\n")
                return "\(response.status) \(response["access-control-allow-origin"] ?? "-")"
            }
            let expected = ["200", "200", "429"].map { "\($0) \(value == "*" ? "*" : "b")" }
            #expect(try (0..<3).map { _ in try sendRequest("OPTIONS") } == expected)
            #expect(try (0..<3).map { _ in try sendRequest("GET") } == expected)
            #expect(try sendRequest("GET", "/other") == (isRoutes ? "200 -" : "429 -"))
        }
    }

    @Test("all spellings of a path share one limit")
    func spelling() async throws {
        let backend = try Backend.responding()
        let route = "{match: {path: /search}, rate_limit: {requests: 2, per: 1h, key: path}, pool: main}"
        let routes = [route, "{pool: main}"]
        try await serve(routes: routes, pools: ["main": backend]) { (node: RunningNode) async throws in
            let client = try node.client()
            let paths = ["/search", "/%73earch", "//search", "/search;a=1", "/search"]
            #expect(try paths.map { try client.get($0).status } == [200, 200, 429, 429, 429])
        }
    }

    @Test("a reload does not reset the buckets")
    func reload() async throws {
        let backend = try Backend.responding()
        defer { backend.stop() }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, rate_limit: {requests: 4, per: 1h}}
            pools: {main: {backends: ["\(backend.address)"]}}
            """
        try await serve(yaml: yaml) { (node: RunningNode) async throws in
            for _ in 0..<3 { #expect(try node.get().status == 200) }
            try await node.reload(yaml)
            let statuses = [try node.get().status, try node.get().status]
            #expect(statuses == [200, 429])
        }
    }

    @Test("a limit is shared across the cluster")
    func cluster() async throws {
        let backend = try Backend.responding()
        let limits = "rate_limit: {requests: 5, per: 1h, key: {header: x-user}}"
        let pools = "pools: {main: {backends: [\"\(backend.address)\"]}}"
        try await withCluster(pools: pools, listener: limits, stopping: [backend]) { cluster in
            let (one, two) = (try await cluster.start("one"), try await cluster.start("two"))
            for node in [one, two] { try await node.untilAlive("one", "two") }
            // Enough users that the first have been gossiped before the last are done.
            let users = (0..<100).map { "X-User: \($0)" }
            let client = try one.client()
            for user in users {
                let statuses = try (0..<6).map { _ in try client.get("/", user).status }
                #expect(statuses == [200, 200, 200, 200, 200, 429])
            }
            let other = try two.client()
            let known = try users.first { try other.get("/", $0).status == 429 }
            #expect(known != nil, "the second node lets everybody through again")
            #expect(try other.get("/", "X-User: new").status == 200)
        }
    }
}
