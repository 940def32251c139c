import TestTraits
import Testing

@testable import Harness

@Suite("Drains and undrains during a deploy", .sockets)
struct UndrainTests {
    private static let check = "health_check: {path: /health, interval: 1h, timeout: 60s}"
    private static let waiting = #"apus_pool_waiting{pool="main"}"#

    /// A backend that responds to health checks with `status`, and holds them while that is nil.
    private func backend(_ status: Monitor<String?>) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/health" { try status.wait { $0 != nil } }
                try connection.send(RawResponse.status(request.target == "/health" ? status.now ?? "" : "200 OK"))
            }
        }
    }

    private func pools(_ backends: [Backend], _ keys: String) -> String {
        let list = zip(["a", "b"], backends).map { "{name: \($0), address: '\($1.address)'}" }
        return "pools: {main: {\(keys), backends: [\(list.joined(separator: ", "))]}}"
    }

    private func yaml(_ backends: [Backend], _ keys: String, route: String = "") -> String {
        """
        listeners: {web: {address: "127.0.0.1:0", routes: [{pool: main, \(route)}]}}
        admin: {address: "127.0.0.1:0"}
        \(pools(backends, keys))
        """
    }

    private func drain(_ isDraining: Bool, at node: RunningNode) async throws {
        #expect(try await node.put("/v1/pools/main/backends/a", #"{"drain": \#(isDraining)}"#).status == 200)
    }

    @Test("a request waits for the check of an undrained backend", arguments: [200, 503], [false, true])
    func recheck(result: Int, isStrict: Bool) async throws {
        let status = Monitor<String?>("200 OK")
        let backend = try backend(status)
        let keys = "\(Self.check), strict_health: \(isStrict), retries: {wait: 0s}, queue: {timeout: 60s}"
        try await serve(yaml: yaml([backend], keys), stopping: [backend]) { node async throws in
            try await node.untilReady()
            try await drain(true, at: node)
            status.update { $0 = nil }
            try await drain(false, at: node)
            try await node.reload(yaml([backend], "\(keys), keepalive: 7"))
            let client = try node.client()
            try client.send(Request.get("/"))
            try await node.until(Self.waiting, is: 1)
            #expect(try await node.metric("apus_ready") == 1)
            status.update { $0 = "\(result) Status" }
            #expect(try client.response().status == result)
            #expect(backend.requests.count { $0.target == "/" } == (result == 200 ? 1 : 0))
        }
    }

    @Test(
        "a drain pauses a pool that sets retries.wait",
        arguments: ["", "retries: {attempts: 2}", "retries: {attempts: 1, wait: 60s}"]
    )
    func pause(route: String) async throws {
        let backend = try Backend.responding()
        try await serve(yaml: yaml([backend], "\(Self.check), retries: {wait: 60s}", route: route), stopping: [backend])
        { node async throws in
            try await node.untilReady()
            try await drain(true, at: node)
            let client = try node.client()
            try client.send(Request.with("POST", body: "order"))
            try await node.until(Self.waiting, is: 1)
            try await drain(false, at: node)
            #expect(try client.response().status == 200)
        }
    }

    @Test("sticky sessions stay during the check")
    func sticky() async throws {
        let status = Monitor<String?>("200 OK")
        let backend = try backend(status)
        try await serve(yaml: yaml([backend], "\(Self.check), sticky: {cookie: {}}"), stopping: [backend]) {
            node async throws in
            try await node.untilReady()
            let cookie = try #require(node.get().values("set-cookie").first).prefix { $0 != ";" }
            try await drain(true, at: node)
            status.update { $0 = nil }
            defer { status.update { $0 = "200 OK" } }
            try await drain(false, at: node)
            #expect(try node.client().get("/", "Cookie: \(cookie)").status == 200)
        }
    }

    @Test("a drain status overrides the expected response, and outlasts an undrain")
    func selfDrain() async throws {
        let backend = try backend(Monitor<String?>("404 Not Found"))
        let check =
            "path: /health, interval: 1h, timeout: 60s, expected_statuses: 200-499, expect: fine, drain_statuses: 404"
        try await serve(yaml: yaml([backend], "health_check: {\(check)}"), stopping: [backend]) { node async throws in
            try await node.untilReady()
            #expect(
                try await node.admin("/v1/pools/main/backends/a").text.contains(
                    #""reason":"health check: 404","state":"draining""#
                )
            )
            #expect(try node.get().status == 200, "it is the last resort")
            try await drain(true, at: node)
            #expect(try node.get().status == 503)
            let response = try await node.put("/v1/pools/main/backends/a", #"{"drain": false}"#)
            #expect(response.text.contains(#""drain_reason":"health check: 404""#))
        }
    }

    @Test("of two concurrent drains at different nodes, at most one takes the last but one backend")
    func minUp() async throws {
        let backends = [try Backend.responding(), try Backend.responding()]
        try await withCluster(pools: pools(backends, "keepalive: 1"), stopping: backends) { cluster async throws in
            let (one, two) = (try await cluster.start("one"), try await cluster.start("two"))
            for node in [one, two] { try await node.untilAlive("one", "two") }
            let body = #"{"drain": true, "min_up": 1}"#
            async let first = one.put("/v1/pools/main/backends/a", body).status
            async let second = two.put("/v1/pools/main/backends/b", body).status
            #expect(try await [first, second].count { $0 == 200 } <= 1)
            for node in [one, two] { #expect(try node.get().status == 200) }
        }
    }

    @Test("a drain says what remains, and a rejected one changes nothing")
    func remaining() async throws {
        let backends = [try Backend.responding(), try Backend.responding()]
        try await serve(yaml: yaml(backends, "drain_deadline: 1h"), stopping: backends) { node async throws in
            let body = #"{"drain": true, "min_up": 1}"#
            let response = try await node.put("/v1/pools/main/backends/a", body).text
            #expect(response.contains(#""backends":2,"backends_up":1"#))
            #expect(!response.contains("sessions_end"), "the deadline does not apply to HTTP")
            #expect(try await node.put("/v1/pools/main/backends/b", body).status == 409)
            #expect(try await node.admin("/v1/pools/main/backends/b").text.contains(#""others_up":0,"state":"up""#))
        }
    }
}
