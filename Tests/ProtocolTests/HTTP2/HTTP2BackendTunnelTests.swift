import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Tunnels over HTTP/2 to backends", .sockets)
struct HTTP2BackendTunnelTests {
    /// An echo backend whose `settings` may enable extended CONNECT.
    private func backend(_ settings: KeyValuePairs<Int, Int>, _ requestHeaders: Monitor<TestHeaderList?>) throws
        -> Backend
    {
        let settings = Dictionary(uniqueKeysWithValues: settings.map { ($0, $1) })
        return try Backend { connection in
            let frames = try RawHTTP2Peer(serving: connection.stream, settings: [8: settings[8] ?? 0])
            while let stream = try frames.nextRequest() {
                let fields = frames.partial(on: stream).headers
                requestHeaders.update { $0 = fields }
                if fields?.first(name: ":path") == "/forbidden" {
                    try frames.begin([":status": "403"], stream: stream)
                    continue
                }
                try frames.begin([":status": "200", "x-a": "b"], stream: stream, isLast: false)
                let body = try frames.response(on: stream).body
                try frames.sendAll(body + Array("!".utf8), on: stream, isLast: true)
            }
        }
    }

    @Test("HTTP/1.1 and HTTP/2 clients can tunnel to a backend with extended CONNECT")
    func bothVersions() async throws {
        let requestHeaders = Monitor<TestHeaderList?>(nil)
        try await serve(backend([8: 1], requestHeaders), pool: "protocol: h2") { node in
            let old = try node.client()
            // This verifies Sec-WebSocket-Accept too.
            _ = try old.webSocket("/a?b=1")
            let fields = try #require(requestHeaders.now)
            #expect(fields.first(name: ":method") == "CONNECT" && fields.first(name: ":protocol") == "websocket")
            #expect(fields.first(name: ":path") == "/a?b=1" && fields.first(name: ":scheme") == "http")
            #expect(fields.first(name: "sec-websocket-version") == "13")
            for name in ["upgrade", "connection"] { #expect(!fields.contains(name: name)) }
            try old.send("hello")
            old.finish()
            #expect(try old.stream.readToEnd() == Array("hello!".utf8))

            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(HTTP2TunnelTests.connect(), isLast: false)
            try client.sendData("hello", on: stream, isLast: true)
            let response = try client.response(on: stream)
            #expect(response.status == 200 && response["x-a"] == "b" && response.text == "hello!")
            #expect(try node.exchange(WebSocket.request("/forbidden")).status == 403)
        }
    }

    @Test("a backend without extended CONNECT gets an HTTP/1.1 upgrade")
    func overText() async throws {
        let backend = try Backend { connection in
            // The node's first connection uses HTTP/2, and later ones fall back.
            guard connection.index > 0 else {
                _ = try? RawHTTP2Peer(serving: connection.stream, settings: [8: 0]).nextRequest()
                return
            }
            guard let request = try connection.request() else { return }
            try connection.send(WebSocket.response(to: request))
            try connection.send(connection.stream.readToEnd() + Array("!".utf8))
        }
        try await serve(backend, pool: "protocol: h2") { node in
            for _ in 0..<2 {
                let client = try node.client()
                _ = try client.webSocket()
                try client.send("hello")
                client.finish()
                #expect(try client.stream.readToEnd() == Array("hello!".utf8))
            }
            #expect(backend.record.now.connections == 3)
        }
    }

    @Test("no stream is opened to a backend without any tunnel support")
    func notAnnounced() async throws {
        let requestHeaders = Monitor<TestHeaderList?>(nil)
        try await serve(backend([:], requestHeaders), pool: "protocol: h2") { node async throws in
            // The connection closes, since further bytes may belong to the requested protocol.
            #expect(
                try node.exchange(WebSocket.request()).mismatches(asLocal: 501, "http_request_error", closes: true)
                    == []
            )
            let client = try RawHTTP2Peer(node.endpoint)
            let stream = try client.begin(HTTP2TunnelTests.connect(), isLast: false)
            #expect(try client.response(on: stream).status == 501)
            #expect(requestHeaders.now == nil)
        }
    }

    @Test("HTTP/2 between two nodes is transparent to a WebSocket")
    func throughANode() async throws {
        let backend = try Backend.echoing()
        try await serveByTwoNodes(backend) { node in
            let client = try node.client()
            let socket = try client.webSocket("/chat")
            for count in [0, 126, 300_000] {
                let frame = WebSocket.Frame(kind: .binary, payload: (0..<count).map { UInt8(truncatingIfNeeded: $0) })
                try socket.send(frame)
                #expect(try socket.next() == frame, "\(count) bytes")
            }
            try socket.send(.init(kind: .close, payload: []))
            #expect(try socket.next() == .init(kind: .close, payload: []))
            #expect(try client.hasEnded())
            client.close()
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
        }
    }

    @Test("a backend abort closes the client connection after delivering its data")
    func backendBreaks() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            try connection.send(WebSocket.response(to: request) + "half a mess")
            try latch.wait()
            connection.reset()
        }
        try await serveByTwoNodes(backend) { node in
            let client = try node.client()
            _ = try client.webSocket()
            #expect(try client.stream.read(11) == Array("half a mess".utf8))
            latch.open()
            #expect(try client.hasEnded())
        }
    }
}
