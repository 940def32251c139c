import Base
import Dispatch
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

@Suite("Uploads that continue on disk", .sockets, DedicatedThreadsTrait.cpuBound) struct SpooledBodyTests {
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
    private static let chunked = "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
    /// Chunks of 40,000 bytes that all differ, and together exceed the request buffers of these tests.
    private static let chunks: [String] = (1_000..<1_020).map { String(repeating: "\($0)", count: 10_000) }
    private static let body = Self.chunks.joined()
    private static let sized = "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 800000\r\n\r\n"

    /// Runs a script on a node with little memory, and expects that nothing stays in use.
    private func run(
        pool: String = ", request_buffering: true",
        listener: String = "pool: main",
        directory: String? = nil,
        _ script: (ProxyHarness, FakeConnection) throws -> Void
    ) throws {
        let temporary = try TemporaryDirectory()
        let yaml = """
            node: {state_directory: \(directory ?? temporary.path)}
            listeners: {web: {address: "127.0.0.1:0", \(listener)}}
            pools: {main: {backends: ["192.0.2.9:1", "192.0.2.9:2"]\(pool)}, other: {backends: ["192.0.2.9:3"]}}
            """
        let node = try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        defer { withExtendedLifetime(temporary) { node.end() } }
        node.worker.requestBufferUsage.setLimit(200_000)
        try script(node, try node.client())
        for wire in node.wires { wire.close() }
        node.awaitDisk()
        #expect(node.heldResources == [] && node.worker.uploadSpool.usedBytes == 0)
    }

    private func send(_ parts: [String], from wire: FakeConnection, on node: ProxyHarness) {
        for part in parts { wire.send(part) }
        node.awaitDisk()
    }

    private func framed(_ chunks: [String]) -> [String] {
        chunks.map { "\(String($0.utf8.count, radix: 16))\r\n\($0)\r\n" }
    }

    private func accept(on node: ProxyHarness, port: Int? = nil, isPaused: Bool = false) throws -> FakeConnection {
        if isPaused { node.connector.pendingConnects.first?.wire.pause() }
        let backend = try #require(try node.accept(port: port))
        node.awaitDisk()
        return backend
    }

    private func hasBody(_ wire: FakeConnection, _ body: String = Self.body) -> Bool {
        wire.bytes.suffix(body.utf8.count + 4).elementsEqual("\r\n\r\n\(body)".utf8)
    }

    /// Occupies the spool's threads until the returned function is called.
    private func hangDisk(of node: ProxyHarness) -> () -> Void {
        let gate = DispatchSemaphore(value: 0)
        for _ in 0..<4 { node.worker.uploadSpool.queue.submit { gate.wait() } }
        return { for _ in 0..<4 { gate.signal() } }
    }

    @Test(arguments: [true, false]) func the_backend_gets_only_a_whole_body_with_its_length(isChunked: Bool) throws {
        try self.run { node, client in
            let parts =
                isChunked ? [Self.chunked] + self.framed(Self.chunks) + ["0\r\n\r\n"] : [Self.sized] + Self.chunks
            self.send(parts.dropLast(), from: client, on: node)
            #expect(node.connector.pendingConnects.isEmpty && node.worker.uploadSpool.usedBytes > 600_000)
            #expect(node.worker.requestBufferUsage.bufferedBytes < 200_000)
            self.send(parts.suffix(1) + ["GET /next HTTP/1.1\r\nHost: a\r\n\r\n"], from: client, on: node)
            let backend = try self.accept(on: node)
            #expect(self.hasBody(backend) && backend.text.prefix(500).contains("\r\nContent-Length: 800000\r\n"))
            self.send(["HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no"], from: backend, on: node)
            #expect(node.worker.uploadSpool.usedBytes == 0)
            self.send(["k"], from: backend, on: node)
            #expect(client.text.hasSuffix("ok") && !backend.isClosed && node.worker.inFlightCount == 1)
        }
    }

    @Test func a_broken_upload_reaches_no_backend() throws {
        try self.run { node, client in
            self.send([Self.sized] + Self.chunks.dropLast(), from: client, on: node)
            client.finish()
            node.awaitDisk()
            #expect(client.isClosed && node.connector.pendingConnects.isEmpty && node.worker.uploadSpool.usedBytes == 0)
        }
    }

    @Test func body_size_applies() throws {
        try self.run(listener: "pool: main, limits: {body_size: 500KiB}") { node, client in
            self.send([Self.chunked] + self.framed(Self.chunks), from: client, on: node)
            #expect(client.text.hasPrefix("HTTP/1.1 413") && node.connector.pendingConnects.isEmpty)
        }
    }

