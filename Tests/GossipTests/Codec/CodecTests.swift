import TestSupport
import Testing

@testable import Gossip

@Suite struct CodecTests {
    private let record = MemberRecord(
        identity: MemberIdentity(name: "lb-1", epoch: 1_700_000_000_123),
        incarnation: 300,
        state: .dead,
        address: GossipTestNetwork.address(3),
        metadata: MemberMetadata(host: "h", instance: 2, zone: "z", version: "1.0", isReady: true, isDraining: true),
        accuserHash: 0xDEAD_BEEF_0123_4567,
        ageSeconds: 70_000
    )

    @Test(arguments: MemberState.allCases) func member_record_round_trips(state: MemberState) {
        var record = record
        record.state = state
        #expect(DecodedGossipMessage.all(.payload { $0.writeMember(record) }) == [.member(record)])
    }

    @Test func a_record_of_the_longest_names_fits_into_a_packet_with_a_ping() {
        var record = record
        let long = String(repeating: "n", count: 255)
        record.identity.name = long
        record.metadata = MemberMetadata(
            host: long,
            instance: .max,
            zone: long,
            version: String(repeating: "v", count: 64)
        )
        record.incarnation = GossipWireFormat.maxSuspectOrDeadIncarnation
        let ping = Ping(sequence: .max, target: Ping.Target(nameHash: .max, epoch: .max))
        var writer = PayloadWriter(maxBytes: GossipSettings().maxUDPPayloadBytes)
        writer.writePing(ping)
        let isIn = writer.writeMember(record)
        #expect(isIn)
        #expect(DecodedGossipMessage.all(writer.bytes) == [.ping(ping), .member(record)])
    }

    @Test func ipv6_address_round_trips_without_scope() throws {
        var bytes = [UInt8](repeating: 0, count: 16)
        (bytes[0], bytes[1], bytes[15]) = (0xFE, 0x80, 1)
        var record = record
        record.address = try #require(PeerAddress(bytes: bytes, port: 1, scope: 4))
        let read = DecodedGossipMessage.all(.payload { $0.writeMember(record) }).first?.member
        #expect(read?.address == PeerAddress(bytes: bytes, port: 1))
    }

