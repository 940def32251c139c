import TestTraits
import Testing

@testable import Harness

@Suite("Readiness around the startup sync", .sockets)
struct StartupReadinessTests {
    @Test("a node without rollouts stays ready after the rollout agent's first round")
    func withoutRollouts() async throws {
        try await serve(try Backend.responding()) { node in
            try await node.untilReady()
            // The agent of such a node runs every five seconds, and leaves no trace to wait for.
            try await Task.sleep(for: .seconds(6))
            #expect(node.isReady)
        }
    }

    @Test("the health endpoint names what is missing before any member has responded")
    func namesMissingState() async throws {
        let (seed, directory) = (try Backend { $0.waitForEnd() }, try PrivateDirectory())
        defer {
            seed.stop()
            directory.remove()
        }
        let sections = """
            cluster: {address: '127.0.0.1:0', insecure: true, join: ['\(seed.address)'], join_timeout: 10m}
            health: {address: 'unix:\(directory.path)/health.sock'}
            """
        // A busy machine may let the node give up before the probe arrives, so any of several starts may show it.
        for _ in 0..<10 {
            let body = try await serve(try Backend.responding(), rest: sections) { _ in
                let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
                while .now < deadline {
                    if let client = try? Client(.unix("\(directory.path)/health.sock")) {
                        return try client.get("/readyz").text
                    }
                    try await Task.sleep(for: .milliseconds(5))
                }
                return ""
            }
            if body.contains("loading overrides, rate limits; looking for a member") { return }
        }
        Issue.record("no probe got a response while the node was looking for the cluster")
    }
}
