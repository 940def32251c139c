import TestTraits
import Testing

@testable import Harness

@Suite("WebSockets", .sockets)
struct WebSocketTests {
    @Test("messages of all lengths pass in both directions, and the endpoints handle closing")
    func echo() async throws {
        let backend = try Backend.echoing()
        try await serve(backend) { node in
            let client = try node.client()
            let socket = try client.webSocket("/chat?room=1")
            for count in [0, 1, 125, 126, 65_535, 65_536, 300_000] {
                let frame = WebSocket.Frame(kind: .binary, payload: (0..<count).map { UInt8(truncatingIfNeeded: $0) })
                try socket.send(frame)
                #expect(try socket.next() == frame, "\(count) bytes")
            }
            try socket.send(.init(kind: .ping, payload: [1, 2]))
            #expect(try socket.next() == .init(kind: .pong, payload: [1, 2]))
            let goodbye = WebSocket.Frame(kind: .close, payload: [3, 232])
            try socket.send(goodbye)
            #expect(try socket.next() == goodbye)
            #expect(try client.hasEnded())
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
            let request = try #require(backend.requests.first)
            #expect(request.target == "/chat?room=1" && request["x-forwarded-for"] == "127.0.0.1")
            #expect(request.values("connection") == ["Upgrade"] && request.values("upgrade") == ["websocket"])
        }
    }

    @Test("data sent before the upgrade completes belongs to the WebSocket")
    func earlyMessages() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            try latch.wait()
            try connection.send(WebSocket.response(to: request))
            try connection.echo()
        }
        try await serve(backend) { node in
            let client = try node.client()
            let messages = ["GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n", "second", "third"]
            let socket = WebSocket(stream: client.stream, isClient: true)
            try client.send(Array(WebSocket.request().utf8) + socket.bytes(of: .text(messages[0])))
            try backend.record.wait("the request") { $0.requests.count == 1 }
            try socket.send(.text(messages[1]))
            latch.open()
            _ = try WebSocket.opened(on: client.stream)
            try socket.send(.text(messages[2]))
            for message in messages { #expect(try socket.next() == .text(message)) }
            #expect(backend.requests.count == 1)
        }
    }

    @Test(
        "a declined upgrade gets a normal response, and following bytes are the next request",
        arguments: [0, 1]
    )
    func refused(keepalive: Int) async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                try connection.send(
                    request.target == "/ws" ? RawResponse.status("426 Upgrade Required") : RawResponse.ok()
                )
            }
        }
        try await serve(backend, pool: "keepalive: \(keepalive)") { node in
            let client = try node.client()
            try client.send(WebSocket.request("/ws") + Request.get("/next"))
            let response = try client.response()
            #expect(response.status == 426 && response["connection"] == nil)
            #expect(try client.response().status == 200)
            #expect(try client.get("/last").status == 200)
            #expect(backend.requests.first?.values("connection") == ["Upgrade"])
            // A declined upgrade keeps the backend connection reusable.
            #expect(backend.record.now.connections == (keepalive == 1 ? 1 : 3))
        }
    }

    @Test("a handshake that a backend aborts is retried on another")
    func retried() async throws {
        let broken = try Backend { connection in _ = try connection.request() }
        let good = try Backend.echoing()
        try await serve(broken, good, pool: "passive_health: off") { node async throws in
            for _ in 0..<4 { #expect(try node.client().webSocket().exchange("hello") == .text("hello")) }
            #expect(broken.requests.count >= 1)
        }
    }

    @Test("a sticky cookie comes with the handshake")
    func sticky() async throws {
        let backends = [try Backend.echoing(), try Backend.echoing()]
        let list = backends.map { "\"\($0.address)\"" }.joined(separator: ", ")
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main: {backends: [\(list)], sticky: {cookie: {ttl: 1h}}}
            """
        try await serve(yaml: yaml, stopping: backends) { node in
            let response = try node.exchange(WebSocket.request())
            let cookie = try #require(response.cookie())
            #expect(response.status == 101)
            for _ in 0..<4 { #expect(try node.exchange(WebSocket.request("/", "Cookie: \(cookie)")).status == 101) }
            #expect(Set(backends.map(\.requests.count)) == [0, 5])
        }
    }

    @Test("handshakes are not mirrored")
    func mirrored() async throws {
        let (main, shadow) = (try Backend.echoing(), try Backend.responding())
        let routes = ["{mirror: {pool: shadow}, pool: main}"]
        try await serve(routes: routes, pools: ["main": main, "shadow": shadow]) { node in
            #expect(try node.client().webSocket("/ws").exchange("hello") == .text("hello"))
            #expect(try node.get("/plain").status == 426)
            try shadow.record.wait("the copy") { !$0.requests.isEmpty }
            #expect(shadow.record.now.targets == ["/plain"])
        }
    }
}
