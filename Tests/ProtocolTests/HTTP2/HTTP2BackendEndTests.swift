import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("GOAWAY and refused streams from HTTP/2 backends", .sockets)
struct HTTP2BackendEndTests {
    private static let pool = "protocol: h2"

    @Test("an unprocessed request is retried regardless of its method", arguments: ["reset", "goaway"])
    func refused(how: String) async throws {
        let backend = try Backend.http2 { frames, connection in
            while let stream = try frames.nextRequest() {
                _ = try frames.response(on: stream)
                if connection.index == 0, stream == 3 {
                    if how == "reset" { try frames.reset(stream, 7) } else { try frames.sendGoAway(last: 1) }
                    continue
                }
                try frames.begin([":status": "200"], stream: stream, isLast: false)
                try frames.sendData("\(connection.index):\(stream)", on: stream, isLast: true)
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let client = try node.client()
            #expect(try client.exchange(Request.with("POST", "/", body: "a")).text == "0:1")
            let again = try client.exchange(Request.with("POST", "/", body: "b")).text
            #expect(again == (how == "reset" ? "0:5" : "1:1"))
        }
    }

    @Test("END_STREAM in a separate frame causes no reset")
    func separateEnd() async throws {
        let resets = Monitor(0)
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() {
                if frames.partial(on: stream - 2).reset != nil { resets.update { $0 += 1 } }
                try frames.begin([":status": "200", "content-length": "2"], stream: stream, isLast: false)
                try frames.sendData("ok", on: stream)
                // The client may send its next request before END_STREAM arrives.
                usleep(2_000)
                try frames.sendData("", on: stream, isLast: true)
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let client = try node.client()
            for _ in 0..<10 { #expect(try client.get().text == "ok") }
        }
        #expect(resets.now == 0)
        #expect(backend.record.now.connections == 1)
    }

    @Test("open streams finish after a backend's GOAWAY")
    func goodbye() async throws {
        let latch = ThreadLatch()
        let backend = try Backend.http2 { frames, connection in
            while let stream = try frames.nextRequest() {
                if connection.index == 0 {
                    try frames.sendGoAway(last: stream)
                    try latch.wait()
                }
                try frames.begin([":status": "200"], stream: stream, isLast: false)
                try frames.sendData("\(connection.index)", on: stream, isLast: true)
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let first = try node.client()
            try first.send(Request.get())
            try backend.record.wait("the first connection") { $0.connections == 1 }
            // Wait until the node has received the GOAWAY.
            while try node.get().text != "1" {}
            latch.open()
            #expect(try first.response().text == "0")
            try backend.record.wait("its end") { $0.ended == [0] }
        }
    }

    @Test("without keepalive a connection ends with its last exchange")
    func keepalive() async throws {
        let backend = try Backend.http2 { frames, _ in
            while let stream = try frames.nextRequest() { try frames.begin([":status": "204"], stream: stream) }
        }
        try await serve(backend, pool: "\(Self.pool)\nkeepalive: 0") { node in
            #expect(try node.get().status == 204)
            try backend.record.wait("the connection's end") { $0.ended == [0] }
        }
    }

    @Test("a request that races with GOAWAY is sent on another connection", arguments: [false, true])
    func crossedGoodbye(isBusy: Bool) async throws {
        let latch = ThreadLatch()
        let isHeld = Monitor(false)
        let backend = try Backend.http2 { frames, connection in
            var held: Int?
            while let stream = try frames.nextRequest() {
                // Status 204 from the HPACK static table.
                let response = Frame(type: Frame.Kind.headers, flags: 5, stream: stream, payload: [0x89])
                if frames.partial(on: stream)[":path"] == "/held" {
                    held = stream
                    isHeld.update { $0 = true }
                } else if connection.index == 0 {
                    // Both arrive in one read: the response makes the node open the next stream just before the GOAWAY.
                    let goodbye = Frame.number(stream, 4) + Frame.number(0, 4)
                    try frames.send(response, Frame(type: Frame.Kind.goAway, payload: goodbye))
                    guard let held else { continue }
                    try latch.wait()
                    try frames.begin([":status": "204"], stream: held)
                } else {
                    latch.open()
                    try frames.send(response)
                }
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let other = try node.client()
            if isBusy {
                try other.send(Request.get("/held"))
                try isHeld.wait("the other request") { $0 }
            }
            let client = try node.client()
            try client.send(String(repeating: Request.with("POST", body: ""), count: 2))
            for _ in 0..<2 { #expect(try client.response().status == 204) }
            if isBusy { #expect(try other.response().status == 204) }
            #expect(backend.record.now.connections == 2)
        }
    }

    @Test("a request waiting for a stream moves to another connection when its connection closes")
    func crossedEnd() async throws {
        let backend = try Backend.http2 { frames, connection in
            guard let stream = try frames.nextRequest() else { return }
            if connection.index == 0 {
                // The node must see the response and the close together, before it opens the next stream. Wait until it
                // has read earlier data, which could otherwise wake it too soon.
                try frames.awaitReading()
                let descriptor = connection.stream.descriptor
                TestSocket.set(CInt(TCP_CORK), to: 1, level: CInt(IPPROTO_TCP), on: descriptor)
            }
            try frames.begin([":status": "204"], stream: stream)
            connection.finish()
            connection.waitForEnd()
        }
        try await serve(backend, pool: Self.pool) { node in
            let client = try node.client()
            try client.send(String(repeating: Request.with("POST", body: ""), count: 2))
            for _ in 0..<2 { #expect(try client.response().status == 204) }
            #expect(backend.record.now.connections == 2)
        }
    }

    @Test("a backend's stream limit is remembered for new connections after a refused burst")
    func burst() async throws {
        let count = Monitor(0)
        let latch = ThreadLatch()
        let backend = try Backend.http2 { frames, connection in
            var streams: [Int] = []
            if connection.index == 0 {
                while streams.count < 6, let stream = try frames.nextRequest() { streams.append(stream) }
                // SETTINGS_MAX_CONCURRENT_STREAMS, and REFUSED_STREAM for each.
                try frames.send(Frame(type: Frame.Kind.settings, payload: Frame.number(3, 2) + Frame.number(2, 4)))
                for stream in streams { try frames.reset(stream, 7) }
                streams = []
            }
            while let stream = try frames.nextRequest() {
                streams.append(stream)
                count.update { $0 += 1 }
                guard streams.count == 2 else { continue }
                try latch.wait()
                for stream in streams { try frames.begin([":status": "204"], stream: stream) }
                streams = []
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let clients = try (0..<6).map { _ in try node.client() }
            for client in clients { try client.send(Request.get()) }
            try count.wait("all requests") { $0 == 6 }
            latch.open()
            for client in clients { #expect(try client.response().status == 204) }
        }
    }
}
