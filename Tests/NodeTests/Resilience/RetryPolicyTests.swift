import Glibc
import TestTraits
import Testing

@testable import Harness

@Suite("Retries as configured", .sockets)
struct RetryPolicyTests {
    private static let statuses = "on: [connect_failure, reset, 502, 503]"
    private static let admin = "admin: {address: \"127.0.0.1:0\"}"

    /// A backend that responds with a busy page.
    private static func busy() throws -> Backend {
        try Backend.responding(RawResponse.status("503 Service Unavailable", "busy"))
    }

    private func pool(_ retries: String) -> String { "passive_health: off\nretries: \(retries)" }

    // MARK: Statuses

    @Test("a retryable response is discarded, and its connection is reused")
    func status() async throws {
        let (busy, working) = (try Self.busy(), try Backend.responding())
        try await serve(busy, working, pool: self.pool("{\(Self.statuses)}")) { (node: RunningNode) async throws in
            let client = try node.client()
            for _ in 0..<8 {
                let response = try client.get()
                #expect(response.status == 200 && response.text == "ok")
            }
            #expect(working.requests.count == 8)
            #expect(busy.requests.count > 1)
            #expect(busy.record.now.connections == 1)
        }
    }

    @Test("a non-retryable status reaches the client, as does the last backend's")
    func statusForTheClient() async throws {
        let failing = try Backend.responding(RawResponse.status("500 Internal Server Error", "no"))
        try await serve(failing, try Backend.responding(), pool: self.pool("{\(Self.statuses)}")) {
            (node: RunningNode) async throws in
            let responses = try (0..<2).map { _ in try node.get().status }
            #expect(responses.sorted() == [200, 500])
        }
        let busy = [try Self.busy(), try Self.busy()]
        try await serve(busy[0], busy[1], pool: self.pool("{\(Self.statuses)}")) { (node: RunningNode) async throws in
            let response = try node.get()
            #expect(response.status == 503 && response.text == "busy")
            #expect(busy.map(\.requests.count) == [1, 1])
        }
    }

    @Test("a POST is retried with its body only if non_idempotent is set", arguments: [false, true])
    func nonIdempotent(isAllowed: Bool) async throws {
        let busy = try Self.busy()
        let working = try Backend { connection in
            while let request = try connection.request() { try connection.send(RawResponse.ok(request.text)) }
        }
        let retries = "{\(Self.statuses), non_idempotent: \(isAllowed)}"
        try await serve(busy, working, pool: self.pool(retries)) { (node: RunningNode) async throws in
            let orders = (0..<4).map { "order \($0)" }
            let texts = try orders.map { try node.exchange(Request.with("POST", body: $0)).text }
            #expect(!busy.requests.isEmpty)
            if isAllowed {
                #expect(texts == orders)
            } else {
                #expect(texts.contains("busy"))
                #expect((busy.requests + working.requests).map(\.text).sorted() == orders)
            }
        }
    }

