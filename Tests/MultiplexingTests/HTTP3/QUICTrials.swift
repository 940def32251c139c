import TestSupport
import Testing

@testable import Multiplexing

/// Sends random valid and mutated QUIC packets and HTTP/3 frames.
@Suite struct QUICFuzzTests {
    private static func requestFrame(_ maker: inout FuzzInputGenerator) -> [UInt8] {
        switch maker.below(12) {
        case 0...4: TestHTTP3Frame.section(FrameFuzzTests.fields(&maker, of: true))
        case 5...7: TestHTTP3Frame.bytes(TestHTTP3Frame.data, maker.bytes(below: 40))
        case 8: TestHTTP3Frame.section([(maker.element(["x", "te", ":path"]), "y")])
        case 9:
            TestHTTP3Frame.bytes(
                TestHTTP3Frame.headers,
                maker.element([[], [0, 0], [2, 0], [3, 0x80]]) + maker.bytes(below: 12)
            )
        default: TestHTTP3Frame.bytes(maker.element([0x21, 0x21, 0x40, maker.below(16)]), maker.bytes(below: 9))
        }
    }

    private static func controlFrame(_ maker: inout FuzzInputGenerator) -> [UInt8] {
        let number = TestHTTP3Frame.number(
            maker.element([0, 4, 8, 4 * maker.below(9), maker.below(1 << maker.below(62))])
        )
        // PRIORITY_UPDATE of a request and of a push, GOAWAY, MAX_PUSH_ID, CANCEL_PUSH, SETTINGS, and one without a meaning.
        let type = maker.element([0xF0700, 0xF0700, 0xF0700, 0xF0700, 0xF0701, 7, 0xD, 3, 4, 0x21])
        let text = type > 0x21 ? maker.text(of: ["u=", "0", "7", "9", "i", ",", " ", "=?1", "(", "\""], below: 7) : ""
        return TestHTTP3Frame.bytes(type, maker.chance(95) ? number + text.utf8 : maker.bytes(below: 4))
    }

    private static func settings(_ maker: inout FuzzInputGenerator) -> [UInt8] {
        let entries = (0..<maker.below(5)).flatMap { _ -> [UInt8] in
            TestHTTP3Frame.number(maker.element([1, 6, 7, 8, 0x33, 0x21, maker.below(1 << 40)]))
                + TestHTTP3Frame.number(maker.element([0, 1, 1, 4_096, maker.below(1 << maker.below(62))]))
        }
        let padding: [UInt8] =
            maker.chance(20) ? (0..<30).flatMap { _ -> [UInt8] in [0x21] + TestHTTP3Frame.number(maker.below(999)) } : []
        let frame = TestHTTP3Frame.bytes(TestHTTP3Frame.settings, entries + padding)
        return maker.chance(5) ? maker.mutated(frame) : frame
    }

    /// A random QPACK table instruction.
    private static func tableChange(_ maker: inout FuzzInputGenerator) -> [UInt8] {
        switch maker.below(4) {
        case 0: maker.element([[0x3F, 0xE1, 0x1F], [0x20], [0x3F, 0x21]])
        case 1: TestHTTP3Frame.text("x-a", first: 0x40, bits: 5) + TestHTTP3Frame.text("b", first: 0, bits: 7)
        case 2: [0xC0 | UInt8(maker.below(63))] + TestHTTP3Frame.text("c", first: 0, bits: 7)
        default: maker.bytes(below: 4)
        }
    }

    /// Performs a random client stream action.
    private static func act(_ peer: QUICPeer, _ maker: inout FuzzInputGenerator, streams: inout [Int64], table: Int64) {
        func send(_ bytes: [UInt8], on stream: Int64, isLast: Bool = false) {
            let pieces = maker.pieces(of: maker.chance(3) ? maker.mutated(bytes) : bytes)
            for piece in maker.chance(70) ? [Array(pieces.joined())] : pieces { peer.send(piece, on: stream) }
            if isLast { peer.send([], on: stream, isLast: true) }
        }
        let stream = streams.randomElement(using: &maker) ?? -1
        switch maker.below(20) {
        case 0...6:
            streams.append(peer.open())
            send(
                TestHTTP3Frame.section(FrameFuzzTests.fields(&maker, of: true)),
                on: streams[streams.count - 1],
                isLast: maker.chance(50)
            )
        case 7: streams.append(peer.open())
        case 8...11: send(self.requestFrame(&maker), on: stream, isLast: maker.chance(30))
        case 12, 13:
            peer.cancel(
                maker.chance(95) ? stream : Int64(maker.below(12)),
                resets: maker.chance(70),
                stops: maker.chance(70)
            )
        case 14, 15: send(self.controlFrame(&maker), on: peer.control)
        case 16: send(self.tableChange(&maker), on: table)
        case 17:
            send(
                maker.element([[], [3], [0x21], [0x40]]) + maker.bytes(below: 6),
                on: peer.open(isRequest: false),
                isLast: maker.chance(50)
            )
        case 18 where maker.chance(20): peer.session.sayGoodbye(isFinal: false)
        default: peer.now += UInt64(maker.below(2_000_000_000))
        }
    }

