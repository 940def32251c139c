import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("HTTP/2 limits", .sockets)
struct HTTP2LimitTests {
    /// ENHANCE_YOUR_CALM.
    private static let calm = 11

    /// Repeats `send` until the node closes the connection, and returns the GOAWAY error code.
    private func code(_ client: RawHTTP2Peer, after send: (Int) throws -> Void) throws -> Int? {
        for index in 0..<200_000 {
            do { try send(index) } catch WireError.reset { break }
        }
        try client.readToEnd()
        return client.goAways.last?.code
    }

    @Test("limits are announced in SETTINGS, and excess streams are refused")
    func settings() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        let limits = "limits: {concurrent_streams: 3, header_size: 2KiB, header_count: 10}"
        try await serve(backend, listener: limits) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            try client.read { $0.settings[3] == 3 }
            #expect(client.settings[6] == 2_048 + 320)
            // The limit applies once the client has acknowledged it.
            for _ in 0..<3 { try client.begin(RawHTTP2Peer.request()) }
            try backend.record.wait("all requests") { $0.requests.count == 3 }
            try client.begin(RawHTTP2Peer.request())
            try client.readToEnd()
            #expect(client.goAways.first?.code == 1)
            client.stream.close()
            try backend.record.wait("the end of what was open") { $0.ended.count == 3 }
        }
    }

    @Test("a header section beyond the listener's limits gets 431, however large it is")
    func headerSections() async throws {
        let backend = try Backend.responding()
        try await serve(backend, listener: "limits: {header_size: 2KiB, header_count: 10}") { node in
            let client = try RawHTTP2Peer(node.endpoint)
            try client.read { !$0.settings.isEmpty }
            let long = String(repeating: "x", count: 2_020)
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/", ("x", long))).status == 431)
            var many = RawHTTP2Peer.request()
            for index in 0..<11 { many.add(name: "x-\(index)", value: "1") }
            #expect(try client.exchange(many).status == 431)
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            var huge = RawHTTP2Peer.request()
            for index in 0..<100 { huge.add(name: "x-\(index)", value: long) }
            #expect(try client.exchange(huge).status == 431)
            #expect(client.goAways.isEmpty && backend.requests.count == 1)
        }
    }

    @Test("a rapid reset attack is disconnected, but occasional resets are not")
    func rapidReset() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { connection.waitForEnd() }
                try connection.send(RawResponse.ok())
            }
        }
        try await serve(backend) { node in
            let patient = try RawHTTP2Peer(node.endpoint)
            for _ in 0..<400 {
                let stream = try patient.begin(RawHTTP2Peer.request("GET", "/held"))
                try patient.reset(stream, 8)
                #expect(try patient.exchange(RawHTTP2Peer.request()).status == 200)
            }
            let hasty = try RawHTTP2Peer(node.endpoint)
            let code = try self.code(hasty) { _ in
                let stream = try hasty.begin(RawHTTP2Peer.request("GET", "/held"))
                try hasty.reset(stream, 8)
            }
            #expect(code == Self.calm)
            #expect(try node.get().status == 200)
        }
    }

    @Test(
        "a flood of control frames closes the connection",
        arguments: ["ping", "settings", "priority"]
    )
    func controlFrames(kind: String) async throws {
        let frame =
            switch kind {
            case "ping": Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8))
            case "settings": Frame(type: Frame.Kind.settings)
            default: Frame(type: Frame.Kind.priority, stream: 1, payload: [0, 0, 0, 0, 1])
            }
        let burst = Array(repeatElement(frame.bytes, count: 100).joined())
        try await serve(.responding()) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let code = try self.code(client) { _ in try client.stream.send(burst) }
            #expect(code == Self.calm)
        }
    }

    @Test("a CONTINUATION flood closes the connection", arguments: [[], [0x10, 1, 0x78, 1, 0x79]])
    func continuation(payload: [UInt8]) async throws {
        try await serve(.responding()) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            try client.send(Frame(type: Frame.Kind.headers, flags: 1, stream: 1, payload: [0x82]))
            let code = try self.code(client) { _ in
                try client.send(Frame(type: Frame.Kind.continuation, stream: 1, payload: payload))
            }
            #expect(code != nil && code != 0)
        }
    }

    @Test("a client that never opens its window times out")
    func tinyWindow() async throws {
        let backend = try Backend.responding(RawResponse.ok(String(repeating: "x", count: 1_000)))
        try await serve(backend, listener: "timeouts: {idle: 200ms}") { node in
            // SETTINGS_INITIAL_WINDOW_SIZE
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 1])
            let stream = try client.begin(RawHTTP2Peer.request())
            try client.read { $0.partial(on: stream).reset != nil }
            #expect(client.partial(on: stream).body.count == 1 && client.partial(on: stream).reset == 8)
        }
    }

    /// Waits for the duration of the node's head timeout.
    private func letTimePass(_ node: RunningNode) throws {
        let silent = ByteStream(try TestSocket.connect(node.endpoint))
        while try silent.fill() {}
    }

    @Test("a client that reads its response byte by byte keeps its stream")
    func slowReader() async throws {
        let backend = try Backend.responding(RawResponse.ok(String(repeating: "x", count: 1_000)))
        try await serve(backend, listener: "timeouts: {idle: 2s, head: 500ms}") { node in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 1])
            let stream = try client.begin(RawHTTP2Peer.request())
            for count in 1...10 {
                try client.read { $0.partial(on: stream).body.count == count }
                try self.letTimePass(node)
                try client.grant(1, on: stream)
            }
            try client.grant(1_000, on: stream)
            #expect(try client.response(on: stream).body.count == 1_000)
        }
    }

    @Test("a client that reads slower than min_rate is disconnected")
    func slowerThanAllowed() async throws {
        let backend = try Backend.responding(RawResponse.ok(String(repeating: "x", count: 1_000_000)))
        let listener = "limits: {min_rate: 1KiB}\ntimeouts: {idle: 1s, head: 300ms}"
        try await serve(backend, listener: listener, pool: "timeouts: {idle: 1s}") { node in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 1])
            let stream = try client.begin(RawHTTP2Peer.request())
            try client.read { $0.partial(on: stream).body.count == 1 }
            for _ in 0..<30 where client.partial(on: stream).reset == nil {
                try self.letTimePass(node)
                let count = client.partial(on: stream).body.count
                try client.grant(1, on: stream)
                try client.read { $0.partial(on: stream).reset != nil || $0.partial(on: stream).body.count > count }
            }
            #expect(client.partial(on: stream).reset != nil)
        }
    }

    @Test("a client that opens only its stream window, not its connection window, times out")
    func emptyGrants() async throws {
        let backend = try Backend.responding(RawResponse.ok(String(repeating: "x", count: 100_000)))
        try await serve(backend, listener: "timeouts: {idle: 1s, head: 300ms}") { node in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 1 << 20])
            let stream = try client.begin(RawHTTP2Peer.request())
            try client.read { $0.partial(on: stream).body.count == 65_535 }
            for _ in 0..<30 where client.partial(on: stream).reset == nil {
                try client.grant(1, on: stream)
                try self.letTimePass(node)
                let pongs = client.pingAckCount
                try client.send(Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8)))
                try client.read { $0.pingAckCount > pongs }
            }
            #expect(client.partial(on: stream).reset == 8)
        }
    }

    @Test("a silent or idle client gets GOAWAY")
    func idle() async throws {
        try await serve(.responding(), listener: "timeouts: {idle: 200ms, head: 200ms}") { node in
            let silent = try RawHTTP2Peer(node.endpoint)
            try silent.readToEnd()
            #expect(silent.goAways.map(\.code) == [0] && silent.goAways.first?.last == 0)
            let idle = try RawHTTP2Peer(node.endpoint)
            #expect(try idle.exchange(RawHTTP2Peer.request()).status == 200)
            try idle.readToEnd()
            #expect(idle.goAways.map(\.last) == [1])
        }
    }

    @Test("the idle timeout still expires after the connection has released its unused memory")
    func idleAfterMemoryRelease() async throws {
        try await serve(.responding(), listener: "timeouts: {idle: 2200ms}") { node in
            let client = try RawHTTP2Peer(node.endpoint)
            #expect(try client.exchange(RawHTTP2Peer.request()).status == 200)
            try client.readToEnd()
            #expect(client.goAways.map(\.last) == [1])
        }
    }

    @Test("an invalid frame closes the connection with the matching error code")
    func nonsense() async throws {
        try await serve(.responding()) { node in
            let frames: [(Frame, Int)] = [
                // On a stream that was never opened; a response's section; a length that the type does not have.
                (Frame(type: Frame.Kind.data, stream: 1, payload: [1]), 1),
                (Frame(type: Frame.Kind.windowUpdate, stream: 0, payload: [0, 0, 0, 0]), 1),
                (Frame(type: Frame.Kind.ping, payload: [1]), 6),
                (Frame(type: Frame.Kind.headers, flags: 5, stream: 1, payload: [0xFF, 0xFF, 0xFF, 0xFF]), 9),
            ]
            for (frame, code) in frames {
                let client = try RawHTTP2Peer(node.endpoint)
                try client.send(frame)
                try client.readToEnd()
                #expect(client.goAways.first?.code == code, "\(frame)")
            }
            #expect(try node.get().status == 200)
        }
    }

    @Test("a client that does not read its socket is disconnected")
    func unreadSocket() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            let size = 1 << 30
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: \(size)\r\n\r\n")
            let chunk = [UInt8](repeating: 0x78, count: 1 << 20)
            for _ in 0..<(size / chunk.count) { try connection.send(chunk) }
        }
        let timeouts = "timeouts: {idle: 200ms}"
        let admin = "admin: {address: \"127.0.0.1:0\"}"
        try await serve(backend, listener: timeouts, pool: timeouts, rest: admin) { node in
            // With the maximum SETTINGS_INITIAL_WINDOW_SIZE, only the socket buffers limit sending.
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: Int(Int32.max)])
            try client.grant(1 << 30, on: 0)
            try client.begin(RawHTTP2Peer.request())
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
            try await node.until("apus_listener_connections{listener=\"web\"}", is: 0)
            client.stream.close()
        }
    }
}
