import Testing

@testable import Multiplexing

@Suite("HTTP/3 on slow, narrow and changing paths")
struct HTTP3NetworkTests {
    private let peer = QUICPeer()

    private func respond(to stream: Int64, size: Int) {
        let head = "HTTP/1.1 200 OK\r\nContent-Length: \(size)\r\n\r\n"
        self.peer.streams[Int(stream / 4)].write(Array(head.utf8) + [UInt8](repeating: 0, count: size))
    }

    private func completes(_ stream: Int64) -> Bool {
        self.peer.run(rounds: 400) { self.peer.responses[stream]?.isComplete == true }
        return self.peer.responses[stream]?.isComplete == true
    }

    private func downloads(_ size: Int) -> Bool {
        let stream = self.peer.sendRequest()
        self.respond(to: stream, size: size)
        return self.completes(stream)
    }

    @Test("a FIN that waits for the congestion window is sent")
    func blockedEnd() throws {
        let streamed = self.peer.sendRequest(FramePeer.request + [("priority", "u=0")])
        let download = self.peer.sendRequest()
        self.peer.streams[0].write("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na")
        self.peer.flushServer()
        self.peer.now += 2_000_000
        let acknowledgement = try #require(self.peer.nextPacket())
        // The download fills the congestion window, which stays full when the streamed data is acknowledged.
        self.respond(to: download, size: 200_000)
        self.peer.flushServer()
        self.peer.streams[0].end()
        self.peer.flushServer()
        self.peer.receive(acknowledgement)
        self.peer.flushServer()
        #expect(self.completes(streamed))
    }

    @Test("a download does not block a small response of any urgency", arguments: ["u=0", "u=3", "u=7"])
    func besideDownload(priority: String) {
        let (large, small) = (
            self.peer.sendRequest(), self.peer.sendRequest(FramePeer.request + [("priority", priority)])
        )
        self.respond(to: large, size: 500_000)
        self.respond(to: small, size: 2)
        #expect(self.completes(small) && self.peer.responses[large]?.isComplete != true)
    }

    @Test("an urgent response gets most of the bandwidth")
    func urgency() {
        let (normal, urgent) = (
            self.peer.sendRequest(), self.peer.sendRequest(FramePeer.request + [("priority", "u=1")])
        )
        for stream in [normal, urgent] { self.respond(to: stream, size: 500_000) }
        #expect(self.completes(urgent))
        #expect(self.peer.responses[normal]?.bytes.count ?? 0 < 200_000)
    }

    @Test("packets shrink with the path MTU, and grow again later", arguments: [1_300, 100_000])
    func pathMTU(size: Int) {
        #expect(self.downloads(50_000))
        self.peer.pathMTU = 1_200
        #expect(self.downloads(size))
        self.peer.pathMTU = .max
        self.peer.run(rounds: 600)
        self.peer.serverPacketSizes = []
        #expect(self.downloads(500_000))
        #expect(self.peer.serverPacketSizes.suffix(10).contains { $0 > 1_400 })
    }

    @Test("a download of 2 MiB with 1% loss takes fewer than 30 round trips")
    func lossyPath() {
        let peer = QUICPeer(connects: false)
        var inTransit: [(arrival: UInt64, packet: [UInt8])] = []
        func run(milliseconds: Int) {
            for _ in 0..<milliseconds {
                while let packet = peer.nextPacket() { inTransit.append((peer.now + 100_000_000, packet)) }
                while inTransit.first?.arrival ?? .max <= peer.now { peer.receive(inTransit.removeFirst().packet) }
                peer.flushServer()
                peer.now += 1_000_000
            }
        }
        run(milliseconds: 500)
        let stream = peer.open()
        peer.send(TestHTTP3Frame.section(FramePeer.request), on: stream, isLast: true)
        run(milliseconds: 200)
        peer.lossInterval = 100
        peer.streams.first?.write("HTTP/1.1 200 OK\r\nContent-Length: \(2 << 20)\r\n\r\n")
        peer.streams.first?.write([UInt8](repeating: 0, count: 2 << 20))
        run(milliseconds: 3_000)
        #expect(peer.responses[stream]?.isComplete == true)
    }

    @Test("a prompt small response takes one packet")
    func packetCount() {
        self.peer.run(rounds: 20, roundTrip: 1_000_000)
        self.peer.serverPacketSizes = []
        for _ in 0..<10 {
            let stream = self.peer.open()
            self.peer.send(TestHTTP3Frame.section(FramePeer.request), on: stream, isLast: true)
            self.peer.run(rounds: 2, roundTrip: 500_000)
            self.respond(to: stream, size: 2)
            self.peer.run(rounds: 3, roundTrip: 500_000)
        }
        #expect(self.peer.serverPacketSizes.count == 10)
    }

    @Test("a connection survives overlapping address changes", arguments: 0..<216)
    func addressChanges(sequence: Int) {
        let stream = self.peer.sendRequest(QUICPeer.post, isLast: false)
        self.peer.streams[0].write("HTTP/1.1 200 OK\r\nContent-Length: 40001\r\n\r\n")
        self.peer.streams[0].write([UInt8](repeating: 0, count: 40_000))
        let data = TestHTTP3Frame.bytes(TestHTTP3Frame.data, [97])
        // Each base-6 digit selects one of three ports and the kind of change. The server's replies are lost meanwhile.
        self.peer.pathMTU = 0
        for digit in [sequence % 6, sequence / 6 % 6, sequence / 36] {
            self.peer.move(toPort: UInt8(1 + digit / 2), isDeliberate: digit % 2 == 1)
            self.peer.send(data, on: stream)
            self.peer.run(rounds: 1)
        }
        self.peer.pathMTU = .max
        for second in 1...10 {
            self.peer.send(data, on: stream, isLast: second == 10)
            self.peer.run(rounds: 50)
        }
        self.peer.streams[0].write([0])
        #expect(self.completes(stream) && self.peer.session.state == .open)
    }

    @Test("the window of a distant upload grows, and returns to the budget")
    func upload() {
        let peer = QUICPeer(connects: false)
        peer.run(rounds: 10)
        let budget = ReceiveWindowBudget(memoryLimit: 1 << 30)
        peer.session.receiveWindowBudget = budget
        let stream = peer.open()
        peer.send(TestHTTP3Frame.section(QUICPeer.post), on: stream)
        peer.run(rounds: 3)
        peer.send(TestHTTP3Frame.bytes(TestHTTP3Frame.data, [UInt8](repeating: 0, count: 8 << 20)), on: stream)
        let user = peer.streams[0]
        var largestRound = 0
        for _ in 0..<200 {
            let before = user.text.count
            peer.run(rounds: 1, roundTrip: 0)
            user.stream?.inboundBytesConsumed()
            peer.flushServer()
            peer.now += 20_000_000
            largestRound = max(largestRound, user.text.count - before)
        }
        #expect(largestRound > 300_000)
        #expect(budget.reservedBytes > 0)
        peer.cancel(stream)
        peer.run(rounds: 5)
        #expect(budget.reservedBytes == 0)
    }
}