    @Test("a short discarded response is drained, and a long one is not", arguments: [true, false])
    func restOfTheResponse(isShort: Bool) async throws {
        let latch = ThreadLatch()
        let busy = try Backend { connection in
            while try connection.request() != nil {
                let length = isShort ? 8 : 100_000
                try connection.send("HTTP/1.1 503 Service Unavailable\r\nContent-Length: \(length)\r\n\r\nbusy")
                if isShort { try latch.wait() } else { connection.waitForEnd() }
                try connection.send("busy")
            }
        }
        let working = try Backend.responding()
        try await serve(busy, working, pool: self.pool("{\(Self.statuses)}"), rest: Self.admin) {
            (node: RunningNode) async throws in
            while busy.requests.isEmpty { #expect(try node.get().status == 200) }
            if isShort {
                latch.open()
                let kept = "apus_backend_idle_connections{pool=\"main\",backend=\"\(busy.address)\"}"
                try await node.until(kept, is: 1)
                while busy.requests.count < 2 { #expect(try node.get().status == 200) }
                #expect(busy.record.now.connections == 1)
            } else {
                try busy.record.wait("the end of its connection") { $0.ended == [0] }
            }
        }
    }

    // MARK: Timeouts

    @Test("a request is retried after the per-attempt timeout")
    func late() async throws {
        let hanging = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        let working = try Backend.responding()
        try await serve(hanging, working, pool: self.pool("{per_try_timeout: 50ms}")) {
            (node: RunningNode) async throws in
            while hanging.requests.isEmpty { #expect(try node.get().status == 200) }
            try hanging.record.wait("the end of its connection") { $0.ended == [0] }
            #expect(hanging.requests.count == 1)
        }
    }

    @Test("the last backend gets the full response timeout")
    func lastIsWaitedFor() async throws {
        let slow = try Backend { connection in
            while try connection.request() != nil {
                // Several times the per-attempt timeout.
                usleep(200_000)
                try connection.send(RawResponse.ok("late"))
            }
        }
        try await serve(slow, pool: self.pool("{per_try_timeout: 20ms}")) { (node: RunningNode) async throws in
            #expect(try node.get().text == "late")
            #expect(slow.requests.count == 1)
        }
    }

    // MARK: Limits

    @Test("without retries a request has one attempt, for a pool or for a route")
    func off() async throws {
        let backends = try (0..<2).map { _ in try Backend { connection in _ = try connection.request() } }
        try await serve(backends[0], backends[1], pool: self.pool("off")) { (node: RunningNode) async throws in
            #expect(try node.get().status == 502)
            #expect(backends.reduce(0) { $0 + $1.requests.count } == 1)
        }
        let broken = try Backend { connection in _ = try connection.request() }
        let working = try Backend.responding()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes:
                  - {match: {path: /once}, retries: off, pool: main}
                  - {pool: main}
            pools:
              main: {backends: ["\(broken.address)", "\(working.address)"], passive_health: off}
            """
        try await serve(yaml: yaml, stopping: [broken, working]) { (node: RunningNode) async throws in
            let once = try (0..<4).map { _ in try node.get("/once").status }
            #expect(once.contains(502) && once.contains(200))
            let usual = try (0..<4).map { _ in try node.get("/").status }
            #expect(usual == [200, 200, 200, 200])
        }
    }

    @Test("the retry budget prevents a retry storm")
    func budget() async throws {
        let (busy, working) = (try Self.busy(), try Backend.responding())
        let retries = self.pool("{\(Self.statuses), budget: 0%}")
        try await serve(busy, working, pool: retries, rest: Self.admin) {
            (node: RunningNode) async throws in
            let client = try node.client()
            // A hundred in ten seconds are always allowed.
            let retried = try (0..<5_000).prefix { _ in try client.get().status == 200 }.count
            #expect(retried >= 100 && retried < 5_000)
            #expect(try await node.metric("apus_retries_refused_total{pool=\"main\"}") == 1)
        }
    }

    @Test("concurrent retries are limited")
    func limit() async throws {
        let attempts = Monitor<[String: Int]>([:])
        let latch = ThreadLatch()
        let script: Backend.Script = { connection in
            while let request = try connection.request() {
                let attempt = attempts.update { attempts in
                    attempts[request.target, default: 0] += 1
                    return attempts[request.target]
                }
                if attempt == 1 {
                    try connection.send(RawResponse.status("503 Service Unavailable"))
                } else {
                    if request.target == "/held" { try latch.wait() }
                    try connection.send(RawResponse.ok())
                }
            }
        }
        let backends = [try Backend(script), try Backend(script)]
        let retries = self.pool("{\(Self.statuses), limit: 1}")
        try await serve(backends[0], backends[1], pool: retries) { (node: RunningNode) async throws in
            let held = try node.client()
            try held.send(Request.get("/held"))
            try attempts.wait("the second attempt") { $0["/held"] == 2 }
            #expect(try node.get("/refused").status == 503)
            latch.open()
            #expect(try held.response().status == 200)
            #expect(try node.get("/later").status == 200)
        }
    }
}
