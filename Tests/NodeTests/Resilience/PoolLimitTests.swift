import TestTraits
import Testing

@testable import Harness

@Suite("Pool-wide limits", .sockets)
struct PoolLimitTests {
    /// Backends that hold requests for paths with `held` until the latch opens.
    private static func holding(_ latch: ThreadLatch) throws -> [Backend] {
        try (0..<2).map { _ in
            try Backend { connection in
                while let request = try connection.request() {
                    if request.target.contains("held") { try latch.wait() }
                    try connection.send(RawResponse.ok())
                }
            }
        }
    }

    @Test("requests over a pool's limit are queued even if every backend has capacity")
    func queue() async throws {
        let latch = ThreadLatch()
        let backends = try Self.holding(latch)
        let pool = "max_connections: 2\nqueue: {limit: 1}"
        try await serve(backends[0], backends[1], pool: pool, rest: "admin: {address: \"127.0.0.1:0\"}") {
            (node: RunningNode) async throws in
            let held = try (0..<2).map { _ in try node.client() }
            for client in held { try client.send(Request.get("/held")) }
            // Each backend gets one request.
            for backend in backends { try backend.record.wait("a request") { $0.requests.count == 1 } }
            let waiting = try node.client()
            try waiting.send(Request.get("/waits"))
            try await node.until("apus_pool_waiting{pool=\"main\"}", is: 1)
            LocalResponseStatusTests.expect(try node.get(), 503, "connection_limit_reached")
            latch.open()
            for client in held + [waiting] { #expect(try client.response().status == 200) }
            #expect(backends.reduce(0) { $0 + $1.requests.count } == 3)
        }
    }

    @Test("the limit is cluster-wide")
    func cluster() async throws {
        let latch = ThreadLatch()
        let backends = try Self.holding(latch)
        let list = backends.map { "\"\($0.address)\"" }.joined(separator: ", ")
        let pools = "pools: {main: {backends: [\(list)], max_connections: 2}}"
        try await withCluster(pools: pools, stopping: backends) { cluster in
            let (one, two) = (try await cluster.start("one"), try await cluster.start("two"))
            for node in [one, two] { try await node.untilAlive("one", "two") }
            let held = try (0..<2).map { _ in try one.client() }
            for client in held { try client.send(Request.get("/held")) }
            // Each backend gets one request.
            for backend in backends { try backend.record.wait("a request") { $0.requests.count == 1 } }
            while try await two.admin("/v1/pools").text.split(separator: "\"cluster\":1").count < 3 {}
            let waiting = try two.client()
            try waiting.send(Request.get("/waits"))
            try await two.until("apus_pool_waiting{pool=\"main\"}", is: 1)
            latch.open()
            for client in held + [waiting] { #expect(try client.response().status == 200) }
        }
    }

    @Test("a limit that a reload adds counts the running requests")
    func addedLimit() async throws {
        let latch = ThreadLatch()
        let backends = try Self.holding(latch)
        func yaml(_ keys: String) -> String {
            """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["\(backends[0].address)"], \(keys)}}
            """
        }
        try await serve(yaml: yaml("keepalive: 1"), stopping: backends) { node in
            let held = try node.client()
            try held.send(Request.get("/held"))
            try backends[0].record.wait("a request") { $0.requests.count == 1 }
            for keys in ["keepalive: 2", "max_connections: 1, queue: {limit: 0}"] { try await node.reload(yaml(keys)) }
            #expect(try node.get().status == 503)
            latch.open()
            #expect(try held.response().status == 200)
            #expect(try held.get().status == 200)
        }
    }

    @Test("a retry on a status reuses its request's slot in the pool's limit")
    func statusRetry() async throws {
        let (bad, good) = (try Backend.responding(RawResponse.status("502 Bad")), try Backend.responding())
        try await serve(bad, good, pool: "max_connections: 1\nretries: {on: [502]}") { node in
            let client = try node.client()
            #expect(try [client.get().status, client.get().status] == [200, 200] && !bad.requests.isEmpty)
        }
    }

    @Test("a queued upload whose client has left does not reach a backend")
    func abandonedUpload() async throws {
        let latch = ThreadLatch()
        let backends = try Self.holding(latch)
        try await serve(backends[0], backends[1], pool: "max_connections: 1", rest: "admin: {address: \"127.0.0.1:0\"}")
        { node in
            let (held, upload) = (try node.client(), try node.client())
            try held.send(Request.get("/held"))
            try await node.until("apus_in_flight", is: 1)
            try upload.send(Request.with("POST", body: String(repeating: "x", count: 80_000)))
            try await node.until("apus_pool_waiting{pool=\"main\"}", is: 1)
            upload.close()
            latch.open()
            #expect(try [held.response().status, held.get().status] == [200, 200])
            #expect(backends.flatMap(\.requests).count == 2)
        }
    }
}
