import TestTraits
import Testing

@testable import Harness

@Suite("Shared health check results", .sockets)
struct ClusterHealthTests {
    /// Responds with 200, or with 404 for unknown paths.
    private func backend() throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                try connection.send(
                    request.target == "/missing" ? RawResponse.status("404 Not Found") : RawResponse.ok()
                )
            }
        }
    }

    private func pools(_ backend: Backend, path: String) -> String {
        """
        pools:
          main:
            backends: [{name: b0, address: "\(backend.address)"}]
            health_check: {path: \(path), interval: 50ms, timeout: 9s, unhealthy_threshold: 1}
        """
    }

    @Test("a node whose checks pass keeps serving although all others check a wrong path")
    func wrongPathElsewhere() async throws {
        let backend = try self.backend()
        let up = "apus_backend_up{pool=\"main\",backend=\"b0\"}"
        try await withCluster(pools: self.pools(backend, path: "/health"), stopping: [backend]) { cluster in
            for name in ["wrong-1", "wrong-2", "wrong-3"] {
                let node = try await cluster.start(name, pools: self.pools(backend, path: "/missing"))
                #expect(try node.get().status == 503)
            }
            // The node has the others' health reports before it becomes ready.
            let right = try await cluster.start("right")
            for _ in 0..<20 { #expect(try right.get().status == 200) }
            #expect(try await right.metric(up) == 1)
        }
    }
}
