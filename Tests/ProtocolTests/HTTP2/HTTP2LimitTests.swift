import TestSupport
import Testing

@testable import Harness

@Suite("Limits of HTTP/2")
struct HTTP2LimitTests {
    /// ENHANCE_YOUR_CALM.
    private static let calm = 11

    /// Sends something again and again until the node has had enough, and gives the code that it says then.
    private func code(_ client: FrameClient, after send: (Int) throws -> Void) throws -> Int? {
        for index in 0..<200_000 {
            do { try send(index) } catch WireError.reset { break }
        }
        try client.readToEnd()
        return client.goAways.last?.code
    }

    @Test("the client is told of its limits, and has more streams refused")
    func settings() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            connection.waitForEnd()
        }
        let limits = "limits: {concurrent_streams: 3, header_size: 2KiB, header_fields: 10}"
        try await serve(backend, listener: limits) { node in
            let client = try FrameClient(node.endpoint)
            try client.read { $0.settings[3] == 3 }
            #expect(client.settings[6] == 2_048 + 320)
            // The limit holds once the client has confirmed it.
            for _ in 0..<3 { try client.begin(FrameClient.request()) }
            try backend.record.wait("all requests") { $0.requests.count == 3 }
            try client.begin(FrameClient.request())
            try client.readToEnd()
            #expect(client.goAways.first?.code == 1)
            client.stream.close()
            try backend.record.wait("the end of what was open") { $0.ended.count == 3 }
        }
    }

    @Test("a header section beyond the listener's limits is answered 431, however large it is")
    func headerSections() async throws {
        let backend = try Backend.answering()
        try await serve(backend, listener: "limits: {header_size: 2KiB, header_fields: 10}") { node in
            let client = try FrameClient(node.endpoint)
            try client.read { !$0.settings.isEmpty }
            let long = String(repeating: "x", count: 2_020)
            #expect(try client.exchange(FrameClient.request("GET", "/", ("x", long))).status == 431)
            var many = FrameClient.request()
            for index in 0..<11 { many.add(name: "x-\(index)", value: "1") }
            #expect(try client.exchange(many).status == 431)
            #expect(try client.exchange(FrameClient.request()).status == 200)
            var huge = FrameClient.request()
            for index in 0..<100 { huge.add(name: "x-\(index)", value: long) }
            #expect(try client.exchange(huge).status == 431)
            #expect(client.goAways.isEmpty && backend.requests.count == 1)
        }
    }

    @Test("a client that gives up on request after request is cut off, one that waits for most is not")
    func rapidReset() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/held" { connection.waitForEnd() }
                try connection.send(Answer.ok())
            }
        }
        try await serve(backend) { node in
            let patient = try FrameClient(node.endpoint)
            for _ in 0..<400 {
                let stream = try patient.begin(FrameClient.request("GET", "/held"))
                try patient.reset(stream, 8)
                #expect(try patient.exchange(FrameClient.request()).status == 200)
            }
            let hasty = try FrameClient(node.endpoint)
            let code = try self.code(hasty) { _ in
                let stream = try hasty.begin(FrameClient.request("GET", "/held"))
                try hasty.reset(stream, 8)
            }
            #expect(code == Self.calm)
            #expect(try node.get().status == 200)
        }
    }

    @Test(
        "floods of frames that cost work and bring nothing end the connection",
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
        try await serve(.answering()) { node in
            let client = try FrameClient(node.endpoint)
            let code = try self.code(client) { _ in try client.stream.send(burst) }
            #expect(code == Self.calm)
        }
    }

    @Test("a header section that goes on and on ends the connection", arguments: [[], [0x10, 1, 0x78, 1, 0x79]])
    func continuation(payload: [UInt8]) async throws {
        try await serve(.answering()) { node in
            let client = try FrameClient(node.endpoint)
            try client.send(Frame(type: Frame.Kind.headers, flags: 1, stream: 1, payload: [0x82]))
            let code = try self.code(client) { _ in
                try client.send(Frame(type: Frame.Kind.continuation, stream: 1, payload: payload))
            }
            #expect(code != nil && code != 0)
        }
    }

    @Test("a client that never takes its response is given up")
    func tinyWindow() async throws {
        let backend = try Backend.answering(Answer.ok(String(repeating: "x", count: 1_000)))
        try await serve(backend, listener: "timeouts: {idle: 200ms}") { node in
            // SETTINGS_INITIAL_WINDOW_SIZE
            let client = try FrameClient(node.endpoint, settings: [4: 1])
            let stream = try client.begin(FrameClient.request())
            try client.read { $0.partial(on: stream).reset != nil }
            #expect(client.partial(on: stream).body.count == 1 && client.partial(on: stream).reset == 8)
        }
    }

    /// Lets the time pass that a node gives clients for their first word.
    private func letTimePass(_ node: RunningNode) throws {
        let silent = ByteStream(try TestSocket.connect(node.endpoint))
        while try silent.fill() {}
    }

    @Test("a client that takes its response byte by byte keeps its stream")
    func slowReader() async throws {
        let backend = try Backend.answering(Answer.ok(String(repeating: "x", count: 1_000)))
        try await serve(backend, listener: "timeouts: {idle: 2s, head: 500ms}") { node in
            let client = try FrameClient(node.endpoint, settings: [4: 1])
            let stream = try client.begin(FrameClient.request())
            for count in 1...10 {
                try client.read { $0.partial(on: stream).body.count == count }
                try self.letTimePass(node)
                try client.grant(1, on: stream)
            }
            try client.grant(1_000, on: stream)
            #expect(try client.answer(on: stream).body.count == 1_000)
        }
    }

    @Test("a client that takes its response byte by byte is given up where a rate is asked for")
    func slowerThanAllowed() async throws {
        let backend = try Backend.answering(Answer.ok(String(repeating: "x", count: 1_000_000)))
        let listener = "limits: {min_rate: 1KiB}\ntimeouts: {idle: 1s, head: 300ms}"
        try await serve(backend, listener: listener, pool: "timeouts: {idle: 1s}") { node in
            let client = try FrameClient(node.endpoint, settings: [4: 1])
            let stream = try client.begin(FrameClient.request())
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

    @Test("a client that allows its stream more and its connection nothing is given up")
    func emptyGrants() async throws {
        let backend = try Backend.answering(Answer.ok(String(repeating: "x", count: 100_000)))
        try await serve(backend, listener: "timeouts: {idle: 1s, head: 300ms}") { node in
            let client = try FrameClient(node.endpoint, settings: [4: 1 << 20])
            let stream = try client.begin(FrameClient.request())
            try client.read { $0.partial(on: stream).body.count == 65_535 }
            for _ in 0..<30 where client.partial(on: stream).reset == nil {
                try client.grant(1, on: stream)
                try self.letTimePass(node)
                let pongs = client.pongs
                try client.send(Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8)))
                try client.read { $0.pongs > pongs }
            }
            #expect(client.partial(on: stream).reset == 8)
        }
    }

    @Test("a client that says nothing, or nothing more, is told goodbye")
    func idle() async throws {
        try await serve(.answering(), listener: "timeouts: {idle: 200ms, head: 200ms}") { node in
            let silent = try FrameClient(node.endpoint)
            try silent.readToEnd()
            #expect(silent.goAways.map(\.code) == [0] && silent.goAways.first?.last == 0)
            let idle = try FrameClient(node.endpoint)
            #expect(try idle.exchange(FrameClient.request()).status == 200)
            try idle.readToEnd()
            #expect(idle.goAways.map(\.last) == [1])
        }
    }

    @Test("what is no frame of HTTP/2 ends the connection with its reason")
    func nonsense() async throws {
        try await serve(.answering()) { node in
            let frames: [(Frame, Int)] = [
                // On a stream that was never opened; a response's section; a length that the type does not have.
                (Frame(type: Frame.Kind.data, stream: 1, payload: [1]), 1),
                (Frame(type: Frame.Kind.windowUpdate, stream: 0, payload: [0, 0, 0, 0]), 1),
                (Frame(type: Frame.Kind.ping, payload: [1]), 6),
                (Frame(type: Frame.Kind.headers, flags: 5, stream: 1, payload: [0xFF, 0xFF, 0xFF, 0xFF]), 9),
            ]
            for (frame, code) in frames {
                let client = try FrameClient(node.endpoint)
                try client.send(frame)
                try client.readToEnd()
                #expect(client.goAways.first?.code == code, "\(frame)")
            }
            #expect(try node.get().status == 200)
        }
    }

    @Test("a client that reads nothing of what it asked for loses its connection")
    func unreadSocket() async throws {
        let backend = try Backend { connection in
            _ = try connection.request()
            let size = 1 << 30
            try connection.send("HTTP/1.1 200 OK\r\nContent-Length: \(size)\r\n\r\n")
            let piece = [UInt8](repeating: 0x78, count: 1 << 20)
            for _ in 0..<(size / piece.count) { try connection.send(piece) }
        }
        let timeouts = "timeouts: {idle: 200ms}"
        let admin = "admin: {address: \"127.0.0.1:0\"}"
        try await serve(backend, listener: timeouts, pool: timeouts, rest: admin) { node in
            // SETTINGS_INITIAL_WINDOW_SIZE: there is room for all but in the sockets.
            let client = try FrameClient(node.endpoint, settings: [4: Int(Int32.max)])
            try client.grant(1 << 30, on: 0)
            try client.begin(FrameClient.request())
            try backend.record.wait("the upstream connection's end") { $0.ended == [0] }
            try await node.until("apus_listener_connections{listener=\"web\"}", is: 0)
            client.stream.close()
        }
    }
}