    @Test func trailers_are_filtered_and_keep_the_body_chunked() throws {
        try self.run { node, client in
            let head = Self.chunked.replacing("Host: a", with: "Host: a\r\nConnection: X-Hop")
            self.send([head] + self.framed(Self.chunks) + ["0\r\nX-Hop: 1\r\nX-Sum: 2\r\n\r\n"], from: client, on: node)
            let backend = try self.accept(on: node)
            #expect(self.hasBody(backend, "c3500\r\n\(Self.body)\r\n0\r\nX-Sum: 2\r\n\r\n"))
        }
    }

    @Test func a_retry_starts_again_and_an_early_response_closes_the_connection() throws {
        try self.run(pool: ", request_buffering: true, retries: {on: [503]}") { node, client in
            self.send([Self.sized] + Self.chunks, from: client, on: node)
            let first = try self.accept(on: node, isPaused: true)
            #expect(first.queuedBytes < 300_000)
            self.send(["HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n"], from: first, on: node)
            let second = try self.accept(on: node, isPaused: true)
            second.resume()
            node.awaitDisk()
            #expect(first.isClosed && self.hasBody(second))
        }
    }

    @Test func a_connection_with_a_partial_body_is_not_reused() throws {
        try self.run { node, client in
            self.send([Self.sized] + Self.chunks, from: client, on: node)
            let backend = try self.accept(on: node, isPaused: true)
            self.send([Self.ok], from: backend, on: node)
            #expect(backend.isClosed && client.text.hasSuffix("ok") && !client.isClosed)
        }
    }

    @Test func abort_on_close_does_not_truncate_a_body() throws {
        try self.run(pool: ", request_buffering: true, abort_on_close: true") { node, client in
            self.send([Self.sized] + Self.chunks, from: client, on: node)
            let backend = try self.accept(on: node, isPaused: true)
            client.finish()
            node.awaitDisk()
            backend.resume()
            node.awaitDisk()
            #expect(self.hasBody(backend))
        }
    }

    @Test func a_canceled_stream_does_not_truncate_the_body_of_a_script() throws {
        try self.run(pool: ", fastcgi: {root: /srv}") { node, wire in
            let client = SimulatedHTTP2Peer(wire, isServer: false)
            let id = client.request(
                [":method": "PUT", ":scheme": "http", ":path": "/", ":authority": "a"],
                body: Array(Self.body.utf8)
            )
            for _ in 0..<100 where node.connector.pendingConnects.isEmpty {
                node.awaitDisk()
                client.read()
            }
            let backend = try self.accept(on: node, isPaused: true)
            client.reset(id)
            node.awaitDisk()
            backend.resume()
            node.awaitDisk()
            #expect(backend.bytes.count > 800_000 && backend.bytes.suffix(8) == [1, 5, 0, 1, 0, 0, 0, 0])
            backend.send([1, 6, 0, 1, 0, 15, 0, 0] + "Status: 204\r\n\r\n".utf8)
            node.awaitDisk()
            #expect(node.worker.inFlightCount == 0 && !wire.isClosed)
        }
    }

    @Test(arguments: [true, false]) func a_body_outlasts_the_request_timeout_but_not_the_backends(reads: Bool) throws {
        let pool = ", request_buffering: true, timeouts: {idle: 10s}"
        try self.run(pool: pool, listener: "routes: [{timeouts: {request: 1s}, pool: main}]") { node, client in
            self.send([Self.sized] + Self.chunks, from: client, on: node)
            let backend = try self.accept(on: node, isPaused: true)
            node.advanceTime(.seconds(2))
            #expect(client.text.hasPrefix("HTTP/1.1 504") && (client.isClosed || client.isOutputEnded))
            node.worker.beginDraining()
            node.advanceTime(.seconds(2))
            #expect(!backend.isClosed && node.worker.inFlightCount == 1)
            if reads {
                backend.resume()
                node.awaitDisk()
                #expect(self.hasBody(backend))
                self.send([Self.ok], from: backend, on: node)
            } else {
                node.advanceTime(.seconds(11))
                #expect(backend.isClosed && node.connector.pendingConnects.isEmpty)
            }
            #expect(node.worker.inFlightCount == 0 && !client.text.hasSuffix("ok"))
        }
    }

    @Test(arguments: [true, false]) func a_stream_that_ends_early_truncates_no_body(timesOut: Bool) throws {
        try self.run(listener: "routes: [{timeouts: {request: 1s}, pool: main}]") { node, wire in
            let client = SimulatedHTTP2Peer(wire, isServer: false)
            let id = client.request(
                [":method": "PUT", ":scheme": "http", ":path": "/", ":authority": "a"],
                body: Array(Self.body.utf8)
            )
            for _ in 0..<100 where node.connector.pendingConnects.isEmpty {
                node.awaitDisk()
                client.read()
            }
            let backend = try self.accept(on: node, isPaused: true)
            if timesOut { node.advanceTime(.seconds(2)) } else { client.reset(id) }
            node.awaitDisk()
            backend.resume()
            node.awaitDisk()
            #expect(self.hasBody(backend))
            self.send([Self.ok], from: backend, on: node)
            #expect(node.worker.inFlightCount == 0 && !wire.isClosed)
        }
    }

