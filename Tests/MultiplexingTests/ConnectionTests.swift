import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

/// Peer-visible conformance to RFC 9113, by section.
@Suite("HTTP/2 connections")
struct ConnectionTests {
    /// Invalid frames and the expected error code for the connection or stream 1.
    struct InvalidFrames: Sendable, CustomTestStringConvertible {
        let name: String
        let code: Int
        let frames: [Frame]

        var testDescription: String { self.name }

        init(_ name: String, _ code: Int, _ frames: Frame...) {
            self.name = name
            self.code = code
            self.frames = frames
        }
    }

    private static let block = TestHeaderList(FramePeer.request).block
    private static let whole = FramePeer.section(1, block)
    private static let open = FramePeer.section(1, block, isLast: false)

    private static func frame(_ type: UInt8, _ stream: Int, _ payload: [UInt8] = [], flags: UInt8 = 0) -> Frame {
        Frame(type: type, flags: flags, stream: stream, payload: payload)
    }

    private static func setting(_ key: Int, _ value: Int) -> Frame {
        frame(Frame.Kind.settings, 0, Frame.number(key, 2) + Frame.number(value, 4))
    }

    static let connectionErrors: [InvalidFrames] = [
        InvalidFrames("4.2: a frame larger than allowed", 6, open, frame(0, 1, [UInt8](repeating: 0, count: 16_385))),
        InvalidFrames("4.3: a block that is none", 9, FramePeer.section(1, [0xFF, 0xFF, 0xFF, 0xFF, 0xFF])),
        InvalidFrames("5.1: DATA on an idle stream", 1, frame(0, 1, [1])),
        InvalidFrames("5.1: RST_STREAM on an idle stream", 1, frame(3, 1, [0, 0, 0, 8])),
        InvalidFrames("5.1: WINDOW_UPDATE on an idle stream", 1, frame(8, 1, [0, 0, 0, 1])),
        InvalidFrames("5.1: CONTINUATION on an idle stream", 1, frame(9, 1, block, flags: 4)),
        InvalidFrames("5.1: DATA behind the end", 5, whole, frame(0, 1, [1])),
        InvalidFrames("5.1: HEADERS behind the end", 5, whole, whole),
        InvalidFrames("5.1.1: a stream with an even number", 1, FramePeer.section(2, block)),
        InvalidFrames("6.1: DATA on the connection", 1, frame(0, 0, [1])),
        InvalidFrames("6.1: more padding than frame", 1, open, frame(0, 1, [6, 1, 2], flags: 8)),
        InvalidFrames("6.2: HEADERS on the connection", 1, FramePeer.section(0, block)),
        InvalidFrames("6.2: HEADERS with more padding than frame", 1, frame(1, 1, [200] + block, flags: 13)),
        InvalidFrames(
            "6.2: a frame within a section",
            1,
            frame(1, 1, block, flags: 1),
            frame(6, 0, Frame.number(0, 8))
        ),
        InvalidFrames(
            "6.2: another stream within a section",
            1,
            frame(1, 1, block, flags: 1),
            FramePeer.section(3, block)
        ),
        InvalidFrames("6.3: PRIORITY on the connection", 1, frame(2, 0, [0, 0, 0, 0, 1])),
        InvalidFrames("6.4: RST_STREAM on the connection", 1, frame(3, 0, [0, 0, 0, 8])),
        InvalidFrames("6.4: RST_STREAM of another length", 6, whole, frame(3, 1, [0, 0, 8])),
        InvalidFrames("6.5: SETTINGS on a stream", 1, frame(4, 1)),
        InvalidFrames("6.5: SETTINGS of another length", 6, frame(4, 0, [0, 3, 0])),
        InvalidFrames("6.5: an acknowledgement with settings", 6, frame(4, 0, [0, 3, 0, 0, 0, 1], flags: 1)),
        InvalidFrames("6.5.2: ENABLE_PUSH of 2", 1, setting(2, 2)),
        InvalidFrames("6.5.2: INITIAL_WINDOW_SIZE of 2^31", 3, setting(4, 1 << 31)),
        InvalidFrames("6.5.2: MAX_FRAME_SIZE of 100", 1, setting(5, 100)),
        InvalidFrames("6.5.2: MAX_FRAME_SIZE of 2^24", 1, setting(5, 1 << 24)),
        InvalidFrames("6.6: PUSH_PROMISE of a client", 1, open, frame(5, 1, Frame.number(2, 4) + block, flags: 4)),
        InvalidFrames("6.7: PING on a stream", 1, frame(6, 1, Frame.number(0, 8))),
        InvalidFrames("6.7: PING of another length", 6, frame(6, 0, [1])),
        InvalidFrames("6.8: GOAWAY on a stream", 1, frame(7, 1, Frame.number(0, 8))),
        InvalidFrames("6.9: WINDOW_UPDATE of 0", 1, frame(8, 0, [0, 0, 0, 0])),
        InvalidFrames("6.9: WINDOW_UPDATE of another length", 6, frame(8, 0, [0, 0, 1])),
        InvalidFrames("6.9.1: a window beyond 2^31 - 1", 3, frame(8, 0, [0x7F, 0xFF, 0xFF, 0xFF])),
        InvalidFrames("6.10: CONTINUATION behind a whole section", 1, open, frame(9, 1, block, flags: 4)),
        InvalidFrames("HPACK 2.3.3: an index that is not there", 9, FramePeer.section(1, [0xFE])),
        InvalidFrames("HPACK 4.2: a table size behind a field", 9, FramePeer.section(1, block + [0x20])),
        InvalidFrames(
            "HPACK 6.3: a table size beyond the limit",
            9,
            FramePeer.section(1, [0x3F, 0xFF, 0xFF, 0x7F] + block)
        ),
        InvalidFrames(
            "HPACK 5.2: padding of a text beyond 7 bits",
            9,
            FramePeer.section(1, block + [0, 0x82, 0x1F, 0xFF, 0])
        ),
    ]

