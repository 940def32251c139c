import Backends
import TestSupport
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// The backend that gets a request after an HTTP/2 backend has refused it.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct RefusedStreamTests {
    private static let hash = "protocol: h2, algorithm: consistent_hash, hash_key: path"

    /// Accepts the next backend connection, lets `act` treat its first stream, and returns its port.
    private func serve(_ node: StickyNode, _ act: (SimulatedHTTP2Peer) -> Void) throws -> Int {
        let port = try #require(node.pendingPorts.first)
        let backend = SimulatedHTTP2Peer(try #require(try node.harness.accept()), isServer: true)
        node.harness.settle()
        backend.read()
        act(backend)
        node.harness.settle()
        return port
    }

    private func refuse(_ backend: SimulatedHTTP2Peer) { backend.goAway(lastStream: 0) }

    private func respond(_ backend: SimulatedHTTP2Peer) { backend.begin([":status": "204"], on: 1, isLast: true) }

    @Test(arguments: [true, false])
    func another_backend_gets_the_request(isGoAway: Bool) throws {
        let node = try StickyNode(Self.hash, ports: [1, 2])
        let client = try node.send(nil)
        let first = try self.serve(node) { if isGoAway { self.refuse($0) } else { $0.reset(1, code: 7) } }
        #expect(try self.serve(node, self.respond) != first)
        #expect(client.text.hasPrefix("HTTP/1.1 204 "))
    }

    @Test(arguments: [true, false])
    func a_refused_stream_is_a_failure_unless_the_connection_is_closing(isGoAway: Bool) throws {
        let node = try StickyNode(Self.hash, ports: [1])
        try node.send(nil)
        _ = try self.serve(node) { if isGoAway { self.refuse($0) } else { $0.reset(1, code: 7) } }
        #expect(node.harness.pool.backends[0].counts.failures == (isGoAway ? 0 : 1))
    }

    @Test(arguments: [UInt8(1), 2, 3], ["", ", retries: off"])
    func a_stream_refused_at_the_limit_is_no_failure(limit: UInt8, retries: String) throws {
        let node = try StickyNode(Self.hash + retries, ports: [1])
        for _ in 0..<2 { try node.send(nil) }
        let maxConcurrentStreamsFrame: [UInt8] = [0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, limit]
        _ = try self.serve(node) { backend in
            backend.wire.send(maxConcurrentStreamsFrame)
            backend.reset(3, code: 7)
        }
        #expect(node.harness.pool.backends[0].counts.failures == (limit > 2 ? 1 : 0))
    }

    @Test(arguments: [[1], [1, 2]])
    func the_last_backend_gets_the_request_again(ports: [Int]) throws {
        let node = try StickyNode(Self.hash, ports: ports)
        let client = try node.send(nil)
        for _ in ports { _ = try self.serve(node, self.refuse) }
        _ = try self.serve(node, self.respond)
        #expect(client.text.hasPrefix("HTTP/1.1 204 "))
    }

    @Test func a_sticky_session_moves_only_for_the_last_attempt() throws {
        let node = try StickyNode("protocol: h2, " + StickyNode.table, ports: [1, 2])
        try node.send(1)
        let home = try self.serve(node) { backend in
            self.respond(backend)
            backend.goAway(lastStream: 1)
        }
        let client = try node.send(1)
        let ports = [
            try self.serve(node, self.refuse), try self.serve(node, self.refuse), try self.serve(node, self.refuse),
            try self.serve(node, self.respond),
        ]
        #expect(ports == [home, home, home, 3 - home])
        #expect(client.text.hasPrefix("HTTP/1.1 204 "))
    }
}
