import TestTraits
import Testing

@testable import Proxy

/// An idle connection to a backend that takes one at a time would block the other nodes.
@Suite(.sockets) struct SingleConnectionBackendTests {
    /// Completes a request whose backend offers to keep the connection.
    private func exchange(_ node: StickyNode, headers: String = "") throws -> (asksToClose: Bool, isClosed: Bool) {
        try node.send(nil, headers: headers)
        let backend = try #require(try node.harness.accept())
        let asksToClose = backend.takeText().contains("Connection: close")
        backend.send("HTTP/1.1 204 No Content\r\n\r\n")
        node.harness.settle()
        return (asksToClose, backend.isClosed)
    }

    @Test(arguments: [("algorithm: random", ", max_connections: 1"), ("max_connections: 1", "")])
    func keeps_no_idle_connection_in_a_cluster(pool: String, backend: String) throws {
        #expect(try exchange(StickyNode(pool, ports: [1], backend: backend, isClustered: true)) == (true, true))
    }

    @Test(arguments: [("keepalive: 32", 1, true), ("algorithm: random", 2, true), ("algorithm: random", 1, false)])
    func keeps_it_otherwise(pool: String, limit: Int, isClustered: Bool) throws {
        let node = try StickyNode(pool, ports: [1], backend: ", max_connections: \(limit)", isClustered: isClustered)
        #expect(try exchange(node) == (false, false))
    }

    @Test func keeps_a_connection_that_holds_a_login() throws {
        let node = try StickyNode("algorithm: random", ports: [1], backend: ", max_connections: 1", isClustered: true)
        #expect(try exchange(node, headers: "Authorization: NTLM TlRMTVNTUAAB\r\n") == (false, false))
    }
}
