import TestTraits
import Testing

@testable import Harness

@Suite("Pool health", .sockets)
struct PoolHealthTests {
    private func yaml(_ backends: [String], pool: String, node: String = "") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main}
        node: {name: test-node, threads: 1\(node)}
        admin: {address: "127.0.0.1:0"}
        pools:
          main:
            backends: [\(backends.joined(separator: ", "))]
            \(pool)
        """
    }

    /// A backend that responds to health checks with `status`, and to other requests with 200.
    private func backend(_ status: Monitor<Int>) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                let isCheck = request.target == "/health"
                try connection.send(
                    isCheck && status.now != 200 ? RawResponse.status("\(status.now) No") : RawResponse.ok()
                )
            }
        }
    }

    /// The default `zone_routing` would also leave the zone whenever a busy machine slows its backend down.
    private static let zonedPool =
        "zone_routing: local\n    health_check: {path: /health, interval: 50ms, timeout: 60s, unhealthy_threshold: 1}"

    private func zoned(_ near: Backend, _ far: Backend) -> [String] {
        ["{address: \"\(near.address)\", zone: a}", "{address: \"\(far.address)\", zone: b}"]
    }

    /// Runs `body` once both backends are up, since a node is ready as soon as either is.
    private func serveZones(near: Backend, far: Backend, _ body: (RunningNode) async throws -> Void) async throws {
        let text = yaml(zoned(near, far), pool: Self.zonedPool, node: ", zone: a")
        try await serve(yaml: text, stopping: [near, far]) { node in
            for backend in [near, far] {
                try await node.until("apus_backend_up{pool=\"main\",backend=\"\(backend.address)\"}", is: 1)
            }
            try await body(node)
        }
    }

    @Test("backends in the local zone are preferred while they are up")
    func zones() async throws {
        let (health, other) = (Monitor(200), Monitor(200))
        let (near, far) = (try backend(health), try backend(other))
        try await serveZones(near: near, far: far) { node in
            for _ in 0..<20 { #expect(try node.get().status == 200) }
            #expect(far.requests.allSatisfy { $0.target == "/health" })
            health.update { $0 = 503 }
            try await node.until("apus_backend_up{pool=\"main\",backend=\"\(near.address)\"}", is: 0)
            #expect(try node.get().status == 200)
            #expect(far.requests.contains { $0.target != "/health" })
        }
    }

    /// A backend that responds to health checks with `status`, and never to other requests.
    private func hanging(_ status: Monitor<Int>, _ latch: ThreadLatch) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/health" {
                    try connection.send(status.now == 200 ? RawResponse.ok() : RawResponse.status("\(status.now) No"))
                } else {
                    try latch.wait()
                    try connection.send(RawResponse.ok("late"))
                }
            }
        }
    }

    @Test("a hanging request is retried elsewhere once its backend is marked down, if that is safe")
    func downWhileWaiting() async throws {
        let (health, other, latch) = (Monitor(200), Monitor(200), ThreadLatch())
        let (near, far) = (try hanging(health, latch), try backend(other))
        try await serveZones(near: near, far: far) { node in
            let (get, put, post) = (try node.client(), try node.client(), try node.client())
            try get.send(Request.get("/get"))
            try put.send(Request.with("PUT", "/put", body: "whole"))
            try post.send(Request.with("POST", "/post", body: "once"))
            try await node.until("apus_backend_in_flight{pool=\"main\",backend=\"\(near.address)\"}", is: 3)
            health.update { $0 = 503 }
            #expect(try get.response().text == "ok")
            #expect(try put.response().text == "ok")
            #expect(far.requests.filter { $0.target != "/health" }.map(\.target).sorted() == ["/get", "/put"])
            latch.open()
            #expect(try post.response().text == "late")
        }
    }

    @Test("a hanging request leaves a backend that is down once its other responses have stopped")
    func downWhileResponding() async throws {
        let (health, other, latch) = (Monitor(200), Monitor(200), ThreadLatch())
        defer { latch.open() }
        let near = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/hang" { try latch.wait() }
                let status = request.target == "/health" ? health.now : 200
                try connection.send(status == 200 ? RawResponse.ok("near") : RawResponse.status("\(status) No"))
            }
        }
        let far = try backend(other)
        try await serveZones(near: near, far: far) { node in
            try await node.reload(
                yaml(zoned(near, far), pool: Self.zonedPool.replacing("50ms", with: "500ms"), node: ", zone: a")
            )
            let client = try node.client()
            try client.send(Request.get("/hang"))
            while !near.requests.contains(where: { $0.target == "/hang" }) { await Task.yield() }
            health.update { $0 = 503 }
            while try node.get().text == "near" {}
            #expect(try client.response().text == "ok")
        }
    }

    @Test("a hanging request that started before a reload is also retried")
    func downAfterReload() async throws {
        let (health, other, latch) = (Monitor(200), Monitor(200), ThreadLatch())
        let (near, far) = (try hanging(health, latch), try backend(other))
        defer { latch.open() }
        try await serveZones(near: near, far: far) { node in
            let client = try node.client()
            try client.send(Request.get("/get"))
            try await node.until("apus_backend_in_flight{pool=\"main\",backend=\"\(near.address)\"}", is: 1)
            let next = "\(Self.zonedPool)\n    keepalive: 3"
            try await node.reload(yaml(zoned(near, far).reversed(), pool: next, node: ", zone: a"))
            health.update { $0 = 503 }
            #expect(try client.response().text == "ok")
            // The request is counted in the reported metrics.
            #expect(try await node.metric("apus_requests_total{pool=\"main\",code=\"200\"}") == 1)
        }
    }

    @Test("a request hanging while all backends are down moves when one recovers")
    func backAfterAll() async throws {
        let (health, other, latch) = (Monitor(200), Monitor(200), ThreadLatch())
        let (near, far) = (try hanging(health, latch), try backend(other))
        defer { latch.open() }
        try await serveZones(near: near, far: far) { node in
            let client = try node.client()
            try client.send(Request.get("/get"))
            try await node.until("apus_backend_in_flight{pool=\"main\",backend=\"\(near.address)\"}", is: 1)
            other.update { $0 = 503 }
            try await node.until("apus_backend_up{pool=\"main\",backend=\"\(far.address)\"}", is: 0)
            health.update { $0 = 503 }
            try await node.until("apus_backend_up{pool=\"main\",backend=\"\(near.address)\"}", is: 0)
            other.update { $0 = 200 }
            #expect(try client.response().text == "ok")
        }
    }

    @Test("a health check added by a reload removes no backend before its first result")
    func addedCheck() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/health" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
        defer { latch.open() }
        let list = ["\"\(backend.address)\""]
        try await serve(yaml: yaml(list, pool: "keepalive: 3"), stopping: [backend]) { node in
            #expect(try node.get().status == 200)
            try await node.reload(yaml(list, pool: "health_check: {path: /health, timeout: 20s}"))
            try backend.record.wait("the first check") { $0.targets.contains("/health") }
            #expect(try node.get().status == 200)
        }
    }

    @Test("with all backends down, all are used in panic mode and none otherwise")
    func panic() async throws {
        for (threshold, expected) in [("", 503), ("\n    panic_threshold: 50", 200)] {
            let health = Monitor(500)
            let backends = [try backend(health), try backend(health)]
            let check = "health_check: {path: /health, interval: 50ms, timeout: 9s, unhealthy_threshold: 1}"
            let pool = "\(check)\(threshold)\n    critical: true"
            try await serve(yaml: yaml(backends.map { "\"\($0.address)\"" }, pool: pool), stopping: backends) { node in
                for backend in backends {
                    try await node.until("apus_backend_up{pool=\"main\",backend=\"\(backend.address)\"}", is: 0)
                }
                #expect(try node.get().status == expected)
                // The load balancer's probe reflects what clients get.
                let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
                while try await node.admin("/readyz").status != expected, .now < deadline {}
                #expect(try await node.admin("/readyz").status == expected)
            }
        }
    }

    @Test("slow start gives a recovered backend a reduced share")
    func slowStart() async throws {
        let (health, other) = (Monitor(200), Monitor(200))
        let (returning, steady) = (try backend(health), try backend(other))
        let list = [returning, steady].map { "\"\($0.address)\"" }
        let pool = """
            slow_start: {window: 1h}
                health_check: {path: /health, interval: 50ms, timeout: 9s, unhealthy_threshold: 1}
            """
        try await serve(yaml: yaml(list, pool: pool), stopping: [returning, steady]) { node in
            try await node.untilReady()
            for _ in 0..<20 { _ = try node.get() }
            #expect(returning.requests.count { $0.target != "/health" } == 10)
            let up = "apus_backend_up{pool=\"main\",backend=\"\(returning.address)\"}"
            health.update { $0 = 503 }
            try await node.until(up, is: 0)
            health.update { $0 = 200 }
            try await node.until(up, is: 1)
            let before = returning.requests.count { $0.target != "/health" }
            for _ in 0..<110 { _ = try node.get() }
            // A tenth of its weight at the ramp's start: one request of eleven.
            let got = returning.requests.count { $0.target != "/health" } - before
            #expect((8...12).contains(got), "\(got) of 110")
        }
    }
}
