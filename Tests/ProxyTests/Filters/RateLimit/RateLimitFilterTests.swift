import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct RateLimitFilterTests {
    private func statuses(_ web: String, _ paths: String) throws -> [Int?] {
        let harness = try ProxyHarness(web: web)
        defer { harness.end() }
        return try paths.split(separator: " ").map { try harness.roundTrip("/\($0)").status }
    }

    @Test func a_rejected_request_spends_no_token_of_the_list() throws {
        let web = "pool: main, rate_limit: [{requests: 3}, {requests: 1, key: path}]"
        #expect(try statuses(web, "a a a a b c d") == [200, 429, 429, 429, 200, 200, 429])
    }

    @Test func equal_limits_of_a_list_count_separately() throws {
        #expect(try statuses("pool: main, rate_limit: [{requests: 2}, {requests: 2}]", "a a a") == [200, 200, 429])
    }

    @Test func a_name_counts_once_and_each_burst_applies() throws {
        let limit = "rate_limit: {name: x, requests: 1, burst:"
        let web = "\(limit) 4}, routes: [{match: {path: /a}, pool: main, \(limit) 2}}, {pool: main}]"
        #expect(try statuses(web, "b a a a b b b") == [200, 200, 429, 429, 200, 200, 429])
    }

    @Test func routes_share_a_name() throws {
        let limit = "pool: main, rate_limit: {name: x, requests: 2"
        #expect(
            try statuses("routes: [{match: {path: /a}, \(limit)}}, {\(limit), burst: 3}}]", "b b a b b") == [
                200, 200, 429, 200, 429,
            ]
        )
    }

    @Test func a_rejected_connection_spends_no_token_of_the_list() throws {
        let harness = try ProxyHarness(
            web: "protocol: tcp, pool: main, rate_limit: [{connections: 2, per: 1h}, {connections: 10, burst: 1}]"
        )
        defer { harness.end() }
        for expected in [1, 2, 2] {
            for _ in 0..<3 { try harness.sendGET() }
            #expect(harness.connector.pendingConnects.count == expected)
            harness.advanceTime(.milliseconds(100))
        }
    }

    @Test(arguments: [
        "pool: main, LIMIT", "routes: {pool: main, LIMIT}", "LIMIT, routes: {pool: main, LIMIT}",
    ])
    func a_burst_is_spread_until_max_delay(web: String) throws {
        let harness = try ProxyHarness(
            web: web.replacing("LIMIT", with: "rate_limit: {requests: 10, max_delay: 200ms}")
        )
        defer { harness.end() }
        let rejected = try (0..<4).map { _ in try harness.sendGET().text.hasPrefix("HTTP/1.1 429") }
        #expect(rejected == [false, false, false, true])
        for expected in [1, 1, 2, 2, 3] {
            #expect(harness.inFlight.reduce(0, +) == expected)
            harness.advanceTime(.milliseconds(50))
        }
    }

    @Test(arguments: [
        // One request has the client's slot, and one waits for it.
        ("max_requests: 2, pool: main", 503), ("routes: {pool: main, client_limit: {connections: 1}}", 429),
    ])
    func waiting_requests_count_as_active(web: String, status: Int) throws {
        let harness = try ProxyHarness(web: "rate_limit: {requests: 10, max_delay: 1s}, \(web)")
        let statuses = try (0..<4).map { _ in try harness.roundTrip().status }
        #expect(statuses == [200, nil, nil, status])
        harness.end()
        #expect(harness.heldResources == [])
    }

    @Test(arguments: [
        "max_requests: 2, pool: main", "client_limit: {connections: 1}, pool: main",
        "routes: {pool: main, client_limit: {connections: 1}}",
        "routes: {pool: main, rate_limit: {requests: 5, burst: 3}}",
    ])
    func rejected_requests_delay_no_other(web: String) throws {
        let harness = try ProxyHarness(web: "rate_limit: {requests: 10, burst: 50, max_delay: 10s}, \(web)")
        defer { harness.end() }
        #expect(try (0..<30).count { _ in try harness.roundTrip().status == nil } == 2)
        harness.advanceTime(.milliseconds(300))
        while let backend = try harness.accept() { backend.send("HTTP/1.1 204 No Content\r\n\r\n") }
        harness.settle()
        #expect(try harness.roundTrip().status == 200)
    }

    @Test func a_request_that_fails_after_its_turn_keeps_its_token() throws {
        let harness = try ProxyHarness(web: "rate_limit: {requests: 10, max_delay: 1s}, pool: main")
        defer { harness.end() }
        try harness.sendGET().close(isOrderly: false)
        harness.settle()
        try harness.sendGET()
        #expect(harness.inFlight.reduce(0, +) == 0)
    }

    @Test func a_delay_counts_toward_no_timeout() throws {
        let route =
            "pool: main, timeouts: {request: 200ms, body: 200ms}, rate_limit: {requests: 1, burst: 2, max_delay: 1s}"
        let harness = try ProxyHarness(web: "timeouts: {head: 200ms, idle: 200ms}, routes: {\(route)}")
        defer { harness.end() }
        try harness.roundTrip()
        let client = try harness.client()
        client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nbo")
        harness.advanceTime(.milliseconds(100))
        client.send("dy")
        harness.advanceTime(.seconds(1))
        #expect(try harness.accept()?.text.hasSuffix("\r\n\r\nbody") == true && client.text.isEmpty)
    }

    @Test func a_rejection_can_have_an_inline_page() throws {
        let page = #"{body: '{"${reason}": "${header:x}"}', type: application/problem+json}"#
        let harness = try ProxyHarness(web: "pool: main, rate_limit: {requests: 1}, error_pages: {429: \(page)}")
        defer { harness.end() }
        try harness.roundTrip()
        let response = try harness.roundTrip("/", [#"X: a"b"#]).response
        #expect(response.contains("Content-Type: application/problem+json\r\n"))
        #expect(response.hasSuffix(#"{"rate_limited": "a\"b"}"#), "\(response)")
    }
}
