import TestSupport
import Testing

@testable import Gossip

/// Fuzzed payloads must not trap or cause unbounded growth.
@Suite struct PacketFuzzTests {
    /// A payload with many kinds of message.
    private static let sample = [UInt8].payload { writer in
        writer.writePing(Ping(sequence: 5, target: GossipHarness.ownTarget, wantsMemberRecord: true))
        writer.writeMember(GossipHarness.record(1, .suspect, 3, accuser: 2))
        writer.writeMember(GossipHarness.record(9, .dead, 1))
        writer.override(
            BackendOverride(
                subject: .init(pool: "p", backend: "b", property: .weight),
                value: 5,
                time: HybridTime(milliseconds: GossipHarness.wallStart),
                originNodeName: "m1",
                expiry: GossipHarness.wallStart + 5_000
            )
        )
        writer.writeLoadReport(
            LoadReportMessage(
                sequence: 4,
                report: LoadReport(backendCounts: [.init(key: BackendKey(rawValue: 9), inFlight: 3)], inFlight: 3),
                healthReports: [
                    HealthReport(key: BackendKey(rawValue: 9), isUp: true, consecutiveResults: 3, ageMilliseconds: 8)
                ]
            )
        )
        writer.writeDigest(GossipStateDigest(membersHash: 1, overridesHash: 2), isResponse: false)
        writer.writePingRequest(PingRequest(sequence: 8, target: GossipHarness.target(2), waitMilliseconds: 100))
        writer.writeTCPPing(GossipHarness.ownTarget)
        writer.writeStateTransferHeader(.stateRequest, flags: 7)
        _ = writer.writeHealthReports(
            [HealthReport(key: BackendKey(rawValue: 9), isUp: false, consecutiveResults: 1, ageMilliseconds: 2)],
            of: GossipHarness.identity(2)
        )
        writer.writeConnectivityRequest(
            ConnectivityRequest(surveyID: 3, memberNameHashes: [GossipHarness.target(1).nameHash, 9])
        )
        writer.writeConnectivityResponse(
            ConnectivityResponse(
                isFinished: true,
                entries: [.init(nameHash: 9, result: ConnectivityResult(isUDPReachable: true, isTCPReachable: false))]
            )
        )
    }

    /// The mutated sample, or random bytes after a valid prefix.
    private static func payload(_ generator: inout FuzzInputGenerator) -> [UInt8] {
        if generator.chance(50) { return generator.mutated(sample, pieces: ["\0", "\u{1}", "\u{7F}", "\u{7F}\u{7F}"]) }
        return [GossipWireFormat.version, UInt8(generator.below(18))] + generator.bytes(below: 120)
    }

    /// Re-encodes a message.
    ///
    /// Returns false for kinds that only the machine can write.
    private static func write(_ messages: DecodedGossipMessage, _ writer: inout PayloadWriter) -> Bool {
        switch messages {
        case .ping(let ping): writer.writePing(ping)
        case .ack(let sequence): writer.writeProbeResponse(.ack, sequence: sequence)
        case .nack(let sequence): writer.writeProbeResponse(.nack, sequence: sequence)
        case .pingRequest(let request): writer.writePingRequest(request)
        case .member(let record): writer.writeMember(record)
        case .override(let backendOverride): writer.override(backendOverride, wall: 0)
        case .load(let part): writer.writeLoadReport(part)
        case .digest(let digest, let isResponse): writer.writeDigest(digest, isResponse: isResponse)
        case .streamPing(let target): writer.writeTCPPing(target)
        case .healthReports(let owner, let healthReports): _ = writer.writeHealthReports(healthReports, of: owner)
        case .pathRequest(let request): writer.writeConnectivityRequest(request)
        case .pathResponse(let response): writer.writeConnectivityResponse(response)
        default: return false
        }
        return true
    }

    @Test func decoded_messages_round_trip() async throws {
        var readable = 0
        try await checkProperty(15_000) { generator in
            let payload = Self.payload(&generator)
            let messages = DecodedGossipMessage.all(payload)
            try #require(messages.count <= payload.count)
            for message in messages {
                var writer = PayloadWriter(maxBytes: 1 << 20)
                guard Self.write(message, &writer) else { continue }
                readable += 1
                try #require(DecodedGossipMessage.all(writer.bytes) == [message], "\(payload)")
            }
        }
        if FuzzSettings.triesAllSeeds { #expect(readable > 10_000) }
    }

    @Test func machine_keeps_its_identity_on_any_input() async throws {
        try await checkProperty(150) { generator in
            var harness = GossipHarness.running(3, seeds: [GossipHarness.address(40)], seed: generator.next())
            for round in 0..<100 {
                let payload = Self.payload(&generator)
                let index = 1 + generator.below(5)
                let identity = GossipHarness.identity(index)
                switch generator.below(4) {
                case 0:
                    let (response, effects) = harness.machine.respond(
                        now: harness.moment,
                        request: payload,
                        sender: identity
                    )
                    try #require((response?.count ?? 0) < 1 << 20 && effects.count < 64)
                case 1:
                    let id = UInt64(generator.below(8))
                    harness.step(.exchangeEnded(id: id, response: payload, sender: identity))
                default:
                    let effects = harness.step(
                        .packet(payload: payload, sender: identity, source: GossipHarness.address(index))
                    )
                    try #require(effects.sizes.allSatisfy { $0 <= GossipSettings().maxUDPPayloadBytes })
                    try #require(effects.count < 64)
                }
                harness.recorded = []
                if round.isMultiple(of: 50) { harness.advance(.milliseconds(100)) }
            }
            try #require(harness.machine.memberTable.count <= GossipSettings().maxMembers)
            try #require(harness.machine.memberTable.entries[0].identity == GossipHarness.own)
            try #require(harness.machine.updateQueue.count <= 512)
        }
    }
}
