import TestSupport
import Testing

@testable import Multiplexing

/// Sends random valid and mutated QUIC packets and HTTP/3 frames.
@Suite struct QUICFuzzTests {
    private static func requestFrame(_ generator: inout FuzzInputGenerator) -> [UInt8] {
        switch generator.below(12) {
        case 0...4: TestHTTP3Frame.section(FrameFuzzTests.headers(&generator, of: true))
        case 5...7: TestHTTP3Frame.bytes(TestHTTP3Frame.data, generator.bytes(below: 40))
        case 8: TestHTTP3Frame.section([(generator.element(["x", "te", ":path"]), "y")])
        case 9:
            TestHTTP3Frame.bytes(
                TestHTTP3Frame.headers,
                generator.element([[], [0, 0], [2, 0], [3, 0x80]]) + generator.bytes(below: 12)
            )
        default:
            TestHTTP3Frame.bytes(generator.element([0x21, 0x21, 0x40, generator.below(16)]), generator.bytes(below: 9))
        }
    }

    private static func controlFrame(_ generator: inout FuzzInputGenerator) -> [UInt8] {
        let number = TestHTTP3Frame.number(
            generator.element([0, 4, 8, 4 * generator.below(9), generator.below(1 << generator.below(62))])
        )
        // PRIORITY_UPDATE of a request and of a push, GOAWAY, MAX_PUSH_ID, CANCEL_PUSH, SETTINGS, and one without a meaning.
        let type = generator.element([0xF0700, 0xF0700, 0xF0700, 0xF0700, 0xF0701, 7, 0xD, 3, 4, 0x21])
        let text =
            type > 0x21 ? generator.text(of: ["u=", "0", "7", "9", "i", ",", " ", "=?1", "(", "\""], below: 7) : ""
        return TestHTTP3Frame.bytes(type, generator.chance(95) ? number + text.utf8 : generator.bytes(below: 4))
    }

    private static func settings(_ generator: inout FuzzInputGenerator) -> [UInt8] {
        let entries = (0..<generator.below(5)).flatMap { _ -> [UInt8] in
            TestHTTP3Frame.number(generator.element([1, 6, 7, 8, 0x33, 0x21, generator.below(1 << 40)]))
                + TestHTTP3Frame.number(generator.element([0, 1, 1, 4_096, generator.below(1 << generator.below(62))]))
        }
        let padding: [UInt8] =
            generator.chance(20)
            ? (0..<30).flatMap { _ -> [UInt8] in [0x21] + TestHTTP3Frame.number(generator.below(999)) } : []
        let frame = TestHTTP3Frame.bytes(TestHTTP3Frame.settings, entries + padding)
        return generator.chance(5) ? generator.mutated(frame) : frame
    }

    /// A random QPACK table instruction.
    private static func tableChange(_ generator: inout FuzzInputGenerator) -> [UInt8] {
        switch generator.below(4) {
        case 0: generator.element([[0x3F, 0xE1, 0x1F], [0x20], [0x3F, 0x21]])
        case 1: TestHTTP3Frame.text("x-a", first: 0x40, bits: 5) + TestHTTP3Frame.text("b", first: 0, bits: 7)
        case 2: [0xC0 | UInt8(generator.below(63))] + TestHTTP3Frame.text("c", first: 0, bits: 7)
        default: generator.bytes(below: 4)
        }
    }

    /// Performs a random client stream action.
    private static func act(
        _ peer: QUICPeer,
        _ generator: inout FuzzInputGenerator,
        streams: inout [Int64],
        table: Int64
    ) {
        func send(_ bytes: [UInt8], on stream: Int64, isLast: Bool = false) {
            let chunks = generator.randomChunks(of: generator.chance(3) ? generator.mutated(bytes) : bytes)
            for chunk in generator.chance(70) ? [Array(chunks.joined())] : chunks { peer.send(chunk, on: stream) }
            if isLast { peer.send([], on: stream, isLast: true) }
        }
        let stream = streams.randomElement(using: &generator) ?? -1
        switch generator.below(20) {
        case 0...6:
            streams.append(peer.open())
            send(
                TestHTTP3Frame.section(FrameFuzzTests.headers(&generator, of: true)),
                on: streams[streams.count - 1],
                isLast: generator.chance(50)
            )
        case 7: streams.append(peer.open())
        case 8...11: send(self.requestFrame(&generator), on: stream, isLast: generator.chance(30))
        case 12, 13:
            peer.cancel(
                generator.chance(95) ? stream : Int64(generator.below(12)),
                resets: generator.chance(70),
                stops: generator.chance(70)
            )
        case 14, 15: send(self.controlFrame(&generator), on: peer.control)
        case 16: send(self.tableChange(&generator), on: table)
        case 17:
            send(
                generator.element([[], [3], [0x21], [0x40]]) + generator.bytes(below: 6),
                on: peer.open(isRequest: false),
                isLast: generator.chance(50)
            )
        case 18 where generator.chance(20): peer.session.sendGoAway(isFinal: false)
        default: peer.now += UInt64(generator.below(2_000_000_000))
        }
    }

