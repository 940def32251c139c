import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

@Suite("Frame floods")
struct FloodTests {
    private static let enhanceYourCalm = 11

    private static let floods: [(String, Frame)] = [
        ("ping", Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8))),
        ("settings", Frame(type: Frame.Kind.settings)),
        ("priority", Frame(type: Frame.Kind.priority, stream: 1, payload: [0, 0, 0, 0, 1])),
        ("empty data", Frame(type: Frame.Kind.data, stream: 1)),
        ("windows", Frame(type: Frame.Kind.windowUpdate, stream: 1, payload: [0, 0, 0, 1])),
    ]

    @Test("overhead frames are limited per second", arguments: floods.indices)
    func useless(kind: Int) {
        let client = FramePeer()
        client.begin(1, isLast: false)
        let frame = Self.floods[kind].1
        for _ in 0..<10 {
            client.now += 1_000_000_000
            client.send([[UInt8]](repeating: frame.bytes, count: 900).flatMap { $0 })
        }
        #expect(client.goAwayCode == nil, "\(Self.floods[kind].0)")
        client.send([[UInt8]](repeating: frame.bytes, count: 1_500).flatMap { $0 })
        #expect(client.goAwayCode == Self.enhanceYourCalm && client.session.goAwayCode == .enhanceYourCalm)
    }

    @Test("responses earn credit for overhead frames")
    func earned() {
        let client = FramePeer(settings: [(4, 1 << 30)])
        client.begin(1)
        client.streams[0].write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        let ping = Frame(type: Frame.Kind.ping, payload: Frame.number(0, 8))
        let grant = Frame(type: Frame.Kind.windowUpdate, payload: Frame.number(300, 4))
        for _ in 0..<20_000 {
            client.streams[0].write(String(repeating: "x", count: 300))
            client.read()
            client.send(ping, grant)
        }
        #expect(client.goAwayCode == nil && client.response(1).body.count == 6_000_000)
    }

    @Test("one-byte windows are limited too")
    func tinyWindows() {
        let client = FramePeer(settings: [(4, 1)])
        client.begin(1)
        client.streams[0].write(
            "HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n" + String(repeating: "x", count: 100_000)
        )
        client.read()
        let grant = Frame(type: Frame.Kind.windowUpdate, stream: 1, payload: Frame.number(1, 4))
        for _ in 0..<2_000 where client.goAwayCode == nil { client.send(grant) }
        #expect(client.goAwayCode == Self.enhanceYourCalm)
    }

    @Test("a CONTINUATION flood closes the connection")
    func continuation() {
        let client = FramePeer()
        client.send(Frame(type: Frame.Kind.headers, flags: 1, stream: 1, payload: [0x82]))
        for _ in 0..<300 where client.goAwayCode == nil {
            client.send(Frame(type: Frame.Kind.continuation, stream: 1, payload: [0x10, 1, 0x78, 1, 0x79]))
        }
        #expect(client.goAwayCode == Self.enhanceYourCalm)
    }

    @Test("moderate resets are allowed; a reset flood is throttled and then disconnected")
    func resets() {
        let reset = { (stream: Int) in Frame(type: Frame.Kind.reset, stream: stream, payload: Frame.number(8, 4)) }
        let patient = FramePeer()
        for index in 0..<5_000 {
            // A hundred a second.
            patient.now += 10_000_000
            patient.begin(1 + 2 * index)
            patient.send(reset(1 + 2 * index))
        }
        #expect(patient.goAwayCode == nil && patient.streams.count == 5_000)
        let hasty = FramePeer()
        for index in 0..<5_000 where hasty.goAwayCode == nil {
            hasty.begin(1 + 2 * index)
            hasty.send(reset(1 + 2 * index))
        }
        #expect(hasty.goAwayCode == Self.enhanceYourCalm && hasty.streams.count < 300)
    }
}
