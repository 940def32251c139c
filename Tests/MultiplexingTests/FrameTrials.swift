import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

/// Sends random valid and mutated frames to both ends of a connection.
@Suite struct FrameFuzzTests {
    private static let names = [
        "x-a", "cookie", "content-length", "te", "host", "X-B", "upgrade", ":path", "grpc-status", "",
    ]
    private static let values = [
        "a", "1", "3", "trailers", "a.example", "b\r\nc: d", "é", "", " ", "\0", "application/grpc",
    ]

    private static func section(_ maker: inout FuzzInputGenerator, of client: Bool) -> [UInt8] {
        maker.chance(10) ? maker.bytes(below: 60) : TestHeaderList(self.fields(&maker, of: client)).block
    }

    static func fields(_ maker: inout FuzzInputGenerator, of client: Bool) -> [(String, String)] {
        var fields: [(String, String)] =
            client ? FramePeer.request : [(":status", maker.element(["200", "204", "103", "99"]))]
        if client, maker.chance(30) {
            fields[0].1 = maker.element(["POST", "HEAD", "CONNECT", "A B"])
            if maker.chance(30) { fields.append((":protocol", "websocket")) }
        }
        for _ in 0..<maker.below(4) where maker.chance(60) {
            fields.append((maker.element(self.names), maker.element(self.values)))
        }
        if maker.chance(5) { fields.shuffle(using: &maker) }
        return fields
    }

    /// A random, plausible frame.
    private static func frame(_ maker: inout FuzzInputGenerator, of client: Bool, stream last: inout Int) -> Frame {
        if client, maker.chance(20) { last += 2 }
        let stream = maker.chance(85) ? max(1, last - 2 * maker.below(4)) : maker.below(12)
        let flags: UInt8 = (maker.chance(40) ? 1 : 0) | (maker.chance(5) ? UInt8(truncatingIfNeeded: maker.next()) : 0)
        func make(_ type: UInt8, _ payload: [UInt8], on stream: Int = stream, more: UInt8 = 0) -> Frame {
            Frame(type: type, flags: flags | more, stream: stream, payload: payload)
        }
        switch maker.below(14) {
        case 0...3: return make(Frame.Kind.headers, self.section(&maker, of: client), more: maker.chance(95) ? 4 : 0)
        case 4...6: return make(Frame.Kind.data, maker.bytes(below: 40))
        case 7: return make(Frame.Kind.windowUpdate, Frame.number(maker.below(1 << maker.below(31)), 4))
        case 8: return make(Frame.Kind.reset, Frame.number(maker.below(14), 4))
        case 9:
            let value = maker.element([0, 1, 100, 16_384, 65_535, 1 << 20])
            return make(Frame.Kind.settings, Frame.number(1 + maker.below(8), 2) + Frame.number(value, 4), on: 0)
        case 10: return make(Frame.Kind.ping, Frame.number(0, 8), on: 0)
        case 11: return make(Frame.Kind.priority, [0, 0, 0, UInt8(maker.below(9)), 1])
        case 12: return make(Frame.Kind.continuation, self.section(&maker, of: client), more: 4)
        default: return make(Frame.Kind.goAway, Frame.number(maker.below(9), 4) + Frame.number(0, 4), on: 0)
        }
    }

    /// Performs a random delegate action.
    static func use(_ user: TestStream, _ maker: inout FuzzInputGenerator) {
        switch maker.below(12) {
        case 0: user.stream?.textWasUsed()
        case 1: user.stream?.leave()
        case 2: user.write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        case 3: user.write("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n")
        case 4: user.write("HTTP/1.1 204 No Content\r\nX: y\r\n\r\n")
        case 5: user.write("3\r\nabc\r\n")
        case 6: user.write("0\r\nx: y\r\n\r\n")
        case 7: user.write("HTTP/1.1 101 Go\r\nConnection: Upgrade\r\nUpgrade: a\r\n\r\n")
        case 8: user.stream?.endTunnelOutput()
        case 9: user.stream?.flush()
        default: user.write(maker.bytes(below: 20))
        }
    }

    @Test func aServerMakesOneRequestOfAStreamAtMost() async throws {
        var (requests, goodbyes) = (0, 0)
        try await tryInputs(3_000) { maker in
            let client = FramePeer(streams: 5, settings: maker.chance(20) ? [(4, maker.below(50))] : [])
            var last = 1
            for _ in 0..<maker.below(30) {
                var bytes = Self.frame(&maker, of: true, stream: &last).bytes
                if maker.chance(5) { bytes = maker.mutated(bytes) }
                client.readSize = maker.element([1, 7, .max])
                client.send(bytes)
                if let user = client.streams.randomElement(using: &maker), maker.chance(60) { Self.use(user, &maker) }
                client.read()
                client.now += UInt64(maker.below(1_000_000_000))
                try #require(!client.isGarbled)
            }
            client.session.connectionEnded()
            try #require(client.session.streams.isEmpty)
            for user in client.streams {
                try #require(user.news.contains(.closed))
                if user.stream?.fault == nil { try Self.checkRequest(user) }
            }
            requests += client.streams.filter { $0.news.contains(.complete) }.count
            if client.goodbye != nil { goodbyes += 1 }
        }
        #expect(requests > 100 && goodbyes > 100, "\(requests) requests, \(goodbyes) goodbyes")
    }