    @Test func small_messages_round_trip() {
        let ping = Ping(sequence: 1 << 40, target: Ping.Target(nameHash: 5, epoch: 6), wantsMemberRecord: true)
        let request = PingRequest(sequence: 9, target: ping.target, waitMilliseconds: 250)
        let digest = GossipStateDigest(membersHash: 1, overridesHash: .max)
        let payload = [UInt8].payload { writer in
            writer.writePing(ping)
            writer.writeProbeResponse(.ack, sequence: 7)
            writer.writeProbeResponse(.nack, sequence: 8)
            writer.writePingRequest(request)
            writer.writeDigest(digest, isResponse: true)
            writer.writeTCPPing(ping.target)
            writer.writeStateTransferHeader(.stateRequest, flags: 5)
        }
        #expect(
            DecodedGossipMessage.all(payload) == [
                .ping(ping), .ack(7), .nack(8), .pingRequest(request), .digest(digest, isResponse: true),
                .streamPing(ping.target), .stateRequest([.members, .healthReports]),
            ]
        )
    }

    @Test(arguments: [nil, 0, 256] as [UInt32?], [nil, 1_800_000_000_000] as [UInt64?])
    func override_round_trips(value: UInt32?, expiry: UInt64?) {
        for property in [.weight, .drain] as [BackendOverride.Property] {
            let backendOverride = BackendOverride(
                subject: .init(pool: "p", backend: "b:1", property: property),
                value: value,
                time: HybridTime(milliseconds: 1_700_000_000_000, counter: 3),
                originNodeName: "lb-1",
                expiry: expiry
            )
            #expect(DecodedGossipMessage.all(.payload { $0.override(backendOverride) }) == [.override(backendOverride)])
        }
    }

    @Test func load_round_trips() {
        let report = LoadReport(
            backendCounts: [
                .init(key: BackendKey(rawValue: .max), inFlight: .max), .init(key: .init(rawValue: 0), inFlight: 0),
            ],
            poolRates: [.init(key: PoolKey(rawValue: 3), milliPicksPerSecond: 1_500)],
            inFlight: 5,
            sharedSocketConnections: 6,
            acceptCounter: .max
        )
        let healthReport = HealthReport(
            key: BackendKey(rawValue: 8),
            isUp: true,
            consecutiveResults: .max,
            ageMilliseconds: .max
        )
        let part = LoadReportMessage(sequence: 77, wantsRelay: true, report: report, healthReports: [healthReport])
        #expect(DecodedGossipMessage.all(.payload { $0.writeLoadReport(part) }) == [.load(part)])
        let owner = MemberIdentity(name: "x", epoch: 1)
        #expect(
            DecodedGossipMessage.all(.payload { _ = $0.writeHealthReports([healthReport], of: owner) }) == [
                .healthReports(owner, [healthReport])
            ]
        )
    }

    @Test func a_message_that_does_not_fit_is_left_out_whole() {
        var writer = PayloadWriter(maxBytes: 40)
        writer.writeProbeResponse(.ack, sequence: 1)
        let before = writer.bytes
        let isIn = writer.writeMember(record)
        #expect(!isIn)
        #expect(writer.bytes == before)
        writer.writeProbeResponse(.nack, sequence: 2)
        #expect(DecodedGossipMessage.all(writer.bytes) == [.ack(1), .nack(2)])
    }

    @Test func hundreds_of_messages_fit_into_one_payload() {
        let payload = [UInt8].payload { writer in
            for sequence in 0..<1_000 { writer.writeProbeResponse(.ack, sequence: UInt64(sequence)) }
        }
        #expect(DecodedGossipMessage.all(payload) == (0..<1_000).map { .ack(UInt64($0)) })
    }

    @Test func unknown_kinds_are_skipped_by_their_length() {
        var payload: [UInt8] = [GossipWireFormat.version, 200, 3, 1, 2, 3]
        payload += [UInt8].payload { $0.writeProbeResponse(.ack, sequence: 4) }.dropFirst()
        #expect(DecodedGossipMessage.all(payload) == [.unreadable(200), .ack(4)])
    }

    @Test func unknown_trailing_fields_are_skipped() {
        var payload = [UInt8].payload { $0.writeProbeResponse(.ack, sequence: 4) }
        payload[2] += 2
        payload += [9, 9]
        payload += [UInt8].payload { $0.writeProbeResponse(.nack, sequence: 5) }.dropFirst()
        #expect(DecodedGossipMessage.all(payload) == [.ack(4), .nack(5)])
    }

    @Test func a_bad_record_does_not_spoil_the_others() {
        var bad = [UInt8].payload { $0.writeMember(record) }
        bad[3] = 9
        let payload = bad + [UInt8].payload { $0.writeMember(record) }.dropFirst()
        #expect(DecodedGossipMessage.all(payload) == [.unreadable(MessageKind.member.rawValue), .member(record)])
    }

    @Test func a_payload_of_another_version_is_not_read() {
        #expect(PayloadReader([]) == nil)
        #expect(PayloadReader([2, 2, 1, 7]) == nil)
    }

    @Test(arguments: 1...600) func padding_fills_up_to_the_size(size: Int) {
        var writer = PayloadWriter(maxBytes: 1_100)
        writer.writeProbeResponse(.ack, sequence: 1)
        writer.pad(to: size)
        #expect(writer.bytes.count <= max(size, 4) && writer.bytes.count >= min(size, max(4, size - 2)))
        #expect(DecodedGossipMessage.all(writer.bytes).first == .ack(1))
    }

    @Test(arguments: [0, 1, 127, 128, 16_383, 16_384, UInt64(UInt32.max), .max - 1, .max])
    func varint_size_matches_encoding(value: UInt64) {
        let payload = [UInt8].payload { $0.writeProbeResponse(.ack, sequence: value) }
        #expect(payload.count == 3 + PayloadWriter.varintSize(of: value))
        #expect(DecodedGossipMessage.all(payload) == [.ack(value)])
    }

    @Test func overlong_varints_and_false_lengths_are_rejected() {
        let long = [GossipWireFormat.version, 2, 11] + [UInt8](repeating: 0xFF, count: 10) + [1]
        #expect(DecodedGossipMessage.all(long) == [.unreadable(2)])
        var reader = PayloadReader([GossipWireFormat.version, 2, 5, 1])
        let next = reader?.nextMessageKind()
        #expect(next == nil)
        #expect(reader?.isTruncated == true)
        // A million entries in a message of few bytes.
        let lying = [UInt8].payload { writer in
            let mark = writer.beginMessage(.load)
            for value in [0, 1, 0, 0, 0, 1 << 20] as [UInt64] { writer.writeVarint(value) }
            writer.endMessage(startingAt: mark)
        }
        #expect(DecodedGossipMessage.all(lying) == [.unreadable(MessageKind.load.rawValue)])
    }

    @Test func names_are_truncated_and_must_be_utf8() {
        let long = [UInt8].payload {
            $0.override(
                BackendOverride(
                    subject: .init(pool: String(repeating: "é", count: 200), backend: "b", property: .weight),
                    value: 1,
                    time: HybridTime(milliseconds: 1),
                    originNodeName: "o"
                )
            )
        }
        #expect(
            DecodedGossipMessage.all(long).first?.backendOverride?.subject.pool == String(repeating: "é", count: 127)
        )
        var broken = [UInt8].payload { $0.writeMember(record) }
        let name = broken.firstIndex(of: UInt8(ascii: "l")) ?? 0
        broken[name] = 0xFF
        #expect(DecodedGossipMessage.all(broken) == [.unreadable(MessageKind.member.rawValue)])
    }
}