    @Test func a_mirror_gets_the_whole_body() throws {
        try self.run(listener: "routes: [{mirror: {pool: other, body_size: 1MiB}, pool: main}]") { node, client in
            self.send([Self.chunked] + self.framed(Self.chunks), from: client, on: node)
            node.worker.requestBufferUsage.setLimit(8 << 20)
            self.send(["0\r\n\r\n"], from: client, on: node)
            #expect(node.connector.pendingConnects.count == 1)
            let backend = try self.accept(on: node)
            #expect(try self.hasBody(backend) && self.hasBody(self.accept(on: node, port: 3)))
        }
    }

    @Test(arguments: [true, false]) func without_a_disk_memory_is_the_limit(fits: Bool) throws {
        try self.run(directory: "/nonexistent") { node, client in
            node.worker.requestBufferUsage.setLimit(fits ? 2 << 20 : 500_000)
            node.worker.requestBufferUsage.setGrant(0)
            self.send([Self.sized] + Self.chunks, from: client, on: node)
            #expect(client.text.hasPrefix("HTTP/1.1 503") == !fits && node.connector.pendingConnects.isEmpty == !fits)
            guard fits else { return }
            let backend = try self.accept(on: node)
            #expect(self.hasBody(backend))
        }
    }

    @Test(arguments: [0, 1 << 30]) func queued_bodies_that_routing_has_read_count_toward_the_limit(grant: Int) throws {
        let routes = "routes: [{match: {body: {json_pointer: /a, equals: b}}, pool: other}, {pool: main}]"
        let pool = ", max_connections: 1, queue: {limit: 200}, algorithm: ip_hash"
        let spaces = String(repeating: " ", count: 40_000)
        let parts = ["PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 80002\r\n\r\n[", spaces, spaces, "]"]
        try self.run(pool: pool, listener: routes, directory: "/nonexistent") { node, first in
            node.worker.requestBufferUsage.setLimit(1_000_000)
            node.worker.requestBufferUsage.setGrant(grant)
            self.send(parts, from: first, on: node)
            let backend = try self.accept(on: node)
            var clients = [first]
            while clients.count < 20, clients.last?.text.isEmpty == true {
                let client = try node.client()
                self.send(parts, from: client, on: node)
                clients.append(client)
            }
            #expect(clients.removeLast().text.hasPrefix("HTTP/1.1 503") && clients.count > 2)
            #expect(node.worker.requestBufferUsage.bufferedBytes <= 1_000_000)
            for client in clients {
                #expect(self.hasBody(backend, "[\(spaces)\(spaces)]"))
                self.send([Self.ok], from: backend, on: node)
                #expect(client.text.hasPrefix("HTTP/1.1 200"))
            }
        }
    }

    @Test func a_hung_disk_pauses_the_client_and_is_not_its_fault() throws {
        try self.run(listener: "pool: main, timeouts: {body: 1s}") { node, client in
            let resume = self.hangDisk(of: node)
            defer { resume() }
            for part in [Self.sized] + Self.chunks { client.send(part) }
            node.settle()
            #expect(node.worker.requestBufferUsage.bufferedBytes < 250_000 && client.text.isEmpty)
            node.advanceTime(.seconds(2))
            #expect(client.text.hasPrefix("HTTP/1.1 503") && node.worker.requestBufferUsage.bufferedBytes == 0)
        }
    }

    @Test(arguments: [("private", 3), ("public", 1)]) func a_large_body_selects_its_pool(model: String, port: Int)
        throws
    {
        let routes = "routes: [{match: {body: {json_pointer: /model, equals: private}}, pool: other}, {pool: main}]"
        try self.run(pool: "", listener: routes) { node, client in
            let chunks = [#"{"text": ""#] + Self.chunks + [#"", "model": "\#(model)"}"#]
            self.send([Self.chunked] + self.framed(chunks) + ["0\r\n\r\n"], from: client, on: node)
            #expect(node.connector.pendingConnects.map { $0.port == 3 } == [port == 3])
            let backend = try self.accept(on: node)
            #expect(self.hasBody(backend, chunks.joined()))
        }
    }

    @Test(arguments: [true, false]) func a_body_that_cannot_match_is_buffered_only_for_its_pool(buffers: Bool) throws {
        let routes = "routes: [{match: {body: {json_pointer: /model, equals: private}}, pool: other}, {pool: main}]"
        try self.run(pool: ", request_buffering: \(buffers)", listener: routes) { node, client in
            self.send([Self.sized, "PNG"], from: client, on: node)
            #expect(node.connector.pendingConnects.isEmpty == buffers && client.text.isEmpty)
        }
    }
}
