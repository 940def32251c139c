import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

/// Buffered chunked requests get a `Content-Length`, since many applications cannot read chunked bodies.
@Suite("Content-Length of buffered request bodies", .sockets) struct RequestBufferingTests {
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
    private static let head = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
    /// The two causes of buffering: the pool's setting, and a route that inspects the body.
    private static let reasons = [
        (listener: "pool: web", pool: ", request_buffering: true"),
        (listener: "routes: [{match: {body: {regex: gold}}, pool: other}, {pool: web}]", pool: ""),
    ]

    private func harness(_ reason: (listener: String, pool: String)) throws -> ProxyHarness {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", \(reason.listener)}}
            pools:
              web: {backends: ["192.0.2.9:1"]\(reason.pool)}
              other: {backends: ["192.0.2.9:2"]}
            """
        return try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
    }

    private func end(_ harness: ProxyHarness) {
        harness.end()
        #expect(
            harness.inFlight == [0] && harness.worker.inFlightCount == 0
                && harness.worker.requestBufferUsage.bufferedBytes == 0
        )
    }

    @Test("Content-Length replaces chunked encoding, and a pipelined request is preserved", arguments: 0..<2)
    func chunks(reason: Int) throws {
        let harness = try self.harness(Self.reasons[reason])
        let client = try harness.client()
        for part in [
            Self.head + "5\r\nhel", "lo\r\n6;a=b\r\n world\r\n",
            "0\r\n\r\nGET /next HTTP/1.1\r\nHost: a\r\n\r\n",
        ] {
            #expect(harness.connector.pendingConnects.isEmpty)
            client.send(part)
            harness.settle()
        }
        let backend = try #require(try harness.accept())
        #expect(backend.text.contains("\r\nContent-Length: 11\r\n") && !backend.text.contains("chunked"))
        #expect(backend.takeText().hasSuffix("\r\n\r\nhello world"))
        backend.send(Self.ok)
        harness.settle()
        #expect(backend.takeText().hasPrefix("GET /next "))
        backend.send(Self.ok)
        harness.settle()
        #expect(client.takeText().ranges(of: "HTTP/1.1 200 ").count == 2)
        self.end(harness)
    }

    @Test("a body with trailers stays chunked", arguments: 0..<2)
    func trailers(reason: Int) throws {
        let harness = try self.harness(Self.reasons[reason])
        let client = try harness.client()
        client.send(Self.head + "5\r\nhello\r\n0\r\nA: b\r\n\r\n")
        harness.settle()
        let backend = try #require(try harness.accept())
        #expect(backend.text.contains("\r\nTransfer-Encoding: chunked\r\n") && !backend.text.contains("Content-Length"))
        #expect(backend.text.hasSuffix("hello\r\n0\r\nA: b\r\n\r\n"))
        backend.send(Self.ok)
        harness.settle()
        #expect(client.takeText().hasSuffix("ok"))
        self.end(harness)
    }

    @Test("a request that a rate limit delays after routing keeps its body")
    func delayed() throws {
        let limit = ", rate_limit: {requests: 1, burst: 2, max_delay: 5s}"
        let harness = try self.harness((listener: Self.reasons[1].listener + limit, pool: ""))
        for _ in 0..<2 {
            try harness.client().send(Self.head + "5\r\nhello\r\n0\r\n\r\n")
            harness.settle()
        }
        #expect(try harness.accept() != nil && harness.connector.pendingConnects.isEmpty)
        harness.advanceTime(.milliseconds(1_100))
        #expect(try harness.accept()?.text.hasSuffix("\r\n\r\nhello") == true)
        self.end(harness)
    }

    @Test("an empty body gets Content-Length 0", arguments: 0..<2)
    func empty(reason: Int) throws {
        let harness = try self.harness(Self.reasons[reason])
        let client = try harness.client()
        client.send(Self.head + "0\r\n\r\n")
        harness.settle()
        let backend = try #require(try harness.accept())
        #expect(backend.text.contains("\r\nContent-Length: 0\r\n") && backend.text.hasSuffix("\r\n\r\n"))
        backend.send(Self.ok)
        harness.settle()
        #expect(client.takeText().hasSuffix("ok") && !client.isClosed)
        self.end(harness)
    }

    @Test("a mirrored request also gets Content-Length", arguments: ["5\r\nhello\r\n", ""])
    func mirror(chunks: String) throws {
        let route = "routes: [{mirror: {pool: other}, pool: web}]"
        let harness = try self.harness((listener: route, pool: ", request_buffering: true"))
        let client = try harness.client()
        client.send(Self.head + chunks + "0\r\n\r\n")
        harness.settle()
        let backend = try #require(try harness.accept(port: 1))
        let copy = try #require(try harness.accept(port: 2))
        for wire in [backend, copy] {
            #expect(wire.text.contains("\r\nContent-Length: \(chunks.isEmpty ? 0 : 5)\r\n"))
            #expect(
                wire.text.hasSuffix(chunks.isEmpty ? "\r\n\r\n" : "\r\n\r\nhello") && !wire.text.contains("chunked")
            )
            wire.send(Self.ok)
        }
        harness.settle()
        #expect(client.takeText().hasSuffix("ok"))
        self.end(harness)
    }
}
