import ApusConfiguration
import TestTraits
import Testing

@testable import Harness

@Suite("Sticky sessions on draining backends", .sockets)
struct StickyDrainTests {
    /// A cookie for `b0`.
    private func session(_ node: RunningNode) throws -> String {
        while true {
            let response = try node.get()
            if response.text == "b0", let cookie = response.cookie() { return "Cookie: \(cookie)" }
        }
    }

    /// The backends that the admin API reports as keeping their sessions.
    private func backendsKeepingSessions(_ node: RunningNode) async throws -> [String] {
        let records = try await node.admin("/v1/pools").text.split(separator: #""keeps_sessions":"#).dropFirst()
        return records.filter { $0.hasPrefix("true") }.compactMap { record in
            ["b0", "b1"].first { record.contains(#""name":"\#($0)""#) }
        }
    }

    @Test("a drained backend keeps its sessions, and gets no new ones, until the deadline")
    func deadline() async throws {
        let sticky = try StickyBackends(2)
        let yaml = sticky.yaml("{cookie: {}, drain_deadline: 2s}")
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            let cookie = try session(node)
            let began = ContinuousClock.now
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
            #expect(try await node.admin("/v1/pools").text.contains(#""state":"draining""#))
            // This is the state that `apus drain --wait` polls.
            #expect(try await self.backendsKeepingSessions(node) == ["b0"])
            for _ in 0..<4 {
                let response = try node.client().get("/", cookie)
                #expect(response.text == "b0" && response.cookie() == nil)
                #expect(try node.get().text == "b1")
            }
            // The one client counts once, though it came four times.
            #expect(try await node.admin("/v1/pools").text.contains(#""sessions":1"#))
            let connections = sticky.backends[0].record.now.connections
            var moved = try node.client().get("/", cookie)
            while moved.text == "b0", ContinuousClock.now < began + .seconds(TestSocket.deadlineSeconds) {
                try await Task.sleep(for: .milliseconds(20))
                moved = try node.client().get("/", cookie)
            }
            #expect(moved.text == "b1" && moved.cookie() != nil)
            #expect(ContinuousClock.now - began >= .seconds(1.9))
            #expect(try await node.sessions("drained") == 1)
            #expect(try await self.backendsKeepingSessions(node) == [])
            // The sessions were served over pooled connections.
            #expect(sticky.backends[0].record.now.connections == connections)
        }
    }

    @Test("a zero deadline moves sessions immediately")
    func atOnce() async throws {
        let sticky = try StickyBackends(2)
        try await serve(yaml: sticky.yaml("{cookie: {}, drain_deadline: 0s}"), stopping: sticky.backends) { node in
            let cookie = try session(node)
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
            _ = try node.get()
            #expect(try node.client().get("/", cookie).text == "b1")
            #expect(try await node.sessions("drained") == 1)
        }
    }

    @Test("a reload does not restart the deadline, and an undrained backend gets new sessions")
    func undrain() async throws {
        let sticky = try StickyBackends(2)
        let yaml = sticky.yaml("{cookie: {}, drain_deadline: 1h}")
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            let cookie = try session(node)
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
            try await node.reload(sticky.yaml("{cookie: {}, drain_deadline: 1ms}"))
            #expect(try node.client().get("/", cookie).text == "b1")
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": false}"#).status == 200)
            #expect(try session(node).isEmpty == false)
            #expect(try node.client().get("/", cookie).text == "b0")
        }
    }

    @Test("a backend of weight 0 keeps its sessions without a deadline")
    func weightZero() async throws {
        let sticky = try StickyBackends(2)
        try await serve(yaml: sticky.yaml("{cookie: {}, drain_deadline: 0s}"), stopping: sticky.backends) { node in
            let cookie = try session(node)
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"weight": 0}"#).status == 200)
            for _ in 0..<4 {
                #expect(try node.get().text == "b1")
                #expect(try node.client().get("/", cookie).text == "b0")
            }
        }
    }

    @Test("a backend that is down loses its sessions, drained or not")
    func down() async throws {
        let isUp = Monitor(true)
        let sticky = try StickyBackends(2) { name, request in
            if request.target == "/health", name == "b0", !isUp.now { return RawResponse.status("500 No") }
            return RawResponse.ok(name)
        }
        let check = ", health_check: {path: /health, interval: 50ms, timeout: 9s, unhealthy_threshold: 1}"
        let yaml = sticky.yaml("{cookie: {}}", pool: check)
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            try await node.untilReady()
            let cookie = try session(node)
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
            #expect(try node.client().get("/", cookie).text == "b0")
            isUp.update { $0 = false }
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try node.client().get("/", cookie).text == "b0", .now < deadline { await Task.yield() }
            #expect(try node.client().get("/", cookie).text == "b1")
        }
    }
}
