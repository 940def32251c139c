import TestTraits
import Testing

@testable import Harness

/// With a limit of 1 no node holds a slot in advance, so each request here needs a grant from the limit coordinator.
@Suite("Exact limits in a cluster", .sockets)
struct ExactLimitTests {
    private static let waiting = #"apus_pool_waiting{pool="main"}"#

    private func limited(_ addresses: [String]) -> String {
        "backends: [" + addresses.map { "{address: '\($0)', max_connections: 1}" }.joined(separator: ", ") + "]"
    }

    private func withTwoNodes(
        _ pools: String,
        listener: String = "",
        stopping backends: [Backend] = [],
        _ body: (_ coordinator: RunningNode, _ member: RunningNode) async throws -> Void
    ) async throws {
        try await withCluster(pools: "pools: {\(pools)}", listener: listener, stopping: backends) { cluster in
            let nodes = [try await cluster.start("one"), try await cluster.start("two")]
            for node in nodes { try await node.untilAlive("one", "two") }
            for node in nodes {
                try await node.until(#"apus_pool_limit_mode{pool="main",mode="exact",reason=""}"#, is: 1)
            }
            try await body(nodes[0], nodes[1])
        }
    }

    private func backend(holdingUntil latch: ThreadLatch) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
    }

    @Test(arguments: [false, true])
    func a_freed_slot_goes_to_the_oldest_waiter_of_any_node(isPoolLimit: Bool) async throws {
        let latch = ThreadLatch()
        let backend = try backend(holdingUntil: latch)
        let keys = isPoolLimit ? "max_connections: 1, backends: ['\(backend.address)']" : limited([backend.address])
        try await withTwoNodes("main: {queue: {timeout: 60s}, \(keys)}", stopping: [backend]) { one, two in
            let clients = [try one.client(), try two.client(), try one.client()]
            try clients[0].send(Request.get("/held"))
            try backend.record.wait { $0.requests.count == 1 }
            try clients[1].send(Request.get("/older"))
            try await two.until(Self.waiting, is: 1)
            // Requests that arrive within a few round trips may be served in either order.
            try await Task.sleep(for: .milliseconds(500))
            try clients[2].send(Request.get("/younger"))
            try await one.until(Self.waiting, is: 1)
            latch.open()
            for client in clients { #expect(try client.response().status == 200) }
            #expect(backend.record.now.targets == ["/held", "/older", "/younger"])
        }
    }

    @Test(arguments: [false, true])
    func a_high_request_evicts_on_its_node_and_overtakes_on_all(isPoolLimit: Bool) async throws {
        let latch = ThreadLatch()
        let backend = try backend(holdingUntil: latch)
        let keys = isPoolLimit ? "max_connections: 1, backends: ['\(backend.address)']" : limited([backend.address])
        try await withTwoNodes(
            "main: {queue: {limit: 1, timeout: 60s}, \(keys)}",
            listener: "routes: [{match: {path: /high}, pool: main, queue_priority: high}, {pool: main}]",
            stopping: [backend]
        ) { one, two in
            let (held, older, evicted, high) = (try two.client(), try one.client(), try two.client(), try two.client())
            try held.send(Request.get("/held"))
            try backend.record.wait { $0.requests.count == 1 }
            for (client, node) in [(older, one), (evicted, two)] {
                try client.send(Request.get("/normal"))
                try await node.until(#"apus_queue_waiting{pool="main",priority="normal"}"#, is: 1)
            }
            try high.send(Request.get("/high"))
            #expect(try evicted.response().status == 503)
            try await two.until(#"apus_queue_failures_total{pool="main",priority="normal"}"#, is: 1)
            try await two.until(#"apus_queue_waiting{pool="main",priority="high"}"#, is: 1)
            try await two.until(Self.waiting, is: 1)
            latch.open()
            for client in [held, older, high] { #expect(try client.response().status == 200) }
            #expect(backend.record.now.targets == ["/held", "/high", "/normal"])
        }
    }

    @Test func without_a_queue_only_a_full_pool_rejects() async throws {
        let latch = ThreadLatch()
        let backend = try backend(holdingUntil: latch)
        try await withTwoNodes("main: {queue: {limit: 0}, \(limited([backend.address]))}", stopping: [backend]) {
            one,
            two in
            let held = try two.client()
            try held.send(Request.get("/held"))
            held.finish()
            try backend.record.wait { $0.requests.count == 1 }
            #expect(try one.get().status == 503)
            latch.open()
            #expect(try held.response().status == 200)
        }
    }

    @Test func waiting_for_a_grant_does_not_distort_round_robin() async throws {
        let backends = try (0..<6).map { _ in try Backend.responding() }
        try await withTwoNodes("main: {\(limited(backends.map(\.address)))}", stopping: backends) { _, two in
            let statuses = try (0..<24).map { _ in try two.get().status }
            #expect(statuses.allSatisfy { $0 == 200 })
            #expect(backends.map(\.requests.count) == [4, 4, 4, 4, 4, 4])
        }
    }

    @Test(arguments: ["on: [503]", "per_try_timeout: 50ms", "per_try_timeout: 50ms, hedge: true"])
    func retries_and_hedges_get_slots(rule: String) async throws {
        let bad = try Backend { connection in
            while try connection.request() != nil {
                if rule.hasPrefix("on") { try connection.send(RawResponse.status("503 Busy")) }
            }
        }
        let good = try Backend.responding()
        let backends =
            "[{address: '\(bad.address)', max_connections: 1}, {address: '\(good.address)', max_connections: 1, backup: true}]"
        try await withTwoNodes("main: {retries: {\(rule)}, backends: \(backends)}", stopping: [bad, good]) { _, two in
            let response = try two.get()
            #expect(response.status == 200 && good.requests.count == 1)
            try bad.record.wait { $0.requests.count == 1 }
        }
    }

    @Test func mirrored_requests_get_slots() async throws {
        let (primary, mirror) = (try Backend.responding(), try Backend.responding())
        let pools = "main: {\(limited([primary.address]))}, copy: {\(limited([mirror.address]))}"
        try await withTwoNodes(
            pools,
            listener: "routes: [{pool: main, mirror: {pool: copy}}]",
            stopping: [primary, mirror]
        ) { _, two in
            #expect(try two.get().status == 200)
            try mirror.record.wait { $0.requests.count == 1 }
        }
    }

    @Test func a_udp_session_keeps_its_first_datagrams_and_its_slot() async throws {
        let backend = try DatagramBackend.echoing("a")
        defer { backend.stop() }
        try await withTwoNodes("main: {\(limited([backend.address]))}", listener: "protocol: udp") { one, two in
            let client = try DatagramSocket(to: two.endpoint("web"))
            for text in ["1", "2"] { try client.send(text) }
            #expect(try [client.receive(), client.receive()] == ["a:1", "a:2"])
            try DatagramSocket(to: one.endpoint("web")).send("3")
            try await one.until(#"apus_udp_datagrams_lost_total{listener="web",reason="no_backend"}"#, is: 1)
        }
    }

    @Test func a_held_udp_session_fails_over_to_a_backup() async throws {
        let (refusing, backup) = (try DatagramSocket.refusing(), try DatagramBackend.echoing("b"))
        defer { backup.stop() }
        let backends =
            "[{address: '127.0.0.1:\(refusing.port)', max_connections: 1}, {address: '\(backup.address)', max_connections: 1, backup: true}]"
        try await withTwoNodes("main: {backends: \(backends)}", listener: "protocol: udp") { _, two in
            let client = try DatagramSocket(to: two.endpoint("web"))
            for _ in 0..<2 { try client.send("1") }
            #expect(try client.receive() == "b:1")
        }
        withExtendedLifetime(refusing) {}
    }

    @Test func a_retriable_response_is_forwarded_if_another_node_fills_the_other_backend() async throws {
        let latch = ThreadLatch()
        let full = try backend(holdingUntil: latch)
        let busy = try Backend { connection in
            if try connection.request() != nil {
                try connection.send("HTTP/1.1 429 Busy\r\nConnection: close\r\n\r\nlater")
            }
        }
        let pool =
            "main: {queue: {timeout: 60s}, retries: {on: [429]}, backends: ['\(busy.address)', {address: '\(full.address)', max_connections: 1, backup: true}]}"
        try await withTwoNodes(pool, stopping: [full, busy]) { one, two in
            let held = try one.client()
            try held.send(Request.get("/held"))
            try full.record.wait { $0.requests.count == 1 }
            #expect(try two.get().status == 429)
            latch.open()
            #expect(try held.response().status == 200 && busy.requests.count == 2)
        }
    }
}