    @Test("connection errors close the connection with the right code", arguments: connectionErrors)
    func connectionError(_ wrong: InvalidFrames) {
        let client = FramePeer()
        client.send(wrong.frames.flatMap(\.bytes))
        #expect(client.goAwayCode == wrong.code)
        #expect(client.session.isTerminated)
    }

    static let streamErrors: [InvalidFrames] = [
        InvalidFrames("6.9.1: a stream's window beyond 2^31 - 1", 3, whole, frame(8, 1, [0x7F, 0xFF, 0xFF, 0xFF]))
    ]

    @Test("stream errors reset only their stream", arguments: streamErrors)
    func streamError(_ wrong: InvalidFrames) {
        let client = FramePeer()
        client.send(wrong.frames.flatMap(\.bytes))
        #expect(client.response(1).reset == wrong.code && client.goAwayCode == nil)
    }

    @Test("SETTINGS and PING are acknowledged; unknown frames, settings and flags are ignored")
    func ignored() {
        let client = FramePeer()
        client.send(
            Self.setting(0xFF, 1),
            Self.frame(0x42, 0, [1, 2, 3]),
            Self.frame(6, 0, [1, 2, 3, 4, 5, 6, 7, 8], flags: 0xFE)
        )
        #expect(client.frames.filter { $0.type == 4 && $0.isLast }.count == 2)
        #expect(client.frames.last == Self.frame(6, 0, [1, 2, 3, 4, 5, 6, 7, 8], flags: 1))
        client.send(Self.frame(1, 1, [2] + Self.block + [0, 0], flags: 0x0D))
        #expect(client.streams.count == 1 && client.goAwayCode == nil)
    }

    @Test("the first frame is SETTINGS with the configured limits")
    func settings() {
        let client = FramePeer(limits: HeadLimits(headerSize: 2_048, headerCount: 10), streams: 3)
        let payload = client.frames.first?.payload ?? []
        let advertised = stride(from: 0, to: payload.count, by: 6).map {
            (Int(payload[$0 + 1]), client.frames[0].number(at: $0 + 2))
        }
        #expect(Dictionary(uniqueKeysWithValues: advertised) == [3: 3, 6: 2_048 + 320, 8: 1])
    }

    @Test("excess streams are refused, and close the connection once SETTINGS is acknowledged")
    func concurrentStreams() {
        let client = FramePeer(streams: 2)
        for stream in [1, 3, 5] { client.begin(stream) }
        #expect(client.response(5).reset == 7 && client.streams.count == 2 && client.goAwayCode == nil)
        client.send(Frame(type: Frame.Kind.settings, flags: 1))
        client.begin(7)
        #expect(client.goAwayCode == 1)
    }

    @Test("frames may come byte by byte, and sections in many parts")
    func splitInput() {
        let client = FramePeer()
        client.readSize = 1
        client.send(Self.frame(1, 1, Array(Self.block.prefix(5)), flags: 1))
        for start in stride(from: 5, to: Self.block.count, by: 20) {
            client.send(Self.frame(9, 1, Array(Self.block[start..<min(start + 20, Self.block.count)])))
        }
        client.send(Self.frame(9, 1, flags: 4))
        #expect(client.goAwayCode == nil)
        #expect(client.streams.first?.string == "GET / HTTP/1.1\r\nHost: a.example\r\n\r\n")
    }

    @Test("an advance GOAWAY still accepts streams, and the final one refuses them")
    func goAway() {
        let client = FramePeer()
        client.begin(1)
        client.session.sendGoAway(lastAcceptedStreamID: .max)
        client.read()
        client.begin(3)
        #expect(client.goAwayCode == 0 && client.streams.count == 2)
        client.session.rejectsNewStreams = true
        client.session.sendGoAway(lastAcceptedStreamID: client.session.lastAcceptedStreamID)
        client.begin(5)
        #expect(client.frames.last?.number() == 3 && client.response(5).reset == 7 && client.streams.count == 2)
        client.streams[1].write("HTTP/1.1 204 No Content\r\n\r\n")
        client.read()
        #expect(client.response(3).isComplete)
        client.session.closeConnection(with: .noError)
        client.read()
        #expect(client.session.isTerminated)
    }

    @Test("a backend's GOAWAY or disconnect closes its unprocessed streams")
    func backendGoAway() {
        let backend = FramePeer(responseLimits: HeadLimits(headerSize: 65_536, headerCount: 200))
        backend.send(Frame(type: Frame.Kind.settings))
        let streams = (0..<3).map { _ in backend.sendRequest("GET / HTTP/1.1\r\nHost: a\r\n\r\n") }
        backend.send(Self.frame(7, 0, Frame.number(3, 4) + Frame.number(0, 4)))
        #expect(
            streams.map(\.stream?.closeErrorCode) == [nil, nil, .refusedStream] && backend.session.hasReceivedGoAway
        )
        let late = backend.sendRequest("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        #expect(late.stream?.closeErrorCode == .refusedStream)
        backend.begin(1, [(":status", "204")])
        #expect(streams[0].events.contains(.inboundMessageComplete))
        backend.session.connectionEnded()
        #expect(streams[1].events.contains(.closed) && backend.session.streams.isEmpty)
    }
}
