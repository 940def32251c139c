import CNGHTTP2
import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

/// Client-visible handling of closed streams and ignorable frames (RFC 9113 and 7541, by section).
@Suite("Closed streams and ignorable frames")
struct ClosedStreamTests {
    /// Invalid frames and the acceptable error codes.
    ///
    /// For most, the RFC allows either a connection or a stream error.
    struct InvalidFrames: Sendable, CustomTestStringConvertible {
        let name: String
        let codes: Set<Int>
        let frames: [Frame]

        var testDescription: String { self.name }

        init(_ name: String, _ codes: Set<Int>, _ frames: Frame...) {
            self.name = name
            self.codes = codes
            self.frames = frames
        }
    }

    private static let block = TestHeaderList(FramePeer.request).block
    private static let whole = FramePeer.section(1, block)
    private static let open = FramePeer.section(1, block, isLast: false)
    private static let reset = Frame(type: Frame.Kind.reset, stream: 1, payload: Frame.number(8, 4))

    private static let begun = Frame(type: Frame.Kind.headers, flags: 1, stream: 1, payload: block)

    private static func data(_ stream: Int) -> Frame {
        Frame(type: Frame.Kind.data, flags: 1, stream: stream, payload: [1])
    }

    private static func continuation(_ stream: Int) -> Frame {
        Frame(type: Frame.Kind.continuation, flags: 4, stream: stream, payload: block)
    }

    static let wrong: [InvalidFrames] = [
        InvalidFrames("3.4: another preface", [1], Frame(type: 0x48, flags: 0x54, stream: 0x5450_2F32, payload: [])),
        InvalidFrames(
            "4.2: HEADERS larger than allowed",
            [6],
            FramePeer.section(1, [UInt8](repeating: 0, count: 16_385))
        ),
        InvalidFrames("5.1: HEADERS behind a reset", [5], open, reset, whole),
        InvalidFrames("5.1: CONTINUATION behind a reset", [1, 5], open, reset, continuation(1)),
        InvalidFrames("5.1: CONTINUATION behind the end", [1, 5], whole, continuation(1)),
        InvalidFrames("5.1.1: a lower number than before", [1, 5], FramePeer.section(3, block), whole),
        InvalidFrames("5.5: an unknown frame within a section", [1], begun, Frame(type: 0x42)),
        InvalidFrames("6.3: PRIORITY of another length", [6], open, Frame(type: 2, stream: 1, payload: [0, 0, 0, 1])),
        InvalidFrames(
            "6.9: WINDOW_UPDATE of 0 on a stream",
            [1],
            open,
            Frame(type: 8, stream: 1, payload: [0, 0, 0, 0])
        ),
        InvalidFrames("6.10: CONTINUATION on the connection", [1], begun, continuation(0)),
        InvalidFrames(
            "6.10: CONTINUATION behind DATA",
            [1],
            open,
            Frame(type: 0, stream: 1, payload: [1]),
            continuation(1)
        ),
        InvalidFrames("8.1: a second section that does not end the stream", [1], open, open),
        InvalidFrames("HPACK 5.2: padding with zeros", [9], FramePeer.section(1, block + [0, 0x81, 0x18, 1, 0x61])),
        InvalidFrames(
            "HPACK 5.2: the end of the text within it",
            [9],
            FramePeer.section(1, block + [0, 0x84, 0xFF, 0xFF, 0xFF, 0xFF, 1, 0x61])
        ),
        InvalidFrames("HPACK 6.1: the index 0", [9], FramePeer.section(1, block + [0x80])),
    ]

    @Test("forbidden frames cause an error", arguments: wrong)
    func refused(_ wrong: InvalidFrames) {
        let client = FramePeer(sendsPreface: !wrong.name.hasPrefix("3.4"))
        client.serve = { stream in stream.write("HTTP/1.1 204 No Content\r\n\r\n") }
        client.send(wrong.frames.flatMap(\.bytes))
        // Abandon malformed requests, as the proxy does.
        for stream in client.streams where stream.events.contains(.malformed) { stream.stream?.resetIfStillOpen() }
        client.read()
        let code = client.goAwayCode ?? client.response(1).reset
        #expect(code.map(wrong.codes.contains) == true, "\(code ?? -1)")
    }

