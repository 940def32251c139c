import TestTraits
import Testing

@testable import Backends
@testable import Proxy

@Suite(.sockets) struct LearnedIdleTimeoutTests {
    private func makeNode(_ backend: String = "") throws -> StickyNode {
        try StickyNode("algorithm: round_robin", ports: [1], backend: backend, workers: 2)
    }

    /// Sends a POST after an idle time, and returns the client.
    private func send(_ node: StickyNode, after milliseconds: Int, worker: Int = 0) throws -> FakeConnection {
        node.harness.advanceTime(.milliseconds(milliseconds))
        let client = try node.harness.client(worker: worker)
        client.send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx")
        node.harness.settle()
        return client
    }

    /// Completes a POST after an idle time, and returns its backend connection.
    @discardableResult
    private func post(_ node: StickyNode, after milliseconds: Int = 0, worker: Int = 0) throws -> FakeConnection {
        let client = try send(node, after: milliseconds, worker: worker)
        try node.harness.accept()
        let backend = try #require(node.harness.wires.first { $0.text.hasPrefix("POST") })
        _ = backend.takeText()
        backend.send("HTTP/1.1 204 No Content\r\n\r\n")
        node.harness.settle()
        #expect(client.text.hasPrefix("HTTP/1.1 204"))
        return backend
    }

    private func closeIdleConnection(_ node: StickyNode, after milliseconds: Int) throws {
        let backend = try post(node)
        node.harness.advanceTime(.milliseconds(milliseconds))
        backend.finish()
        node.harness.settle()
    }

    @Test(arguments: [(0, 0), (1, 1), (1, 0)], ["", ", max_connections: 1"])
    func no_event_loop_uses_a_connection_that_is_about_to_close(loops: (Int, Int), limit: String) throws {
        let node = try makeNode(limit)
        try closeIdleConnection(node, after: 5_000)
        let old = try post(node, worker: loops.0)
        #expect(try post(node, after: 3_900, worker: loops.0) === old)
        #expect(try post(node, after: 4_950, worker: loops.1) !== old)
        #expect(limit.isEmpty || old.isClosed)
    }

    @Test func a_close_that_crosses_a_request_is_learned_and_the_request_is_not_repeated() throws {
        let node = try makeNode()
        let first = try post(node)
        let client = try send(node, after: 2_000)
        _ = first.takeText()
        first.finish()
        node.harness.settle()
        #expect(client.text.hasPrefix("HTTP/1.1 502") && node.pendingPorts.isEmpty)
        let second = try post(node)
        #expect(try post(node, after: 2_000) !== second)
    }

    @Test(arguments: [0, 50, 300, 8_000]) func a_close_at_another_time_does_not_limit_reuse(time: Int) throws {
        let node = try makeNode()
        try closeIdleConnection(node, after: time)
        let backend = try post(node)
        for idle in [0, 50, 100, 1_000, 3_000, 20_000] { #expect(try post(node, after: idle) === backend) }
    }

    @Test(arguments: [300, 5_000]) func a_timeout_that_no_longer_applies_is_forgotten(time: Int) throws {
        let node = try makeNode()
        try closeIdleConnection(node, after: time)
        let old = try post(node)
        let new = try post(node, after: time)
        for _ in 0..<3 { #expect(try post(node, after: time) === new) }
        #expect(old !== new && old.isClosed)
    }

    @Test func a_restart_does_not_displace_the_timeout() {
        var timeouts = LearnedIdleTimeouts()
        for seconds: UInt64 in [60, 40, 30, 20, 10, 5, 2, 1] { timeouts.recordClose(after: seconds * 1_000_000_000) }
        #expect(timeouts.expectedClose(after: 59_900_000_000) == 61_000_000_000)
        #expect(timeouts.expectedClose(after: 40_000_000_000) == nil)
    }
}
