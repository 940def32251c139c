import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import EventLoops
@testable import Proxy

/// Input that reaches a backend connection just before a request; worker 0 owns the connection, and worker 1 borrows it.
@Suite(.sockets) struct RelayRaceTests {
    private static let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let body = "1\r\na\r\n1\r\nb\r\n0\r\n\r\n"
    private static let post = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n" + body
    private static let empty = "HTTP/1.1 204 No Content\r\n\r\n"

    private func harness(_ keys: String = "") throws -> ProxyHarness {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: [{address: "192.0.2.9:1", max_connections: 1}], retries: {attempts: 1}\(keys)}}
            """
        return try ProxyHarness(Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }, workers: 2)
    }

    private func connect(_ harness: ProxyHarness) throws -> FakeConnection {
        try harness.client().send(Self.get)
        harness.settle()
        return try #require(try harness.accept())
    }

    @Test(arguments: [(0, "close"), (1, "close"), (1, "surplus")], [0, 1])
    func a_post_moves_to_a_new_connection(race: (worker: Int, input: String), earlierRequests: Int) throws {
        let harness = try harness()
        defer { harness.end() }
        // The harness delivers the input of older connections first.
        let client = try harness.client(worker: race.worker)
        let stale = try connect(harness)
        for _ in 0..<earlierRequests {
            stale.send(Self.empty)
            client.send(Self.get)
            harness.settle()
        }
        stale.send(Self.empty)
        harness.settle()
        _ = (client.takeText(), stale.takeText())
        if race.input == "close" {
            stale.finish()
        } else {
            stale.send("HTTP/1.1 410 Gone\r\nContent-Length: 0\r\n\r\n")
        }
        client.send(Self.post)
        harness.settle()
        #expect(stale.isClosed && stale.text == "" && client.text == "")
        let fresh = try #require(try harness.accept())
        #expect(fresh.text.hasPrefix("POST / ") && fresh.text.hasSuffix("\r\n\r\n" + Self.body))
        fresh.send(Self.empty)
        harness.settle()
        #expect(client.text.hasPrefix("HTTP/1.1 204 ") && harness.inFlight == [0])
        #expect(harness.pool.backends[0].shared.connections.openCount == 1)
    }

    @Test func an_unsent_post_does_not_return_to_a_backend_that_was_drained_meanwhile() throws {
        let harness = try harness()
        defer { harness.end() }
        let stale = try connect(harness)
        let client = try harness.client(worker: 1)
        client.send(Self.get)
        for _ in 0..<2 {
            stale.send(Self.empty)
            harness.settle()
        }
        _ = (client.takeText(), stale.takeText())
        stale.finish()
        client.send(Self.post)
        _ = client.deliver()
        #expect(harness.inFlight == [1])
        harness.drain([0])
        #expect(stale.text == "" && harness.connector.pendingConnects.isEmpty && harness.inFlight == [0])
    }

    @Test(arguments: 0..<8, [false, true])
    func a_post_survives_a_goaway_unless_it_was_written(hops: Int, closes: Bool) throws {
        let harness = try harness(", protocol: h2")
        defer { harness.end() }
        let old = SimulatedHTTP2Peer(try connect(harness), isServer: true)
        old.read()
        old.begin([":status": "204"], on: 1, isLast: true)
        harness.settle()
        let client = try harness.client(worker: 1)
        client.send(Self.post)
        _ = client.deliver()
        // The GOAWAY arrives after this many rounds of tasks, while the stream is on its way between the workers.
        func retire(after hops: Int) {
            guard hops == 0 else { return harness.loop.assumeIsolated().execute { retire(after: hops - 1) } }
            // A real event loop flushes before it reads.
            for connection in harness.pool.backends[0].http2Connections { connection.flushSession() }
            old.read()
            old.goAway()
            if closes { old.wire.finish() }
            while old.wire.deliver() {}
        }
        retire(after: hops)
        harness.settle()
        guard old.streams[3] == nil else { return #expect(harness.connector.pendingConnects.isEmpty && hops > 2) }
        let new = SimulatedHTTP2Peer(try #require(try harness.accept()), isServer: true)
        new.read()
        #expect(new.streams[1]?.isRemoteClosed == true && client.text == "" && old.wire.isClosed)
    }
}
