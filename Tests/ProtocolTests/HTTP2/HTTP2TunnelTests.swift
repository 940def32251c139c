import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Tunnels over HTTP/2 from clients", .sockets)
struct HTTP2TunnelTests {
    private static let admin = "admin: {address: \"127.0.0.1:0\"}"

    /// Returns an extended CONNECT request (RFC 8441 section 4).
    static func connect(_ path: String = "/", to name: String = "websocket", _ more: (String, String)...)
        -> TestHeaderList
    {
        var fields = RawHTTP2Peer.request("CONNECT", path, (":protocol", name), ("sec-websocket-version", "13"))
        for (name, value) in more { fields.add(name: name, value: value) }
        return fields
    }

    /// Returns a client that accepts all incoming data.
    private func client(_ node: RunningNode) throws -> RawHTTP2Peer {
        let client = try RawHTTP2Peer(node.endpoint, settings: [4: Int(Int32.max)])
        try client.grantAll()
        return client
    }

    /// Opens a tunnel.
    private func open(_ client: RawHTTP2Peer) throws -> Int {
        let stream = try client.begin(Self.connect(), isLast: false)
        try client.read { $0.partial(on: stream).headers != nil }
        #expect(client.partial(on: stream).status == 200)
        return stream
    }

    /// Returns a backend that accepts a WebSocket and then runs `script`.
    private func accepting(_ script: @escaping @Sendable (BackendConnection) throws -> Void) throws -> Backend {
        try Backend { connection in
            guard let request = try connection.request() else { return }
            try connection.send(WebSocket.response(to: request))
            try script(connection)
        }
    }

    @Test("a stream carries a WebSocket to an HTTP/1.1 backend alongside other streams")
    func echo() async throws {
        let backend = try Backend.echoing("Sec-WebSocket-Protocol: chat\r\n")
        try await serve(backend, listener: "via: apus", rest: Self.admin) { node in
            let client = try self.client(node)
            // SETTINGS_ENABLE_CONNECT_PROTOCOL
            try client.read { $0.settings[8] == 1 }
            let own = ("sec-websocket-key", "of no use")
            let stream = try client.begin(Self.connect("/chat?room=1", own, ("cookie", "a=1")), isLast: false)
            try client.read { $0.partial(on: stream).headers != nil }
            let response = client.partial(on: stream)
            #expect(response.status == 200 && response["sec-websocket-protocol"] == "chat")
            for name in ["sec-websocket-accept", "upgrade", "connection"] { #expect(response[name] == nil) }
            let request = try #require(backend.requests.first)
            #expect(request.startLine == "GET /chat?room=1 HTTP/1.1" && request["cookie"] == "a=1")
            #expect(request.values("connection") == ["Upgrade"] && request.values("upgrade") == ["websocket"])
            #expect(request.values("sec-websocket-key").count == 1 && request["via"] == "2.0 apus")

            let (here, there) = (
                WebSocket(stream: client.stream, isClient: true), WebSocket(stream: client.stream, isClient: false)
            )
            var expected: [UInt8] = []
            for count in [0, 125, 65_536, 300_000] {
                let frame = WebSocket.Frame(kind: .binary, payload: (0..<count).map { UInt8(truncatingIfNeeded: $0) })
                try client.sendAll(here.bytes(of: frame), on: stream)
                expected += there.bytes(of: frame)
                try client.read { $0.partial(on: stream).body.count >= expected.count }
                #expect(client.partial(on: stream).body == expected, "\(count) bytes")
            }
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/other")).status == 426)
            #expect(try await node.metric(#"apus_listener_tunnels{listener="web"}"#) == 1)
            #expect(try await node.metric(#"apus_requests_total{pool="main",code="101"}"#) == 1)
            #expect(try await node.admin("/v1/pools").text.contains(#""in_flight":{"cluster":1,"local":1}"#))

            let goodbye = WebSocket.Frame(kind: .close, payload: [3, 232])
            try client.sendAll(here.bytes(of: goodbye), on: stream)
            let end = try client.response(on: stream)
            #expect(end.isComplete && end.body.suffix(4) == there.bytes(of: goodbye)[...])
            try client.sendData("", on: stream, isLast: true)
            try await node.until(#"apus_listener_tunnels{listener="web"}"#, is: 0)
            #expect(try await node.metric(#"apus_errors_total{pool="main",reason="client_gone"}"#) == 0)
        }
    }

    @Test("a half-closed client receives all backend data, whenever it closed", arguments: [false, true])
    func clientFinishes(isEarly: Bool) async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            if isEarly { try latch.wait() }
            try connection.send(WebSocket.response(to: request))
            try connection.send(connection.stream.readToEnd() + Array(repeating: 120, count: 1 << 20))
        }
        try await serve(backend) { node in
            let client = try self.client(node)
            let words = "GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n"
            let stream = try client.begin(Self.connect(), isLast: false)
            if !isEarly { try client.read { $0.partial(on: stream).headers != nil } }
            try client.sendData(words, on: stream, isLast: true)
            try backend.record.wait("the request") { $0.requests.count == 1 }
            latch.open()
            let response = try client.response(on: stream)
            #expect(response.status == 200 && response.reset == nil && response.text.hasPrefix(words))
            #expect(response.body.count == words.utf8.count + 1 << 20)
            #expect(backend.requests.count == 1)
        }
    }

