import TestTraits
import Testing

@testable import Harness

@Suite("Cluster-wide slow start", .sockets)
struct SharedSlowStartTests {
    private let checks = "health_check: {path: /health, interval: 50ms, timeout: 9s, unhealthy_threshold: 1}"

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

    private func pools(_ backends: [Backend]) -> String {
        let list = backends.enumerated().map { "{name: b\($0), address: \"\($1.address)\"}" }
        return """
            pools:
              main:
                backends: [\(list.joined(separator: ", "))]
                slow_start: {window: 1h}
                \(self.checks)
            """
    }

    /// Sends 110 requests to a node and returns how many reach the backend, excluding health checks.
    private func share(of backend: Backend, at node: RunningNode) throws -> Int {
        let before = backend.requests.count { $0.target != "/health" }
        for _ in 0..<110 { #expect(try node.get().status == 200) }
        return backend.requests.count { $0.target != "/health" } - before
    }

    /// Waits until a newly joined node gives the backend its slow start share, which it learns shortly after joining.
    private func untilRamped(_ backend: Backend, at node: RunningNode) throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while try !self.ramped.contains(self.share(of: backend, at: node)) {
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for the ramp") }
        }
    }

    private let up = "apus_backend_up{pool=\"main\",backend=\"b0\"}"
    /// A tenth of its weight at the ramp's start: one request of eleven.
    private let ramped = 7...13
    private let whole = 50...60

    @Test("all nodes ramp a recovered backend together, including those that join or restart meanwhile")
    func together() async throws {
        let (health, other) = (Monitor(200), Monitor(200))
        let backends = [try self.backend(health), try self.backend(other)]
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let one = try await cluster.start("one")
            let two = try await cluster.start("two")
            try await one.untilAlive("one", "two")
            #expect(try self.whole.contains(self.share(of: backends[0], at: one)))
            health.update { $0 = 503 }
            for node in [one, two] { try await node.until(self.up, is: 0) }
            health.update { $0 = 200 }
            for node in [one, two] { try await node.until(self.up, is: 1) }
            for node in [one, two] { #expect(try self.ramped.contains(self.share(of: backends[0], at: node))) }
            // This node never saw the backend down.
            let three = try await cluster.start("three")
            try await three.untilAlive("one", "two", "three")
            try self.untilRamped(backends[0], at: three)
            for node in [one, two] { #expect(try self.ramped.contains(self.share(of: backends[0], at: node))) }
            // This node saw the recovery, but loses that state on restart.
            await two.beginShutdown()
            try two.untilEnded()
            let again = try await cluster.start("two")
            try await again.untilAlive("one", "two", "three")
            try self.untilRamped(backends[0], at: again)
            for node in [one, three] { #expect(try self.ramped.contains(self.share(of: backends[0], at: node))) }
        }
    }

    @Test("a long-healthy backend is not ramped again when a node restarts or joins")
    func upForLong() async throws {
        let (health, other) = (Monitor(200), Monitor(200))
        let backends = [try self.backend(health), try self.backend(other)]
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let one = try await cluster.start("one")
            let two = try await cluster.start("two")
            try await one.untilAlive("one", "two")
            await one.beginShutdown()
            try one.untilEnded()
            let again = try await cluster.start("one")
            let three = try await cluster.start("three")
            try await again.untilAlive("one", "two", "three")
            for node in [again, two, three] {
                #expect(try self.whole.contains(self.share(of: backends[0], at: node)))
            }
        }
    }
}
