import TestSupport
import Testing

@testable import Gossip

/// Fuzzed payloads must not trap or cause unbounded growth.
@Suite struct PacketFuzzTests {
    /// A payload with many kinds of message.
    private static let sample = [UInt8].payload { writer in
        writer.ping(Ping(sequence: 5, target: GossipHarness.ownTarget, wantsRecord: true))
        writer.member(GossipHarness.record(1, .suspect, 3, accuser: 2))
        writer.member(GossipHarness.record(9, .dead, 1))
        writer.override(
            BackendOverride(
                subject: .init(pool: "p", backend: "b", property: .weight),
                value: 5,
                time: HybridTime(milliseconds: GossipHarness.wallStart),
                origin: "m1",
                expiry: GossipHarness.wallStart + 5_000
            )
        )
        writer.load(
            LoadMessage(
                sequence: 4,
                report: LoadReport(counts: [.init(key: BackendKey(rawValue: 9), inFlight: 3)], inFlight: 3),
                healthReports: [HealthReport(key: BackendKey(rawValue: 9), isUp: true, streak: 3, ageMilliseconds: 8)]
            )
        )
        writer.digest(Digest(members: 1, overrides: 2), isResponse: false)
        writer.pingRequest(PingRequest(sequence: 8, target: GossipHarness.target(2), waitMilliseconds: 100))
        writer.writeTCPPing(GossipHarness.ownTarget)
        writer.writeTransferHeader(.stateRequest, 7)
        _ = writer.healthReports(
            [HealthReport(key: BackendKey(rawValue: 9), isUp: false, streak: 1, ageMilliseconds: 2)],
            of: GossipHarness.identity(2)
        )
        writer.connectivityRequest(ConnectivityRequest(survey: 3, names: [GossipHarness.target(1).nameHash, 9]))
        writer.connectivityResponse(
            ConnectivityResponse(
                isFinished: true,
                entries: [.init(name: 9, result: ConnectivityResult(udp: true, tcp: false))]
            )
        )
    }

    /// The mutated sample, or random bytes after a valid prefix.
    private static func payload(_ maker: inout FuzzInputGenerator) -> [UInt8] {
        if maker.chance(50) { return maker.mutated(sample, pieces: ["\0", "\u{1}", "\u{7F}", "\u{7F}\u{7F}"]) }
        return [PayloadFormat.version, UInt8(maker.below(18))] + maker.bytes(below: 120)
    }

    /// Re-encodes a message.
    ///
    /// Returns false for kinds that only the machine can write.
    private static func write(_ messages: DecodedGossipMessage, _ writer: inout PayloadWriter) -> Bool {
        switch messages {
        case .ping(let ping): writer.ping(ping)
        case .ack(let sequence): writer.writeResponse(.ack, sequence: sequence)
        case .nack(let sequence): writer.writeResponse(.nack, sequence: sequence)
        case .pingRequest(let request): writer.pingRequest(request)
        case .member(let record): writer.member(record)
        case .override(let backendOverride): writer.override(backendOverride)
        case .load(let part): writer.load(part)
        case .digest(let digest, let isResponse): writer.digest(digest, isResponse: isResponse)
        case .streamPing(let target): writer.writeTCPPing(target)
        case .healthReports(let owner, let healthReports): _ = writer.healthReports(healthReports, of: owner)
        case .pathRequest(let request): writer.connectivityRequest(request)
        case .pathResponse(let response): writer.connectivityResponse(response)
        default: return false
        }
        return true
    }

    @Test func decoded_messages_round_trip() async throws {
        var readable = 0
        try await checkProperty(15_000) { maker in
            let payload = Self.payload(&maker)
            let messages = DecodedGossipMessage.all(payload)
            try #require(messages.count <= payload.count)
            for message in messages {
                var writer = PayloadWriter(limit: 1 << 20)
                guard Self.write(message, &writer) else { continue }
                readable += 1
                try #require(DecodedGossipMessage.all(writer.bytes) == [message], "\(payload)")
            }
        }
        #expect(readable > 10_000)
    }

    @Test func machine_keeps_its_identity_on_any_input() async throws {
        try await checkProperty(150) { maker in
            var harness = GossipHarness.running(3, seeds: [GossipHarness.address(40)], seed: maker.next())
            for round in 0..<100 {
                let payload = Self.payload(&maker)
                let index = 1 + maker.below(5)
                let identity = GossipHarness.identity(index)
                switch maker.below(4) {
                case 0:
                    let (response, effects) = harness.machine.respond(
                        now: harness.moment,
                        request: payload,
                        sender: identity
                    )
                    try #require((response?.count ?? 0) < 1 << 20 && effects.count < 64)
                case 1:
                    let id = UInt64(maker.below(8))
                    harness.step(.exchangeEnded(id: id, response: payload, sender: identity))
                default:
                    let effects = harness.step(
                        .packet(payload: payload, sender: identity, source: GossipHarness.address(index))
                    )
                    try #require(effects.sizes.allSatisfy { $0 <= GossipSettings().maxPayload })
                    try #require(effects.count < 64)
                }
                harness.recorded = []
                if round.isMultiple(of: 50) { harness.advance(.milliseconds(100)) }
            }
            try #require(harness.machine.table.count <= GossipSettings().maxMembers)
            try #require(harness.machine.table.entries[0].identity == GossipHarness.own)
            try #require(harness.machine.updates.count <= 512)
        }
    }
}