    @Test("a half-closed backend receives all client data")
    func backendFinishes() async throws {
        let (latch, last) = (ThreadLatch(), Monitor<[UInt8]?>(nil))
        let backend = try accepting { connection in
            try connection.send("that is all")
            connection.finish()
            try latch.wait()
            let rest = try connection.stream.readToEnd()
            last.update { $0 = rest }
        }
        try await serve(backend, rest: Self.admin) { node in
            let client = try self.client(node)
            let stream = try open(client)
            #expect(try client.response(on: stream).text == "that is all")
            // The client finishes sending long before the backend reads.
            let words = [UInt8](repeating: 121, count: 200_000)
            try client.sendAll(words, on: stream, isLast: true)
            #expect(try client.exchange(RawHTTP2Peer.request("CONNECT", "a:1")).status == 501)
            latch.open()
            try last.wait("the client's last words") { $0 != nil }
            #expect(last.now == words)
            #expect(client.partial(on: stream).reset == nil)
            try await node.until(#"apus_listener_tunnels{listener="web"}"#, is: 0)
            #expect(try await node.metric(#"apus_errors_total{pool="main",reason="client_gone"}"#) == 0)
        }
    }

    @Test("a backend abort resets the stream after delivering its data")
    func backendBreaks() async throws {
        let latch = ThreadLatch()
        let backend = try accepting { connection in
            try connection.send("half a mess")
            try latch.wait()
            connection.reset()
        }
        try await serve(backend) { node in
            let client = try self.client(node)
            let stream = try open(client)
            try client.read { $0.partial(on: stream).text == "half a mess" }
            latch.open()
            let response = try client.response(on: stream)
            // CANCEL signals a broken connection (RFC 8441 section 5).
            #expect(!response.isComplete && response.reset == 8)
        }
    }

    /// How a client may leave.
    enum Leaving: CaseIterable {
        case reset
        case closedConnection
        /// Half-closes the whole connection, as the kernel does for a killed client.
        case finishedConnection
    }

    @Test("a client disconnect closes its tunnel", arguments: Leaving.allCases)
    func clientLeaves(how: Leaving) async throws {
        let backend = try accepting { $0.waitForEnd() }
        try await serve(backend, rest: Self.admin) { node in
            let client = try self.client(node)
            let stream = try open(client)
            switch how {
            case .reset: try client.reset(stream, 8)
            case .closedConnection: client.stream.close()
            case .finishedConnection: client.stream.finish()
            }
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
            try await node.until(#"apus_listener_tunnels{listener="web"}"#, is: 0)
            if how == .finishedConnection { try client.readToEnd() }
        }
    }

    @Test("a tunnel closes at its idle timeout and at the drain deadline")
    func ends() async throws {
        let silent = try accepting { $0.waitForEnd() }
        try await serve(silent, pool: "timeouts: {tunnel: 200ms}", rest: Self.admin) { node in
            let client = try self.client(node)
            let stream = try open(client)
            try client.read { $0.partial(on: stream).reset != nil }
            #expect(client.partial(on: stream).isComplete && client.partial(on: stream).reset == 0)
            try silent.record.wait("the upstream connection's end") { $0.ended == [0] }
            try await node.until(#"apus_errors_total{pool="main",reason="tunnel_idle"}"#, is: 1)
        }
        let busy = try accepting { try $0.echo() }
        try await serve(busy, rest: "drain: {notice: 0s, deadline: 500ms}") { node in
            let client = try self.client(node)
            let stream = try open(client)
            await node.beginShutdown()
            try client.read { !$0.goAways.isEmpty }
            try client.sendData(WebSocket(stream: client.stream, isClient: true).bytes(of: .text("")), on: stream)
            try client.read { $0.partial(on: stream).body == [0x81, 0] }
            try client.readToEnd()
            // The stream ends with a Close frame with status 1001.
            #expect(client.partial(on: stream).body == [0x81, 0, 0x88, 2, 0x03, 0xE9])
            try node.untilEnded()
        }
    }

    @Test("drain_tunnels ends the stream with a Close frame")
    func drainedBackend() async throws {
        let backend = try accepting { try $0.echo() }
        try await serve(backend, pool: "drain_deadline: 0s\ndrain_tunnels: true", rest: Self.admin) { node in
            let client = try self.client(node)
            let stream = try open(client)
            #expect(try await node.put("/v1/pools/main/backends/\(backend.address)", #"{"drain": true}"#).status == 200)
            try client.read { $0.partial(on: stream).isComplete }
            #expect(client.partial(on: stream).body == [0x88, 2, 0x03, 0xE9])
            try await node.until(#"apus_errors_total{pool="main",reason="backend_withdrawn"}"#, is: 1)
        }
    }

    // MARK: Upgrade validation

    @Test("an unsupported tunnel request does not succeed")
    func refused() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                switch request.target {
                case "/ignorant": try connection.send(RawResponse.ok())
                case "/outdated": try connection.send(RawResponse.status("426 Upgrade Required", "no"))
                default:
                    let acceptHeader = "Sec-WebSocket-Accept: c2VjcmV0"
                    try connection.send(
                        "HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\(acceptHeader)\r\n\r\n"
                    )
                    return connection.waitForEnd()
                }
            }
        }
        let routes = [
            "{match: {path: /off}, upgrades: off, pool: main}", "{match: {path: /fixed}, respond: {body: hello}}",
            "{match: {path: /moved}, redirect: {path: /}}", "{pool: main}",
        ]
        try await serve(routes: routes, pools: ["main": backend]) { node in
            let client = try self.client(node)
            func status(_ fields: TestHeaderList) throws -> Int {
                let stream = try client.begin(fields, isLast: false)
                // Data on a rejected tunnel must not be parsed as a request.
                try client.sendData("GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n", on: stream)
                return try client.response(on: stream).status
            }
            let responses = [
                "/off": 501, "/fixed": 501, "/moved": 301, "/ignorant": 501, "/outdated": 426, "/liar": 502,
            ]
            for (path, expected) in responses { #expect(try status(Self.connect(path)) == expected, "\(path)") }
            #expect(try status(Self.connect(to: "chat")) == 501)
            #expect(try status(Self.connect(to: "websocket, chat")) == 400)
            #expect(try status(RawHTTP2Peer.request("GET", "/", (":protocol", "websocket"))) == 400)
            #expect(try status(RawHTTP2Peer.request("CONNECT")) == 501)
            #expect(Set(backend.record.now.targets) == ["/ignorant", "/outdated", "/liar"])
        }
        try await serve(.responding(), listener: "upgrades: off") { node in
            let client = try self.client(node)
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            #expect(client.settings[8] == nil)
        }
    }
}
