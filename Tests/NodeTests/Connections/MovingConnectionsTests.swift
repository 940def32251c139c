import TestTraits
import Testing

@testable import Harness

@Suite("Moving client connections to other nodes", .sockets)
struct MovingConnectionsTests {
    private static let request = RawHTTP2Peer.request("GET", "/")

    /// Keeps the clients busy until one of them gets GOAWAY.
    private func untilGoAway(_ clients: [RawHTTP2Peer]) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while ContinuousClock.now < deadline {
            for client in clients {
                let stream = try client.begin(Self.request)
                try client.read { !$0.goAways.isEmpty || $0.partial(on: stream).isComplete }
                if !client.goAways.isEmpty { return }
            }
            try await Task.sleep(for: .milliseconds(100))
        }
        throw WireError.hang("waiting for GOAWAY")
    }

    @Test("a drained node releases busy connections")
    func drain() async throws {
        try await serve(.responding(), rest: "admin: {address: \"127.0.0.1:0\"}") { node in
            let client = try RawHTTP2Peer(node.endpoint)
            #expect(try await node.put("/v1/node", #"{"drain": true}"#).status == 200)
            try await self.untilGoAway([client])
        }
    }

    @Test("HTTP/2 streams count towards requests_per_connection")
    func requestLimit() async throws {
        try await serve(.responding(), listener: "limits: {requests_per_connection: 3}") { node in
            let client = try RawHTTP2Peer(node.endpoint)
            for count in 1...3 {
                #expect(try client.exchange(Self.request).isComplete)
                #expect(client.goAways.isEmpty == (count < 3))
            }
        }
    }

    @Test("an idle HTTP/2 connection ends at connection_age")
    func age() async throws {
        try await serve(.responding(), listener: "limits: {connection_age: 100ms}\ntimeouts: {head: 1h}") { node in
            try RawHTTP2Peer(node.endpoint).read { !$0.goAways.isEmpty }
        }
    }

    @Test("a host releases connections when an empty host joins")
    func rebalance() async throws {
        let backend = try Backend.responding()
        let pools = "pools: {main: {backends: [\"\(backend.address)\"]}}"
        try await withCluster(pools: pools, listener: "rebalance: true", stopping: [backend]) { cluster in
            let node = try await cluster.start("one", host: "a")
            _ = try await cluster.start("two", host: "b")
            try await self.untilGoAway((0..<10).map { _ in try RawHTTP2Peer(node.endpoint) })
        }
    }
}
