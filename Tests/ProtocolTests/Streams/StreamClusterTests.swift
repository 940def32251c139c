import TestTraits
import Testing

@testable import Harness

/// What the nodes of a cluster know of each other's connections.
@Suite("TCP streams in a cluster", .sockets)
struct StreamClusterTests {
    @Test("an open connection counts toward max_connections on all nodes")
    func clusterWideConnectionLimit() async throws {
        let backend = try Backend.lineEcho("a")
        let pools = "pools: {main: {backends: [{address: \"\(backend.address)\", max_connections: 1}]}}"
        try await withCluster(pools: pools, listener: "protocol: tcp", stopping: [backend]) { cluster in
            let (one, two) = (try await cluster.start("one"), try await cluster.start("two"))
            for node in [one, two] { try await node.untilAlive("one", "two") }
            let client = try one.client()
            #expect(try client.line() == "a")
            while try await !two.admin("/v1/pools").text.contains(#""in_flight":{"cluster":1,"local":0}"#) {}
            let waiting = try two.client()
            try await two.until(#"apus_pool_waiting{pool="main"}"#, is: 1)
            #expect(try client.exchangeLine("x") == "a: x")
            client.close()
            #expect(try waiting.line() == "a")
        }
    }
}