    @Test func aServerMakesOneRequestOfAStreamAtMost() async throws {
        var (requests, closed) = (0, 0)
        try await tryInputs(600) { maker in
            let peer = QUICPeer(streams: 5, window: maker.chance(20) ? UInt(maker.below(50)) : 65_536, connects: false)
            peer.connect(beginning: maker.element([[0], [0x40, 0]]) + Self.settings(&maker))
            var (streams, losses) = ([Int64](), FuzzInputGenerator(seed: maker.next()))
            let table = peer.open(isRequest: false)
            peer.send([2, 0x3F, 0xE1, 0x1F], on: table)
            if maker.chance(30) { peer.network = { losses.chance(15) ? [] : losses.chance(10) ? [$0, $0] : [$0] } }
            for _ in 0..<maker.below(40) where peer.session.state == .open {
                Self.act(peer, &maker, streams: &streams, table: table)
                if let user = peer.streams.randomElement(using: &maker), maker.chance(60) {
                    FrameFuzzTests.use(user, &maker)
                }
                if maker.chance(70) { peer.exchange() }
            }
            try #require(!peer.answers.contains { $0.key.isMultiple(of: 4) && $0.value.sections.contains("garbled") })
            peer.session.connectionEnded()
            for user in peer.streams {
                try #require(user.news.contains(.closed))
                if user.stream?.fault == nil { try FrameFuzzTests.checkRequest(user) }
            }
            requests += peer.streams.count { $0.news.contains(.complete) }
            if peer.closeCode != nil { closed += 1 }
        }
        #expect(requests > 100 && closed > 50, "\(requests) requests, \(closed) closed")
    }

    @Test func changedPacketsCostNoConnection() async throws {
        try await tryInputs(200) { maker in
            let peer = QUICPeer(connects: false)
            var changes = FuzzInputGenerator(seed: maker.next())
            // Leave the first packet intact, because a session is dropped if it cannot read it.
            peer.receive(try #require(peer.nextPacket()))
            peer.network = { [$0, changes.mutated($0), changes.bytes(below: 60)].shuffled(using: &changes) }
            peer.connect()
            peer.ask()
            try #require(peer.streams.count == 1 || peer.session.state != .open)
        }
    }

    @Test func answersWithoutAConnectionAreShorterThanTheirCause() async throws {
        let first = try #require(QUICPeer(connects: false).nextPacket())
        let (keys, id) = (QUICPeer.keys, QUICPeer.keys.current.makeID(QUICPeer.home, slot: 0))
        try await tryInputs(1_000) { maker in
            let peer = QUICPeer(connects: false)
            let head = maker.mutated(Array(first.prefix(40)), pieces: ["\0", "\u{14}", "\u{7F}"])
            let bytes = maker.chance(80) ? head + first.dropFirst(40) + maker.bytes(below: 30) : maker.bytes(below: 80)
            let lengths: [Int] = bytes.withUnsafeBytes { datagram in
                QUICPeer.address.withUnsafeBytes { client in
                    guard let packet = QUICPacket(datagram) else { return [] }
                    let opening = QUICInitialPacket(packet, from: client, keys: keys, date: 0)
                    return [
                        packet.form == .otherVersion ? packet.writeVersions(to: peer.room) : 0,
                        packet.form == .short ? packet.writeReset(to: peer.room, key: keys.current) : 0,
                        opening?.writeRefusal(to: peer.room) ?? 0,
                        opening?.writeRetry(to: peer.room, id: id, client: client, keys: keys, date: 0) ?? 0,
                    ]
                }
            }
            try #require(lengths.allSatisfy { $0 < bytes.count })
            try #require(bytes.withUnsafeBytes { RelayedPacket($0, keys: keys) } == nil)
            peer.receive(bytes)
        }
    }
}