    /// Checks that the strict parser finds exactly one message or rejects it, so that nothing can be smuggled.
    static func checkRequest(_ user: TestStream) throws {
        let (parser, text) = (HeadParser(), user.text)
        try text.withUnsafeBytes { raw in
            let limits = HeadLimits(headerSize: 32_768, headerFields: 100)
            guard case .complete(let length) = parser.parseRequest(raw, limits: limits) else { return }
            let rest = UnsafeRawBufferPointer(rebasing: raw[length...])
            let isComplete = user.news.contains(.complete)
            switch parser.request.framing {
            case .none: try #require(rest.isEmpty || parser.request.hasUpgrade)
            case .length(let count):
                try #require(UInt64(rest.count) <= count && (!isComplete || UInt64(rest.count) == count))
            case .chunked: try #require(try Self.isChunked(rest) == isComplete)
            }
        }
    }

    /// Whether the bytes are exactly one complete chunked body.
    private static func isChunked(_ bytes: UnsafeRawBufferPointer) throws -> Bool {
        var (decoder, rest) = (ChunkedDecoder(), bytes)
        decoder.trailers = .written
        while true {
            let count: Int
            switch decoder.next(rest) {
            case .data(let used), .framing(let used), .replaced(let used, _), .mended(let used, _), .drop(let used):
                count = used
            case .end(let used):
                try #require(used == rest.count)
                return true
            case .needMore:
                try #require(rest.isEmpty)
                return false
            case .failed(let error): throw error
            }
            rest = UnsafeRawBufferPointer(rebasing: rest[count...])
        }
    }

    @Test func aClientLivesThroughWhateverABackendSays() async throws {
        var answers = 0
        try await tryInputs(3_000) { maker in
            let backend = FramePeer(asking: HeadLimits(headerSize: 2_000, headerFields: 10))
            if maker.chance(95) { backend.send(Frame(type: Frame.Kind.settings, payload: [0, 8, 0, 0, 0, 1])) }
            var last = 1
            for _ in 0..<maker.below(30) {
                if maker.chance(30) || backend.streams.isEmpty {
                    let head = maker.element([
                        "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
                        "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc",
                        "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: a\r\n\r\n",
                        "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n",
                        "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n",
                    ])
                    _ = backend.ask(head)
                    last = 2 * backend.streams.count - 1
                }
                var bytes = Self.frame(&maker, of: false, stream: &last).bytes
                if maker.chance(5) { bytes = maker.mutated(bytes) }
                backend.readSize = maker.element([1, 7, .max])
                backend.send(bytes)
                if let user = backend.streams.randomElement(using: &maker), maker.chance(40) { Self.use(user, &maker) }
                backend.read()
                try #require(!backend.isGarbled)
            }
            backend.session.connectionEnded()
            for user in backend.streams { try #require(user.news.contains(.closed)) }
            answers += backend.streams.filter { $0.news.contains(.complete) }.count
        }
        #expect(answers > 40, "\(answers) answers")
    }

    @Test func aMessageMeansTheSameBehindBothEnds() async throws {
        try await tryInputs(1_000) { maker in
            let limits = HeadLimits(headerSize: 100_000, headerFields: 1_000)
            let client = FramePeer(asking: limits, window: maker.element([1, 100, 65_535]), passesOn: true)
            let server = FramePeer(joining: client)
            let (question, answer) = (Self.message(&maker), Self.message(&maker))
            server.serve = { $0.write("HTTP/1.1 200 OK\r\n" + answer) }
            let user = client.ask("POST /a HTTP/1.1\r\nHost: a.example\r\n" + question)
            for _ in 0..<2_000 where !user.news.contains(.closed) { server.exchange(with: client) }
            let asked = try #require(server.streams.first)
            try #require(Self.meaning(asked.string) == Self.meaning(question))
            try #require(Self.meaning(user.string) == Self.meaning(answer))
            try #require(user.news.contains(.complete) && user.stream?.fault == nil)
        }
    }

    /// A random message without its first lines.
    private static func message(_ maker: inout FuzzInputGenerator) -> String {
        var fields = ""
        for index in 0..<maker.below(5) {
            fields += "X-\(index): c\(maker.text(of: ["a", "é", " b", ","], below: 9))c\r\n"
        }
        let body = String(repeating: "z", count: maker.below(maker.element([5, 500])))
        guard maker.chance(60) else { return "Content-Length: \(body.utf8.count)\r\n\(fields)\r\n\(body)" }
        let chunk = body.isEmpty ? "" : "\(String(body.utf8.count, radix: 16))\r\n\(body)\r\n"
        return "Transfer-Encoding: chunked\r\n\(fields)\r\n\(chunk)0\r\n\(maker.chance(50) ? "X-Sum: 1\r\n" : "")\r\n"
    }

    /// A message's headers and body, independent of framing.
    private static func meaning(_ text: String) -> [String] {
        let lines = text.split(separator: "\r\n").map(String.init)
        let fields = lines.filter { $0.lowercased().hasPrefix("x-") }.map { $0.lowercased() }
        return fields + [String(text.filter { $0 == "z" }.count)]
    }
}
