import TestSupport
import TestTraits
import Testing

@testable import Harness

/// A window becomes negative when the peer lowers SETTINGS_INITIAL_WINDOW_SIZE below what a stream has used (RFC 9113
/// section 6.9.2).
@Suite("Negative HTTP/2 flow control windows", .sockets)
struct LoweredWindowTests {
    private static let chunk = String(repeating: "x", count: 1_000)

    @Test("a response still ends", arguments: [false, true])
    func client(isTunnel: Bool) async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            let head = isTunnel ? WebSocket.response(to: request) : RawResponse.chunked + "3e8\r\n"
            try connection.send(head + Self.chunk + (isTunnel ? "" : "\r\n"))
            try latch.wait()
            if !isTunnel { try connection.send("0\r\n\r\n") }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint)
            let fields = isTunnel ? HTTP2TunnelTests.connect() : RawHTTP2Peer.request()
            let stream = try client.begin(fields, isLast: !isTunnel)
            try client.read { $0.partial(on: stream).body.count == 1_000 }
            try client.lowerWindows(to: 0)
            latch.open()
            let response = try client.response(on: stream)
            // A tunnel cannot end with a HEADERS frame.
            if isTunnel { #expect(response.reset == 8) } else { #expect(response.isComplete && response.reset == nil) }
            // The connection stays usable.
            let other = try client.begin(RawHTTP2Peer.request("CONNECT", "a:1"))
            try client.read { $0.partial(on: other).status == 501 }
        }
    }

    @Test("data blocked by flow control is delivered before the tunnel ends")
    func tail() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            try connection.send(WebSocket.response(to: request) + Self.chunk)
            try latch.wait()
        }
        try await serve(backend, rest: "admin: {address: \"127.0.0.1:0\"}") { node in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 600])
            let stream = try client.begin(HTTP2TunnelTests.connect(), isLast: false)
            try client.read { $0.partial(on: stream).body.count == 600 }
            try client.lowerWindows(to: 500)
            latch.open()
            try backend.record.wait("the backend's end") { $0.ended == [0] }
            // Give the node time to process the event.
            try await node.until("apus_listener_connections{listener=\"web\"}", is: 1)
            try client.grant(500, on: stream)
            let response = try client.response(on: stream)
            #expect(response.body.count == 1_000 && response.isComplete)
        }
    }

    @Test("END_STREAM needs no connection window")
    func usedUp() async throws {
        let (latch, count) = (ThreadLatch(), 65_535)
        let backend = try Backend { connection in
            while let request = try connection.request() {
                guard request.target == "/" else {
                    try connection.send("HTTP/1.1 204 No Content\r\n\r\n")
                    continue
                }
                try connection.send(RawResponse.chunked + "ffff\r\n" + String(repeating: "x", count: count) + "\r\n")
                try latch.wait()
                try connection.send("0\r\n\r\n")
            }
        }
        try await serve(backend) { node in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 100_000])
            let stream = try client.begin(RawHTTP2Peer.request())
            try client.read { $0.partial(on: stream).body.count == count }
            latch.open()
            #expect(try client.response(on: stream).isComplete)
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/later")).status == 204)
        }
    }

    @Test("windows may be lowered during an error while the socket is full")
    func loweredWithAnError() async throws {
        let (latch, count) = (ThreadLatch(), 65_535)
        let backend = try Backend { connection in
            _ = try connection.request()
            try connection.send(RawResponse.chunked + "ffff\r\n" + String(repeating: "x", count: count) + "\r\n")
            try latch.wait()
            try connection.send("0\r\n\r\n")
            connection.waitForEnd()
        }
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes:
                  - {match: {path: /}, pool: main}
                  - {match: {path_prefix: /}, redirect: {scheme: https}}
            admin: {address: "127.0.0.1:0"}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        try await serve(yaml: yaml, stopping: [backend]) { (node: RunningNode) async throws in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 100_000])
            let stream = try client.begin(RawHTTP2Peer.request())
            try client.read { $0.partial(on: stream).body.count == count }
            latch.open()
            try await node.until("apus_backend_in_flight{pool=\"main\",backend=\"\(backend.address)\"}", is: 0)
            // HEAD, https, a long path added to the dynamic table and a host; then the same with the path indexed.
            let path = [UInt8(ascii: "/")] + [UInt8](repeating: UInt8(ascii: "~"), count: 3_990)
            let (method, host): ([UInt8], [UInt8]) = ([2, 4] + Array("HEAD".utf8) + [0x86], [1, 1, 0x61])
            let length = [0x7F, UInt8((path.count - 127) & 0x7F | 0x80), UInt8((path.count - 127) >> 7)]
            let first = method + [0x44] + length + path + host
            var burst = (0..<30).flatMap { index in
                Frame(
                    type: Frame.Kind.headers,
                    flags: 5,
                    stream: stream + 2 + 2 * index,
                    payload: index == 0 ? first : method + [0xBE] + host
                ).bytes
            }
            burst += Frame(type: Frame.Kind.settings, payload: Frame.number(4, 2) + Frame.number(0, 4)).bytes
            burst += Frame(type: Frame.Kind.windowUpdate, payload: Frame.number(1 << 20, 4)).bytes
            burst += Frame(type: Frame.Kind.ping, payload: [1]).bytes
            try client.stream.send(burst)
            try client.readToEnd()
            #expect(try node.get("/other").status == 301)
        }
    }

    @Test("a request to a backend still ends")
    func backend() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            let frames = try RawHTTP2Peer(serving: connection.stream)
            guard let stream = try frames.nextRequest() else { return }
            try frames.read { $0.partial(on: stream).body.count == 1_000 }
            try frames.lowerWindows(to: 0)
            latch.open()
            #expect(try frames.response(on: stream).isComplete)
            try frames.begin([":status": "204"], stream: stream)
            connection.waitForEnd()
        }
        try await serve(backend, pool: "protocol: h2") { node in
            let client = try node.client()
            let head = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
            try client.send(head + "3e8\r\n\(Self.chunk)\r\n")
            try latch.wait()
            try client.send("0\r\n\r\n")
            #expect(try client.response().status == 204)
        }
    }
}