    @Test("late frames on a closed stream are harmless")
    func lateFrames() {
        let client = FramePeer()
        client.serve = { stream in stream.write("HTTP/1.1 204 No Content\r\n\r\n") }
        client.begin(1)
        client.send(
            Frame(type: Frame.Kind.windowUpdate, stream: 1, payload: Frame.number(1, 4)),
            Self.reset,
            Frame(type: Frame.Kind.priority, stream: 1, payload: [0, 0, 0, 0, 1])
        )
        client.begin(3)
        #expect(client.response(3).status == "204" && client.goAwayCode == nil)
    }

    @Test("a second request on a closed stream is an error")
    func lateSection() {
        let client = FramePeer()
        client.serve = { stream in stream.write("HTTP/1.1 204 No Content\r\n\r\n") }
        client.begin(1)
        #expect(client.response(1).isComplete && client.goAwayCode == nil)
        client.send(Self.whole)
        #expect(client.goAwayCode == 5)
    }

    @Test("DATA after a reset is discarded and the connection stays open")
    func lateData() {
        let client = FramePeer()
        client.send(Self.open)
        let head = client.streams[0].text
        client.send(Self.reset, Self.data(1))
        client.serve = { stream in stream.write("HTTP/1.1 204 No Content\r\n\r\n") }
        client.begin(3)
        #expect(client.streams[0].text == head && client.response(3).status == "204" && client.goAwayCode == nil)
    }

    @Test("the library retains nothing for closed streams")
    func forgotten() {
        let client = FramePeer()
        client.serve = { stream in stream.write("HTTP/1.1 204 No Content\r\n\r\n") }
        let ids = Array(stride(from: 1, to: 20, by: 2))
        for id in ids { client.begin(id) }
        #expect(ids.allSatisfy { client.response($0).isComplete })
        #expect(ids.allSatisfy { nghttp2_session_find_stream(client.session.nghttp2Session, Int32($0)) == nil })
    }

    @Test("reserved bits, unknown codes and unsolicited ACKs are ignored")
    func ignored() {
        let client = FramePeer()
        client.serve = { stream in stream.write("HTTP/1.1 204 No Content\r\n\r\n") }
        var ping = Frame(type: Frame.Kind.ping, payload: Frame.number(7, 8)).bytes
        ping[5] |= 0x80
        client.send(ping)
        #expect(client.frames.last == Frame(type: Frame.Kind.ping, flags: 1, payload: Frame.number(7, 8)))
        let count = client.frames.count
        client.send(Frame(type: Frame.Kind.ping, flags: 1, payload: Frame.number(7, 8)))
        #expect(client.frames.count == count)
        client.begin(1, isLast: false)
        client.send(Frame(type: Frame.Kind.reset, stream: 1, payload: Frame.number(0xFF, 4)))
        client.begin(3)
        #expect(client.response(3).status == "204" && client.goAwayCode == nil)
        // Open requests are still served after the client's GOAWAY.
        client.begin(5, isLast: false)
        client.send(Frame(type: Frame.Kind.goAway, payload: Frame.number(0, 4) + Frame.number(0xFF, 4)))
        client.sendData("", on: 5, isLast: true)
        #expect(client.response(5).status == "204")
    }

    @Test("the last value of a setting wins and applies to open streams")
    func changedWindow() {
        let client = FramePeer(settings: [(4, 100), (4, 1)])
        client.begin(1)
        client.streams[0].write("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nabcde")
        client.read()
        #expect(client.response(1).text == "a")
        client.send(Frame(type: Frame.Kind.settings, payload: Frame.number(4, 2) + Frame.number(3, 4)))
        #expect(client.response(1).text == "abc" && !client.response(1).isComplete)
    }

    @Test("a priority that depends on itself harms no other stream")
    func selfDependence() {
        let client = FramePeer()
        client.serve = { stream in stream.write("HTTP/1.1 204 No Content\r\n\r\n") }
        client.send(Frame(type: Frame.Kind.priority, stream: 3, payload: [0, 0, 0, 3, 1]))
        #expect(client.goAwayCode == nil || client.goAwayCode == 1)
    }

    @Test("the reason for closing a connection is recorded")
    func reasons() {
        let client = FramePeer()
        let ping = Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8)).bytes
        client.send([[UInt8]](repeating: ping, count: 1_500).flatMap { $0 })
        #expect(client.session.detectedAbuse == .frameFlood(6))
        #expect(client.session.detectedAbuse?.message == "too many PING frames")
        let other = FramePeer()
        other.begin(2)
        #expect(other.goAwayCode == 1 && other.session.detectedAbuse == nil)
    }
}