    @Test func aStreamYieldsAtMostOneRequest() async throws {
        var (requests, closed) = (0, 0)
        try await checkProperty(600) { generator in
            let peer = QUICPeer(
                streams: 5,
                window: generator.chance(20) ? UInt(generator.below(50)) : 65_536,
                connects: false
            )
            peer.connect(beginning: generator.element([[0], [0x40, 0]]) + Self.settings(&generator))
            var (streams, losses) = ([Int64](), FuzzInputGenerator(seed: generator.next()))
            let table = peer.open(isRequest: false)
            peer.send([2, 0x3F, 0xE1, 0x1F], on: table)
            if generator.chance(30) { peer.network = { losses.chance(15) ? [] : losses.chance(10) ? [$0, $0] : [$0] } }
            for _ in 0..<generator.below(40) where peer.session.state == .open {
                Self.act(peer, &generator, streams: &streams, table: table)
                if let user = peer.streams.randomElement(using: &generator), generator.chance(60) {
                    FrameFuzzTests.use(user, &generator)
                }
                if generator.chance(70) { peer.exchange() }
            }
            try #require(!peer.responses.contains { $0.key.isMultiple(of: 4) && $0.value.sections.contains("garbled") })
            peer.session.connectionEnded()
            for user in peer.streams {
                try #require(user.events.contains(.closed))
                if user.stream?.violation == nil { try FrameFuzzTests.checkRequest(user) }
            }
            requests += peer.streams.count { $0.events.contains(.inboundMessageComplete) }
            if peer.closeCode != nil { closed += 1 }
        }
        if FuzzSettings.triesAllSeeds {
            #expect(requests > 100 && closed > 50, "\(requests) requests, \(closed) closed")
        }
    }

    @Test func corruptPacketsDoNotCloseTheConnection() async throws {
        try await checkProperty(200) { generator in
            let peer = QUICPeer(connects: false)
            var changes = FuzzInputGenerator(seed: generator.next())
            // Leave the first packet intact, because a session is dropped if it cannot read it.
            peer.receive(try #require(peer.nextPacket()))
            peer.network = { [$0, changes.mutated($0), changes.bytes(below: 60)].shuffled(using: &changes) }
            peer.connect()
            peer.sendRequest()
            try #require(peer.streams.count == 1 || peer.session.state != .open)
        }
    }

    @Test func statelessResponsesNeverAmplify() async throws {
        let first = try #require(QUICPeer(connects: false).nextPacket())
        let (keys, id) = (QUICPeer.keys, QUICPeer.keys.current.makeConnectionID(QUICPeer.home, socketIndex: 0))
        try await checkProperty(1_000) { generator in
            let peer = QUICPeer(connects: false)
            let head = generator.mutated(Array(first.prefix(40)), pieces: ["\0", "\u{14}", "\u{7F}"])
            let bytes =
                generator.chance(80)
                ? head + first.dropFirst(40) + generator.bytes(below: 30) : generator.bytes(below: 80)
            let lengths: [Int] = bytes.withUnsafeBytes { datagram in
                QUICPeer.address.withUnsafeBytes { client in
                    guard let packet = QUICPacket(datagram) else { return [] }
                    let opening = QUICInitialPacket(packet, from: client, keys: keys, date: 0)
                    return [
                        packet.headerForm == .otherVersion ? packet.writeVersionNegotiation(to: peer.packetBuffer) : 0,
                        packet.headerForm == .short
                            ? packet.writeStatelessReset(to: peer.packetBuffer, key: keys.current) : 0,
                        opening?.writeConnectionRejection(to: peer.packetBuffer) ?? 0,
                        opening?.writeRetry(
                            to: peer.packetBuffer,
                            id: id,
                            clientAddress: client,
                            keys: keys,
                            unixNanoseconds: 0
                        ) ?? 0,
                    ]
                }
            }
            try #require(lengths.allSatisfy { $0 < bytes.count })
            try #require(bytes.withUnsafeBytes { RelayedQUICPacket($0, keys: keys) } == nil)
            peer.receive(bytes)
        }
    }
}
