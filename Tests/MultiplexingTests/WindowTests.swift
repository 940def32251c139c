import HTTPWire
import TestSupport
import Testing

@testable import Multiplexing

@Suite("HTTP/2 flow control")
struct WindowTests {
    private static let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

    @Test("output stops at the client's window and resumes on WINDOW_UPDATE")
    func clientsWindows() {
        let client = FramePeer(settings: [(4, 100)])
        client.begin(1)
        client.streams[0].write("HTTP/1.1 200 OK\r\nContent-Length: 250\r\n\r\n" + String(repeating: "x", count: 250))
        client.read()
        #expect(client.response(1).body.count == 100 && client.streams[0].pendingOutboundBytes == 150)
        client.send(Frame(type: Frame.Kind.windowUpdate, stream: 1, payload: Frame.number(100, 4)))
        #expect(client.response(1).body.count == 200 && !client.response(1).isComplete)
        // SETTINGS change the windows of streams that are open.
        client.send(Frame(type: Frame.Kind.settings, payload: Frame.number(4, 2) + Frame.number(150, 4)))
        #expect(client.response(1).body.count == 250 && client.response(1).isComplete)
    }

    @Test("a response can end while the window is negative")
    func belowZero() {
        for end in ["", "x: 1\r\n"] {
            let client = FramePeer()
            client.begin(1)
            client.streams[0].write(Self.chunked + "abc")
            client.read()
            client.send(Frame(type: Frame.Kind.settings, payload: Frame.number(4, 2) + Frame.number(0, 4)))
            client.streams[0].end(trailers: end)
            client.read()
            #expect(client.response(1).isComplete && client.response(1).reset == nil)
        }
    }

    @Test("the receive window reopens as the body is consumed and grows once it flows")
    func ownWindows() {
        let client = FramePeer()
        #expect(client.granted(0) == (1 << 20) - 65_535)
        client.begin(1, isLast: false)
        let chunk = String(repeating: "x", count: 16_000)
        for _ in 0..<4 { client.sendData(chunk, on: 1) }
        #expect(client.granted(1) == 0)
        client.streams[0].stream?.inboundBytesConsumed()
        client.read()
        #expect(client.granted(1) == 64_000)
        for _ in 0..<4 {
            client.sendData(chunk, on: 1)
            client.streams[0].stream?.inboundBytesConsumed()
            client.read()
        }
        #expect(client.granted(1) >= 262_144 - 65_535)
        // The connection window is replenished immediately.
        #expect(client.granted(0) > 1 << 20 || client.granted(0) == (1 << 20) - 65_535)
    }

    @Test("exceeding the window causes FLOW_CONTROL_ERROR")
    func overrun() {
        let client = FramePeer()
        client.begin(1, isLast: false)
        for _ in 0..<5 { client.sendData(String(repeating: "x", count: 16_000), on: 1) }
        #expect(client.response(1).reset == 3 && client.goAwayCode == nil)
    }

    @Test("output fits the given buffer without tiny frames")
    func memory() {
        let client = FramePeer(settings: [(4, 1 << 20)])
        client.send(Frame(type: Frame.Kind.windowUpdate, payload: Frame.number(1 << 20, 4)))
        client.begin(1)
        client.streams[0].write("HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n")
        client.streams[0].write([UInt8](repeating: 1, count: 100_000))
        var target = [UInt8](repeating: 0, count: 32_000)
        var sizes: [Int] = []
        repeat {
            sizes.append(target.withUnsafeMutableBytes { client.session.writeOutput(into: $0) })
        } while client.session.hasMoreOutput
        #expect(sizes.reduce(0, +) > 100_000 && sizes.count <= 4)
    }
}
