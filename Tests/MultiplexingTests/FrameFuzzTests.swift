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

    private static func section(_ generator: inout FuzzInputGenerator, of client: Bool) -> [UInt8] {
        generator.chance(10) ? generator.bytes(below: 60) : TestHeaderList(self.headers(&generator, of: client)).block
    }

    static func headers(_ generator: inout FuzzInputGenerator, of client: Bool) -> [(String, String)] {
        var headers: [(String, String)] =
            client ? FramePeer.request : [(":status", generator.element(["200", "204", "103", "99"]))]
        if client, generator.chance(30) {
            headers[0].1 = generator.element(["POST", "HEAD", "CONNECT", "A B"])
            if generator.chance(30) { headers.append((":protocol", "websocket")) }
        }
        for _ in 0..<generator.below(4) where generator.chance(60) {
            headers.append((generator.element(self.names), generator.element(self.values)))
        }
        if generator.chance(5) { headers.shuffle(using: &generator) }
        return headers
    }

    /// A random, plausible frame.
    private static func frame(_ generator: inout FuzzInputGenerator, of client: Bool, stream last: inout Int) -> Frame {
        if client, generator.chance(20) { last += 2 }
        let stream = generator.chance(85) ? max(1, last - 2 * generator.below(4)) : generator.below(12)
        let flags: UInt8 =
            (generator.chance(40) ? 1 : 0) | (generator.chance(5) ? UInt8(truncatingIfNeeded: generator.next()) : 0)
        func make(_ type: UInt8, _ payload: [UInt8], on stream: Int = stream, more: UInt8 = 0) -> Frame {
            Frame(type: type, flags: flags | more, stream: stream, payload: payload)
        }
        switch generator.below(14) {
        case 0...3:
            return make(Frame.Kind.headers, self.section(&generator, of: client), more: generator.chance(95) ? 4 : 0)
        case 4...6: return make(Frame.Kind.data, generator.bytes(below: 40))
        case 7: return make(Frame.Kind.windowUpdate, Frame.number(generator.below(1 << generator.below(31)), 4))
        case 8: return make(Frame.Kind.reset, Frame.number(generator.below(14), 4))
        case 9:
            let value = generator.element([0, 1, 100, 16_384, 65_535, 1 << 20])
            return make(Frame.Kind.settings, Frame.number(1 + generator.below(8), 2) + Frame.number(value, 4), on: 0)
        case 10: return make(Frame.Kind.ping, Frame.number(0, 8), on: 0)
        case 11: return make(Frame.Kind.priority, [0, 0, 0, UInt8(generator.below(9)), 1])
        case 12: return make(Frame.Kind.continuation, self.section(&generator, of: client), more: 4)
        default: return make(Frame.Kind.goAway, Frame.number(generator.below(9), 4) + Frame.number(0, 4), on: 0)
        }
    }

    /// Performs a random delegate action.
    static func use(_ user: TestStream, _ generator: inout FuzzInputGenerator) {
        switch generator.below(12) {
        case 0: user.stream?.inboundBytesConsumed()
        case 1: user.stream?.resetIfStillOpen()
        case 2: user.write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        case 3: user.write("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n")
        case 4: user.write("HTTP/1.1 204 No Content\r\nX: y\r\n\r\n")
        case 5: user.write("abc")
        case 6: user.end(trailers: "x: y\r\n")
        case 7: user.write("HTTP/1.1 101 Go\r\nConnection: Upgrade\r\nUpgrade: a\r\n\r\n")
        case 8: user.stream?.endTunnelOutput()
        case 9: user.stream?.flush()
        default: user.write(generator.bytes(below: 20))
        }
    }

    @Test func aStreamYieldsAtMostOneRequest() async throws {
        var (requests, goodbyes) = (0, 0)
        try await checkProperty(3_000) { generator in
            let client = FramePeer(streams: 5, settings: generator.chance(20) ? [(4, generator.below(50))] : [])
            var last = 1
            for _ in 0..<generator.below(30) {
                var bytes = Self.frame(&generator, of: true, stream: &last).bytes
                if generator.chance(5) { bytes = generator.mutated(bytes) }
                client.readSize = generator.element([1, 7, .max])
                client.send(bytes)
                if let user = client.streams.randomElement(using: &generator), generator.chance(60) {
                    Self.use(user, &generator)
                }
                client.read()
                client.now += UInt64(generator.below(1_000_000_000))
                try #require(!client.isGarbled)
            }
            client.session.connectionEnded()
            try #require(client.session.streams.isEmpty)
            for user in client.streams {
                try #require(user.events.contains(.closed))
                if user.stream?.violation == nil { try Self.checkRequest(user) }
            }
            requests += client.streams.filter { $0.events.contains(.inboundMessageComplete) }.count
            if client.goAwayCode != nil { goodbyes += 1 }
        }
        if FuzzSettings.triesAllSeeds {
            #expect(requests > 100 && goodbyes > 100, "\(requests) requests, \(goodbyes) goodbyes")
        }
    }

    /// Checks that the strict parser finds exactly one message or rejects it, so that nothing can be smuggled.
    static func checkRequest(_ user: TestStream) throws {
        let (parser, text) = (HeadParser(), user.text)
        try text.withUnsafeBytes { raw in
            let limits = HeadLimits(headerSize: 32_768, headerCount: 100)
            guard case .complete(let length) = parser.parseRequest(raw, limits: limits) else { return }
            let rest = UnsafeRawBufferPointer(rebasing: raw[length...])
            let isComplete = user.events.contains(.inboundMessageComplete)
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
        decoder.trailerRules = .forSendingOverHTTP2
        while true {
            let count: Int
            switch decoder.decodeNext(rest) {
            case .data(let used), .framing(let used), .nonCanonicalSizeLine(let used, _), .repaired(let used, _),
                .drop(let used):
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

    @Test func aClientSurvivesAnyBackendFrames() async throws {
        var responses = 0
        try await checkProperty(3_000) { generator in
            let backend = FramePeer(responseLimits: HeadLimits(headerSize: 2_000, headerCount: 10))
            if generator.chance(95) { backend.send(Frame(type: Frame.Kind.settings, payload: [0, 8, 0, 0, 0, 1])) }
            var last = 1
            for _ in 0..<generator.below(30) {
                if generator.chance(30) || backend.streams.isEmpty {
                    let head = generator.element([
                        "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
                        "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc",
                        "GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: a\r\n\r\n",
                        "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n",
                        "HEAD / HTTP/1.1\r\nHost: a\r\n\r\n",
                    ])
                    _ = backend.sendRequest(head)
                    last = 2 * backend.streams.count - 1
                }
                var bytes = Self.frame(&generator, of: false, stream: &last).bytes
                if generator.chance(5) { bytes = generator.mutated(bytes) }
                backend.readSize = generator.element([1, 7, .max])
                backend.send(bytes)
                if let user = backend.streams.randomElement(using: &generator), generator.chance(40) {
                    Self.use(user, &generator)
                }
                backend.read()
                try #require(!backend.isGarbled)
            }
            backend.session.connectionEnded()
            for user in backend.streams { try #require(user.events.contains(.closed)) }
            responses += backend.streams.filter { $0.events.contains(.inboundMessageComplete) }.count
        }
        if FuzzSettings.triesAllSeeds { #expect(responses > 40, "\(responses) responses") }
    }

    @Test func aMessageSurvivesARoundTrip() async throws {
        try await checkProperty(1_000) { generator in
            let limits = HeadLimits(headerSize: 100_000, headerCount: 1_000)
            let client = FramePeer(
                responseLimits: limits,
                window: generator.element([1, 100, 65_535]),
                forwardsOutput: true
            )
            let server = FramePeer(joining: client)
            let (request, response) = (Self.message(&generator).text, Self.message(&generator))
            server.serve = {
                $0.write("HTTP/1.1 200 OK\r\n" + response.unframed)
                $0.end(trailers: response.trailers)
            }
            let user = client.sendRequest("POST /a HTTP/1.1\r\nHost: a.example\r\n" + request)
            for _ in 0..<2_000 where !user.events.contains(.closed) { server.exchange(with: client) }
            let requestStream = try #require(server.streams.first)
            try #require(Self.meaning(requestStream.string) == Self.meaning(request))
            try #require(Self.meaning(user.string) == Self.meaning(response.text))
            try #require(user.events.contains(.inboundMessageComplete) && user.stream?.violation == nil)
        }
    }

    /// A random message without its first lines: in HTTP/1.1, and as headers with payload, and trailers.
    private static func message(_ generator: inout FuzzInputGenerator) -> (
        text: String, unframed: String, trailers: String
    ) {
        var headers = ""
        for index in 0..<generator.below(5) {
            headers += "X-\(index): c\(generator.text(of: ["a", "é", " b", ","], below: 9))c\r\n"
        }
        let body = String(repeating: "z", count: generator.below(generator.element([5, 500])))
        let sized = "Content-Length: \(body.utf8.count)\r\n\(headers)\r\n\(body)"
        guard generator.chance(60) else { return (sized, sized, "") }
        let chunk = body.isEmpty ? "" : "\(String(body.utf8.count, radix: 16))\r\n\(body)\r\n"
        let head = "Transfer-Encoding: chunked\r\n\(headers)\r\n"
        let trailers = generator.chance(50) ? "X-Sum: 1\r\n" : ""
        return ("\(head)\(chunk)0\r\n\(trailers)\r\n", head + body, trailers)
    }

    /// A message's headers and body, independent of framing.
    private static func meaning(_ text: String) -> [String] {
        let lines = text.split(separator: "\r\n").map(String.init)
        let headers = lines.filter { $0.lowercased().hasPrefix("x-") }.map { $0.lowercased() }
        return headers + [String(text.filter { $0 == "z" }.count)]
    }
}
