import TestTraits
import Testing

@testable import Backends
@testable import Proxy

/// What a sticky session does while its backend is at `max_connections`.
@Suite(.sockets) struct FullBackendTests {
    /// A node with two backends of one slot each, and a session that holds the slot of `home`.
    private struct Site {
        let node: StickyNode
        let home: Int
        let running: FakeConnection
        private let kind: String
        private var cookie: String = ""
        var other: Int { 3 - self.home }

        init(_ kind: String, _ keys: String = "", queue: String = "timeout: 1s") throws {
            let node = try StickyNode(
                "sticky: {\(kind)\(keys)}, queue: {\(queue)}",
                ports: [1, 2],
                backend: ", max_connections: 1",
                workers: 2
            )
            let client = try kind.contains("client_ip") ? node.harness.client() : node.send(1)
            node.harness.settle()
            (self.node, self.kind, self.home) = (node, kind, try #require(node.pendingPorts.first))
            self.running = try #require(try node.harness.accept())
            guard kind.contains("cookie") else { return }
            self.running.send("HTTP/1.1 200 OK\r\nContent-Length: 1\r\nConnection: close\r\n\r\n")
            node.harness.settle()
            let value = try #require(client.text.firstMatch(of: #/[Cc]ookie: ([^;]+)/#)).output.1
            self.cookie = "Cookie: \(value)\r\n"
        }

        /// Sends another request or connection of the session, on the other event loop.
        @discardableResult
        func send() throws -> FakeConnection {
            defer { self.node.harness.settle() }
            return try self.kind.contains("client_ip")
                ? self.node.harness.client(worker: 1) : self.node.send(1, headers: self.cookie, worker: 1)
        }
    }

    private static let kinds: [String] = ["cookie: {}", "table: {key: '${query:room}'}", "table: {key: client_ip}"]

    @Test(arguments: kinds) func a_session_waits_and_moves_at_the_timeout(kind: String) throws {
        let site = try Site(kind)
        let client = try site.send()
        site.node.harness.advanceTime(.milliseconds(900))
        #expect(site.node.pendingPorts.isEmpty)
        site.node.harness.advanceTime(.milliseconds(200))
        #expect(site.node.pendingPorts == [site.other] && client.text.isEmpty && !client.isClosed)
        #expect(site.node.harness.pool.shared.queuedRequestCount == 0)
    }

    @Test(arguments: kinds.prefix(2)) func a_session_gets_the_slot_that_its_backend_frees(kind: String) throws {
        let site = try Site(kind)
        try site.send()
        if kind.contains("cookie") { site.running.send("x") } else { site.node.respond(on: site.running) }
        site.node.harness.settle()
        #expect(site.node.pendingPorts == [site.home])
    }

    @Test(arguments: kinds, [0, 1]) func a_session_moves_if_the_queue_is_full(kind: String, limit: Int) throws {
        let site = try Site(kind, queue: "limit: \(limit)")
        for _ in 0..<limit { try site.send() }
        #expect(site.node.pendingPorts.isEmpty)
        try site.send()
        #expect(site.node.pendingPorts == [site.other])
    }

    @Test(arguments: kinds) func a_session_that_moves_waits_for_any_backend(kind: String) throws {
        let site = try Site(kind)
        var clients = [try site.send()]
        site.node.harness.advanceTime(.milliseconds(300))
        clients.append(try site.send())
        site.node.harness.advanceTime(.milliseconds(1_100))
        #expect(site.node.pendingPorts == [site.other])
        let backend = try #require(try site.node.harness.accept())
        site.node.harness.advanceTime(.milliseconds(500))
        #expect(clients.allSatisfy { $0.text.isEmpty && !$0.isClosed && !$0.isOutputEnded })
        if kind.contains("client_ip") { clients[0].close() } else { site.node.respond(on: backend) }
        backend.close()
        site.node.harness.settle()
        #expect(site.node.pendingPorts == [site.other] && site.node.harness.pool.shared.queuedRequestCount == 0)
    }

    @Test func a_request_fails_at_the_second_timeout_if_all_backends_are_full() throws {
        let site = try Site("cookie: {}")
        let client = try site.send()
        try site.node.send(nil)
        #expect(try site.node.harness.accept(port: site.other) != nil)
        site.node.harness.advanceTime(.milliseconds(1_100))
        #expect(client.text.isEmpty)
        site.node.harness.advanceTime(.milliseconds(1_100))
        #expect(client.text.hasPrefix("HTTP/1.1 503") && site.node.harness.pool.shared.queuedRequestCount == 0)
    }

    @Test(arguments: kinds) func explicit_values_only_wait_or_only_move(kind: String) throws {
        let (waits, moves) = (try Site(kind, ", on_full: wait"), try Site(kind, ", on_full: move"))
        let client = try waits.send()
        try moves.send()
        waits.node.harness.advanceTime(.milliseconds(1_100))
        #expect(waits.node.pendingPorts.isEmpty)
        #expect(client.text.hasPrefix("HTTP/1.1 503") || client.isClosed || client.isOutputEnded)
        #expect(moves.node.pendingPorts == [moves.other])
    }
}
