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
}
