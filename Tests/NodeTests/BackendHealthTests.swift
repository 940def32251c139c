import TestTraits
import Testing

@testable import Harness

@Suite("Backend health checks", .sockets)
struct BackendHealthTests {
    /// A backend whose status for `/health` and other paths the test controls.
    private final class SwitchableBackend: Sendable {
        let status = Monitor(200)
        let backend: Backend

        init() throws {
            let status = self.status
            backend = try Backend { connection in
                while try connection.request() != nil { try connection.send(RawResponse.status("\(status.now) Mood")) }
            }
        }

        var traffic: Int { backend.record.now.requests.count { $0.message.target != "/health" } }
        var checks: Int { backend.record.now.requests.count { $0.message.target == "/health" } }

        func untilChecked(_ count: Int) throws {
            let target = checks + count
            try backend.record.wait("\(count) checks") { record in
                record.requests.count { $0.message.target == "/health" } >= target
            }
        }
    }

    @Test("five failures in a row eject a backend, and the others take over")
    func ejection() async throws {
        let (bad, good) = (try SwitchableBackend(), try SwitchableBackend())
        bad.status.update { $0 = 503 }
        try await serve(
            bad.backend,
            good.backend,
            pool: "passive_health: {base_ejection: 1h, max_ejection: 1h}",
            rest: #"admin: {address: "127.0.0.1:0"}"#
        ) { node in
            let client = try node.client()
            var failures = 0
            while failures < 5 {
                let status = try client.get("/\(failures)").status
                #expect(status == 503 || status == 200)
                if status == 503 { failures += 1 }
            }
            // The ejection happens on another event loop and needs no further failure.
            while try await !node.admin("/v1/pools").text.contains(#""state":"down""#) {
                try await Task.sleep(for: .milliseconds(5))
            }
            let before = bad.traffic
            for _ in 0..<20 { #expect(try client.get().status == 200) }
            #expect(bad.traffic == before)
        }
    }

    @Test("four failures followed by a success cause no ejection")
    func failuresNotInARow() async throws {
        let (switchable, other) = (try SwitchableBackend(), try SwitchableBackend())
        try await serve(switchable.backend, other.backend) { node in
            let client = try node.client()
            for round in 0..<50 {
                // Both fail alike, so that neither loses weight.
                for backend in [switchable, other] { backend.status.update { $0 = round % 5 == 4 ? 200 : 503 } }
                for _ in 0..<2 { _ = try client.get("/\(round)") }
            }
            #expect(switchable.traffic == 50 && other.traffic == 50)
        }
    }

    @Test("an ejected backend returns after its time")
    func ejectionEnds() async throws {
        let (bad, good) = (try SwitchableBackend(), try SwitchableBackend())
        bad.status.update { $0 = 503 }
        try await serve(bad.backend, good.backend, pool: "passive_health: {base_ejection: 300ms}") { node in
            let client = try node.client()
            while bad.traffic < 5 { _ = try client.get("/\(bad.traffic)") }
            bad.status.update { $0 = 200 }
            let before = bad.traffic
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while bad.traffic < before + 10 {
                #expect(try client.get().status == 200)
                try #require(ContinuousClock.now < deadline)
            }
        }
    }

    @Test("no more than the allowed fraction of a pool is ejected")
    func ejectionLimit() async throws {
        let backends = [try SwitchableBackend(), try SwitchableBackend()]
        for switchable in backends { switchable.status.update { $0 = 504 } }
        try await serve(backends[0].backend, backends[1].backend) { node in
            let client = try node.client()
            // With all backends failing, the client gets their responses, never a 503 for lack of backends.
            for number in 0..<60 { #expect(try client.get("/\(number)").status == 504) }
        }
    }

    @Test("the last usable backend does not stay ejected, whether the other is drained before or after")
    func lastOne() async throws {
        for drainsFirst in [true, false] {
            let (bad, drained) = (try SwitchableBackend(), try SwitchableBackend())
            bad.status.update { $0 = 504 }
            let keys = "passive_health: {base_ejection: 1h, max_ejection: 1h}"
            try await serve(bad.backend, drained.backend, pool: keys, rest: "admin: {address: \"127.0.0.1:0\"}") {
                node in
                func drain() async throws {
                    let path = "/v1/pools/main/backends/\(drained.backend.address)"
                    #expect(try await node.put(path, #"{"drain": true}"#).status == 200)
                }
                if drainsFirst { try await drain() }
                let client = try node.client()
                while bad.traffic < 5 { _ = try client.get("/\(bad.traffic)") }
                let ejections = "apus_backend_ejections_total{pool=\"main\",backend=\"\(bad.backend.address)\"}"
                try await node.until(ejections, is: 1)
                if !drainsFirst { try await drain() }
                let before = bad.traffic
                for _ in 0..<5 { #expect(try client.get().status == 504) }
                #expect(bad.traffic == before + 5)
            }
        }
    }

    @Test("refused connections eject a backend too")
    func connectFailuresEject() async throws {
        let (gone, good) = (try SwitchableBackend(), try SwitchableBackend())
        try await serve(
            gone.backend,
            good.backend,
            pool: "passive_health: {consecutive_failures: 2}",
            rest: "admin: {address: \"127.0.0.1:0\"}"
        ) { node in
            gone.backend.stop()
            for _ in 0..<10 { #expect(try node.get().status == 200) }
            let labels = "{pool=\"main\",backend=\"\(gone.backend.address)\"}"
            try await node.until("apus_backend_ejections_total\(labels)", is: 1)
            #expect(try await node.metric("apus_backend_up\(labels)") == 0)
        }
    }

    @Test("a backend is down after three failed checks and up after one success")
    func activeChecks() async throws {
        let (switchable, other) = (try SwitchableBackend(), try SwitchableBackend())
        let check = "health_check: {path: /health, interval: 30ms, timeout: 5s}\npassive_health: off"
        try await serve(switchable.backend, other.backend, pool: check) { node in
            try await node.untilReady()
            let client = try node.client()
            // The event loop may learn of the second backend just after the node has become ready.
            while switchable.traffic == 0 || other.traffic == 0 { #expect(try client.get().status == 200) }
            let earlier = switchable.traffic
            for _ in 0..<4 { #expect(try client.get().status == 200) }
            #expect(switchable.traffic == earlier + 2)
            switchable.status.update { $0 = 500 }
            // Allow for a check that was already in flight.
            try switchable.untilChecked(5)
            let before = switchable.traffic
            for _ in 0..<10 { #expect(try client.get().status == 200) }
            #expect(switchable.traffic == before)
            switchable.status.update { $0 = 200 }
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while switchable.traffic == before {
                #expect(try client.get().status == 200)
                try #require(ContinuousClock.now < deadline)
            }
        }
    }

    @Test("a backend is not used before its first check has ended")
    func uncheckedIsUnused() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/health" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
        try await serve(backend, pool: "health_check: {path: /health, timeout: 20s}") { node in
            let client = try node.client()
            try client.send(Request.get("/early"))
            try backend.record.wait("the first check") { $0.targets == ["/health"] }
            #expect(!node.isReady)
            #expect(backend.record.now.targets == ["/health"])
            latch.open()
            #expect(try client.response().status == 200)
        }
    }

    @Test("a backend that a reload adds is not used before its first check has ended")
    func newcomerIsUnused() async throws {
        let latch = ThreadLatch()
        let (old, new) = (
            try Backend.responding(),
            try Backend { connection in
                while let request = try connection.request() {
                    if request.target == "/health" { try latch.wait() }
                    try connection.send(RawResponse.ok())
                }
            }
        )
        func yaml(_ backends: [Backend]) -> String {
            """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main:
                backends: [\(backends.map { "\"\($0.address)\"" }.joined(separator: ", "))]
                health_check: {path: /health, timeout: 20s}
            """
        }
        try await serve(yaml: yaml([old]), stopping: [old, new]) { node in
            try await node.untilReady()
            try await node.reload(yaml([old, new]))
            try new.record.wait("the first check") { $0.targets == ["/health"] }
            for _ in 0..<10 { #expect(try node.get().status == 200) }
            #expect(new.record.now.targets == ["/health"])
            latch.open()
            try await node.untilReady()
            for _ in 0..<10 { #expect(try node.get().status == 200) }
            #expect(new.record.now.targets.contains("/"))
        }
    }

    @Test("a TCP check sends no data")
    func tcpCheck() async throws {
        let backend = try Backend.responding()
        try await serve(backend, pool: "health_check: {type: tcp, interval: 20ms}") { node in
            try await node.untilReady()
            #expect(backend.record.now.byteCount == 0)
            #expect(try node.get().status == 200)
        }
    }

    @Test("a check uses the configured path and host")
    func checkRequest() async throws {
        let backend = try Backend.responding(RawResponse.status("204 No Content"))
        let check =
            "health_check: {path: \"/up?x=1\", host: app.example, expected_statuses: [\"200-299\"], interval: 20ms}"
        try await serve(backend, pool: check) { node in
            try await node.untilReady()
            let request = try #require(backend.requests.first)
            #expect(request.startLine == "GET /up?x=1 HTTP/1.1")
            #expect(request["host"] == "app.example" && request["connection"] == "close")
            #expect(try node.get().status == 204)
        }
    }
}
