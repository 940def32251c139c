import Testing

@testable import Multiplexing

@Suite("HTTP/3 sessions with a real QUIC client")
struct HTTP3SessionTests {
    private let peer = QUICPeer()

    @Test("a request is translated to HTTP/1.1 and its response to frames")
    func exchange() throws {
        let stream = self.peer.sendRequest(FramePeer.request + [("cookie", "a=1"), ("cookie", "b=2")])
        let user = try #require(self.peer.streams.first)
        #expect(self.peer.name == "a.example")
        #expect(user.string == "GET / HTTP/1.1\r\nHost: a.example\r\nCookie: a=1; b=2\r\n\r\n")
        user.write("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n")
        user.write(
            "HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\nab"
        )
        user.end(trailers: "X-End: 1\r\n")
        self.peer.exchange()
        let response = try #require(self.peer.responses[stream])
        #expect(response.sections == [":status: 103\nlink: </a>\n", ":status: 200\n", "x-end: 1\n"])
        #expect(response.body == Array("ab".utf8) && response.isComplete)
        #expect(
            user.events.contains(.closed) && self.peer.session.streams.isEmpty
                && self.peer.session.unacknowledgedBytes == 0
        )
    }

    @Test("a GET whose FIN arrives separately has no body")
    func endApart() {
        let stream = self.peer.sendRequest(isLast: false)
        self.peer.run(rounds: 10)
        #expect(self.peer.streams.map(\.events) == [.requestHeadBuffered])
        self.peer.send([], on: stream, isLast: true)
        self.peer.exchange()
        #expect(self.peer.streams.map(\.string) == ["GET / HTTP/1.1\r\nHost: a.example\r\n\r\n"])
    }

    @Test("a GET without a FIN is forwarded with its first data, or after a timeout", arguments: [true, false])
    func getWithBody(sendsData: Bool) {
        let stream = self.peer.sendRequest(isLast: false)
        self.peer.run(rounds: 10)
        if sendsData {
            self.peer.send(TestHTTP3Frame.bytes(TestHTTP3Frame.data, [97]), on: stream)
        } else {
            #expect(self.peer.session.nextDeadline < self.peer.now + 2_000_000_000)
            self.peer.now += 2_000_000_000
        }
        self.peer.exchange()
        #expect(self.peer.streams[0].string.hasSuffix("chunked\r\n\r\n" + (sendsData ? "1\r\na\r\n" : "")))
    }

    @Test("a body that differs from its Content-Length fails only its stream", arguments: [0, 4, 6])
    func wrongLength(count: Int) {
        let stream = self.peer.open()
        let body = TestHTTP3Frame.bytes(TestHTTP3Frame.data, [UInt8](repeating: 97, count: count))
        self.peer.send(
            TestHTTP3Frame.section(QUICPeer.post + [("content-length", "5")]) + body,
            on: stream,
            isLast: true
        )
        self.peer.sendRequest()
        #expect(self.peer.responses[stream]?.reset == 0x10E && self.peer.closeCode == nil)
        #expect(self.peer.streams.map { $0.events.contains(.inboundMessageComplete) } == [false, true])
    }

    @Test(
        "a stream that ends before its headers fails alone",
        arguments: [[], [0x21, 0], [0x21, 1, 97]] as [[UInt8]]
    )
    func emptyStream(frames: [UInt8]) {
        let stream = self.peer.open()
        self.peer.send(frames, on: stream, isLast: true)
        self.peer.exchange()
        #expect(self.peer.responses[stream]?.reset == 0x10D && self.peer.closeCode == nil)
    }

    @Test(
        "a forbidden last frame still closes the connection",
        arguments: [[0, 1, 97], [0x21, 0, 4, 0]] as [[UInt8]]
    )
    func forbiddenFrame(frames: [UInt8]) {
        self.peer.send(frames, on: self.peer.open(), isLast: true)
        self.peer.exchange()
        #expect(self.peer.closeCode == 0x105)
    }

    @Test("a body without a length becomes chunks, with its trailers")
    func chunks() throws {
        let stream = self.peer.sendRequest(QUICPeer.post, isLast: false)
        self.peer.send(
            TestHTTP3Frame.bytes(TestHTTP3Frame.data, [97]) + TestHTTP3Frame.section([("x", "y")]),
            on: stream,
            isLast: true
        )
        self.peer.exchange()
        let user = try #require(self.peer.streams.first)
        #expect(
            user.string.hasSuffix("chunked\r\n\r\n1\r\na\r\n0\r\nx: y\r\n\r\n")
                && user.events.contains(.inboundMessageComplete)
        )
    }

    @Test("flow control limits a body to the rate at which it is consumed")
    func window() throws {
        let stream = self.peer.sendRequest(QUICPeer.post + [("content-length", "200000")], isLast: false)
        self.peer.send(
            TestHTTP3Frame.bytes(TestHTTP3Frame.data, [UInt8](repeating: 97, count: 200_000)),
            on: stream,
            isLast: true
        )
        self.peer.exchange()
        let user = try #require(self.peer.streams.first)
        #expect((60_000..<66_000).contains(user.text.count))
        for _ in 0..<2 {
            user.stream?.inboundBytesConsumed()
            self.peer.exchange()
        }
        #expect(user.text.count > 200_000 && user.events.contains(.inboundMessageComplete))
    }

    @Test("an early response arrives complete and stops the request")
    func earlyResponse() throws {
        let stream = self.peer.sendRequest(QUICPeer.post, isLast: false)
        let user = try #require(self.peer.streams.first)
        user.write("HTTP/1.1 413 No\r\nContent-Length: 2\r\n\r\nno")
        self.peer.exchange()
        let response = try #require(self.peer.responses[stream])
        #expect(
            response.body == Array("no".utf8) && response.isComplete && response.reset == nil
                && user.events.contains(.closed)
        )
    }

    @Test("an aborted response is reset and does not look complete")
    func brokenResponse() throws {
        let stream = self.peer.sendRequest()
        let user = try #require(self.peer.streams.first)
        user.write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nab")
        user.stream?.resetIfStillOpen()
        self.peer.exchange()
        #expect(self.peer.responses[stream]?.reset == 0x102 && self.peer.responses[stream]?.isComplete == false)
    }

    @Test("a malformed request fails only its own stream")
    func strictRules() {
        self.peer.sendRequest(FramePeer.request + [("host", "b.example")])
        self.peer.sendRequest()
        #expect(self.peer.streams.map { $0.stream?.violation?.rule } == [.differingHosts, nil])
    }

    @Test(
        "a cancelled request closes its stream",
        arguments: [(true, true), (true, false), (false, true)]
    )
    func cancelled(resets: Bool, stops: Bool) {
        self.peer.cancel(self.peer.sendRequest(QUICPeer.post, isLast: !resets), resets: resets, stops: stops)
        self.peer.exchange()
        #expect(self.peer.streams.map { $0.events.contains(.closed) } == [true])
    }

    @Test("the stream limit is enforced, and closed streams free a slot")
    func streamLimit() {
        let peer = QUICPeer(streams: 2)
        #expect([peer.sendRequest(), peer.sendRequest(), peer.open()] == [0, 4, -1])
        peer.streams.first?.write("HTTP/1.1 204 No Content\r\n\r\n")
        peer.exchange()
        #expect([peer.open(), peer.open()] == [8, -1])
    }

    @Test("a rapid reset client is throttled and then disconnected")
    func rapidResets() {
        let start = self.peer.now
        for _ in 0..<2_000 where self.peer.closeCode == nil {
            let stream = self.peer.open()
            self.peer.send(TestHTTP3Frame.section(FramePeer.request), on: stream, isLast: true)
            self.peer.run(rounds: 3, roundTrip: 1_000_000)
            self.peer.cancel(stream)
        }
        #expect(
            self.peer.session.detectedAbuse == .rapidReset && self.peer.closeCode == 0x107,
            "after \(self.peer.now - start) ns"
        )
    }

    @Test("resetting many unused streams closes the connection")
    func unusedStreams() {
        for _ in 0..<30 {
            for _ in 0..<50 { self.peer.cancel(self.peer.open(), stops: false) }
            self.peer.exchange()
        }
        #expect(self.peer.session.detectedAbuse == .rapidReset && self.peer.closeCode == 0x107)
    }

    @Test("a QPACK decompression bomb closes the connection")
    func headerBomb() {
        // A table of 4,096 bytes, one header in it, and a section that refers to that again and again.
        let entry =
            TestHTTP3Frame.text("x", first: 0x40, bits: 5)
            + TestHTTP3Frame.text(String(repeating: "a", count: 4_000), first: 0, bits: 7)
        self.peer.send([2, 0x3F, 0xE1, 0x1F] + entry, on: self.peer.open(isRequest: false))
        self.peer.exchange()
        self.peer.send(
            TestHTTP3Frame.bytes(TestHTTP3Frame.headers, [2, 0] + repeatElement(0x80, count: 500)),
            on: self.peer.open()
        )
        self.peer.exchange()
        #expect(self.peer.session.detectedAbuse == .oversizedHeaders && self.peer.closeCode == 0x107)
    }

    @Test("a stalled client has only one chunk buffered per response")
    func closedWindow() throws {
        let peer = QUICPeer(window: 100)
        peer.sendRequest()
        let user = try #require(peer.streams.first)
        user.write(
            Array("HTTP/1.1 200 OK\r\nContent-Length: 1000000\r\n\r\n".utf8) + repeatElement(0, count: 1_000_000)
        )
        peer.exchange()
        #expect(peer.session.unacknowledgedBytes == 16_384 && user.pendingOutboundBytes == 1_000_000 - 16_384)
    }

    @Test("at the unacknowledged limit a response proceeds one chunk at a time")
    func unacknowledged() throws {
        let stream = self.peer.sendRequest()
        let user = try #require(self.peer.streams.first)
        self.peer.session.unacknowledgedBytes = HTTP3Configuration.maxUnacknowledgedBytes
        var most = 0
        user.changed = { [unowned peer] _ in most = max(most, peer.session.unacknowledgedBytes) }
        user.write(Array("HTTP/1.1 200 OK\r\nContent-Length: 200000\r\n\r\n".utf8) + repeatElement(0, count: 200_000))
        self.peer.exchange()
        #expect(most == HTTP3Configuration.maxUnacknowledgedBytes + 16_384)
        #expect(self.peer.responses[stream]?.body.count == 200_000)
    }

    @Test("requests are served after the first GOAWAY, and refused after the final one")
    func goAway() {
        self.peer.session.sendGoAway(isFinal: false)
        self.peer.sendRequest()
        self.peer.session.sendGoAway(isFinal: true)
        let late = self.peer.sendRequest()
        let goAwayFrames = TestHTTP3Frame.all(in: self.peer.responses[3]?.bytes.dropFirst() ?? []).filter {
            $0.type == TestHTTP3Frame.goAway
        }
        #expect(goAwayFrames.map(\.payload) == [TestHTTP3Frame.number(1 << 62 - 4), [4]])
        #expect(self.peer.streams.count == 1 && self.peer.responses[late]?.reset == 0x10B)
    }

    @Test("a priority that comes byte by byte is read", arguments: ["u=1", String(repeating: "i, ", count: 40) + "i"])
    func splitPriority(text: String) {
        for byte in TestHTTP3Frame.bytes(0xF0700, [0] + text.utf8) { self.peer.send([byte], on: self.peer.control) }
        self.peer.exchange()
        self.peer.sendRequest()
        #expect(self.peer.streams.count == 1 && self.peer.closeCode == nil)
    }

    @Test("a rejected client gets no stream")
    func unwelcome() {
        let peer = QUICPeer(connects: false)
        peer.acceptsClient = false
        peer.connect()
        peer.sendRequest()
        #expect(peer.streams.isEmpty && peer.session.state == .closed && peer.closeCode != nil)
    }

    @Test("a handshake that is not finished times out")
    func handshakeTimeout() throws {
        let peer = QUICPeer(connects: false)
        peer.receive(try #require(peer.nextPacket()))
        peer.session.handleTimeout(now: peer.now + 9_000_000_000)
        #expect(peer.session.state == .open)
        peer.session.handleTimeout(now: peer.now + 10_000_000_000)
        #expect(peer.session.state == .timedOut)
    }
}
