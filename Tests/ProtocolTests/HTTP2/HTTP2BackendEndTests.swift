import Glibc
import TestSupport
import Testing

@testable import Harness

@Suite("The end of HTTP/2 connections to backends, and what they refuse")
struct HTTP2BackendEndTests {
    private static let pool = "protocol: h2"

    @Test("what the backend did not look at is sent again, whatever its method", arguments: ["reset", "goaway"])
    func refused(how: String) async throws {
        let backend = try Backend.framed { frames, connection in
            while let stream = try frames.nextRequest() {
                _ = try frames.answer(on: stream)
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

    @Test("an answer whose end comes in a frame of its own costs no reset")
    func separateEnd() async throws {
        let resets = Monitor(0)
        let backend = try Backend.framed { frames, _ in
            while let stream = try frames.nextRequest() {
                if frames.partial(on: stream - 2).reset != nil { resets.update { $0 += 1 } }
                try frames.begin([":status": "200", "content-length": "2"], stream: stream, isLast: false)
                try frames.sendData("ok", on: stream)
                // Whoever has the answer by then may have asked for the next one.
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

    @Test("a backend that says goodbye finishes what it has")
    func goodbye() async throws {
        let gate = Gate()
        let backend = try Backend.framed { frames, connection in
            while let stream = try frames.nextRequest() {
                if connection.index == 0 {
                    try frames.sendGoAway(last: stream)
                    try gate.pass()
                }
                try frames.begin([":status": "200"], stream: stream, isLast: false)
                try frames.sendData("\(connection.index)", on: stream, isLast: true)
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let first = try node.client()
            try first.send(Request.get())
            try backend.record.wait("the first connection") { $0.connections == 1 }
            // Once the node has heard of it.
            while try node.get().text != "1" {}
            gate.open()
            #expect(try first.response().text == "0")
            try backend.record.wait("its end") { $0.ended == [0] }
        }
    }

    @Test("without keepalive a connection ends with its last exchange")
    func keepalive() async throws {
        let backend = try Backend.framed { frames, _ in
            while let stream = try frames.nextRequest() { try frames.begin([":status": "204"], stream: stream) }
        }
        try await serve(backend, pool: "\(Self.pool)\nkeepalive: 0") { node in
            #expect(try node.get().status == 204)
            try backend.record.wait("the connection's end") { $0.ended == [0] }
        }
    }

    @Test("a request that crosses the backend's goodbye goes over another connection", arguments: [false, true])
    func crossedGoodbye(isBusy: Bool) async throws {
        let gate = Gate()
        let isHeld = Monitor(false)
        let backend = try Backend.framed { frames, connection in
            var held: Int?
            while let stream = try frames.nextRequest() {
                // 204, as HPACK's own table has it.
                let answer = Frame(type: Frame.Kind.headers, flags: 5, stream: stream, payload: [0x89])
                if frames.partial(on: stream)[":path"] == "/held" {
                    held = stream
                    isHeld.update { $0 = true }
                } else if connection.index == 0 {
                    // Read together: the answer makes the node give the next request a stream, just before the goodbye.
                    let goodbye = Frame.number(stream, 4) + Frame.number(0, 4)
                    try frames.send(answer, Frame(type: Frame.Kind.goAway, payload: goodbye))
                    guard let held else { continue }
                    try gate.pass()
                    try frames.begin([":status": "204"], stream: held)
                } else {
                    gate.open()
                    try frames.send(answer)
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

    @Test("a request whose stream is due when its connection ends goes over another connection")
    func crossedEnd() async throws {
        let backend = try Backend.framed { frames, connection in
            guard let stream = try frames.nextRequest() else { return }
            if connection.index == 0 {
                // The answer and the end come as one, so that the node hears of both before it opens the next stream. What was
                // sent earlier must not wake it: it might then read the answer before it hears of the end.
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

    @Test("a backend that refused a burst gets no more on its next connections than it takes")
    func burst() async throws {
        let count = Monitor(0)
        let gate = Gate()
        let backend = try Backend.framed { frames, connection in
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
                try gate.pass()
                for stream in streams { try frames.begin([":status": "204"], stream: stream) }
                streams = []
            }
        }
        try await serve(backend, pool: Self.pool) { node in
            let clients = try (0..<6).map { _ in try node.client() }
            for client in clients { try client.send(Request.get()) }
            try count.wait("all requests") { $0 == 6 }
            gate.open()
            for client in clients { #expect(try client.response().status == 204) }
        }
    }
}
