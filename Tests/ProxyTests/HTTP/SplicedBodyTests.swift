import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

@Suite("Bodies that bypass user space", .sockets, DedicatedThreadsTrait.cpuBound) struct SplicedBodyTests {
    private static let part = String(repeating: "x", count: 20_000)
    private static let get = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let post = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 60000\r\n\r\n"
    private static let head = "HTTP/1.1 200 OK\r\nContent-Length: 60000\r\n\r\n"

    private func run(
        _ request: String,
        pool: String = "",
        listener: String = "pool: main",
        _ script: (ProxyHarness, _ client: FakeConnection, _ backend: FakeConnection) throws -> Void
    ) throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", \(listener)}}
            pools: {main: {backends: ["192.0.2.9:1"]\(pool)}, other: {backends: ["192.0.2.9:3"]}}
            """
        let node = try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        defer { node.end() }
        let client = try node.client()
        self.send([request], from: client, on: node)
        try script(node, client, try #require(try node.accept()))
    }

    private func send(_ parts: [String], from wire: FakeConnection, on node: ProxyHarness) {
        for part in parts { wire.send(part) }
        node.settle()
    }

    @Test func both_bodies_are_counted_and_both_connections_are_reused() throws {
        try self.run(Self.post) { node, client, backend in
            self.send([Self.part, Self.part, Self.part], from: client, on: node)
            self.send([Self.head, Self.part, Self.part, Self.part], from: backend, on: node)
            #expect(client.splicedBytes == 40_000 && backend.splicedBytes == 60_000)
            #expect(node.worker.inFlightCount == 0 && node.pool.metrics.responseBytes == UInt64(client.bytes.count))
            self.send([Self.get], from: client, on: node)
            #expect(backend.text.contains("\r\n\r\n\(Self.part)\(Self.part)\(Self.part)GET / "))
        }
    }

    @Test(arguments: [true, false]) func each_read_restarts_the_timeout(isUpload: Bool) throws {
        let (request, listener) = (isUpload ? Self.post : Self.get, "pool: main, timeouts: {body: 2s}")
        try self.run(request, pool: ", timeouts: {idle: 2s}", listener: listener) { node, client, backend in
            let sender = isUpload ? client : backend
            self.send([isUpload ? "x" : Self.head], from: sender, on: node)
            for _ in 0..<2 {
                node.advanceTime(.milliseconds(1_500))
                self.send([Self.part], from: sender, on: node)
            }
            #expect(sender.splicedBytes == 40_000 && !backend.isClosed)
            node.advanceTime(.seconds(3))
            #expect(backend.isClosed)
        }
    }

    @Test func a_slow_client_pauses_the_backend() throws {
        try self.run(Self.get) { node, client, backend in
            self.send([Self.head], from: backend, on: node)
            client.pause()
            self.send([Self.part, Self.part, Self.part], from: backend, on: node)
            #expect(client.queuedBytes == 20_000)
            client.resume()
            node.settle()
            #expect(node.worker.inFlightCount == 0 && backend.splicedBytes == 60_000)
        }
    }

    @Test(arguments: ["routes: [{mirror: {pool: other}, pool: main}]", "pool: main, compression: true"])
    func a_filter_sees_the_body_that_it_needs(listener: String) throws {
        let isMirrored = listener.contains("mirror")
        let request = Self.post.replacing("Host: a", with: "Host: a\r\nAccept-Encoding: gzip")
        try self.run(request, listener: listener) { node, client, backend in
            self.send([Self.part, Self.part, Self.part], from: client, on: node)
            let head = Self.head.replacing("OK", with: "OK\r\nContent-Type: text/html")
            self.send([head, Self.part, Self.part, Self.part], from: backend, on: node)
            #expect((client.splicedBytes == 0) == isMirrored && (backend.splicedBytes == 0) != isMirrored)
        }
    }

    @Test func a_body_without_a_length_still_gets_its_framing() throws {
        try self.run(Self.get) { node, client, backend in
            self.send(["HTTP/1.1 200 OK\r\n\r\n", Self.part], from: backend, on: node)
            #expect(client.text.hasSuffix("\r\n\r\n4e20\r\n\(Self.part)\r\n"))
        }
    }

    @Test func a_websocket_keeps_track_of_its_frames() throws {
        let upgrade = "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n"
        try self.run("GET / HTTP/1.1\r\nHost: a\r\n" + upgrade) { node, client, backend in
            self.send(["HTTP/1.1 101 X\r\n" + upgrade], from: backend, on: node)
            let exchange = try #require((client.delegate as? ClientConnection)?.exchange)
            for (wire, header) in [(backend, [0x82, 126, 0x9C, 0x40]), (client, [0x82, 254, 0x9C, 0x40, 1, 2, 3, 4])] {
                wire.send(header.map(UInt8.init))
                self.send([Self.part], from: wire, on: node)
                #expect(!Tunnel.isBetweenFrames(exchange))
                self.send([Self.part], from: wire, on: node)
                #expect(Tunnel.isBetweenFrames(exchange) && wire.splicedBytes == 40_000)
            }
        }
    }
}
