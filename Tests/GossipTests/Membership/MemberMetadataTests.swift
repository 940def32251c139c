import Testing

@testable import Gossip

@Suite struct MemberMetadataTests {
    @Test func new_metadata_is_broadcast_with_a_higher_incarnation() {
        var harness = GossipHarness.running(3)
        let metadata = MemberMetadata(host: "h", zone: "z", isReady: true)
        let effects = harness.step(.metadata(metadata))
        let record = harness.machine.localRecord
        #expect(record.metadata == metadata && record.incarnation == 1)
        for index in 1...3 { #expect(effects.sent(to: index) == [.member(record)]) }
        #expect(effects.views.last?.members.last?.metadata == metadata)
        #expect(harness.step(.metadata(metadata)) == [])
    }

    @Test func suspect_records_update_metadata() {
        var harness = GossipHarness.running(2)
        harness.advance(.milliseconds(501))
        var record = GossipHarness.record(1, .suspect, 2, accuser: 2)
        record.metadata.isDraining = true
        harness.deliver(2) { $0.writeMember(record) }
        let member = harness.recorded.views.last?.members.first
        #expect(member?.metadata.isDraining == true && member?.state == .suspect)
    }

    @Test(arguments: [false, true]) func the_configuration_digest_ends_the_record(isTCPBlocked: Bool) {
        var record = GossipHarness.record(1)
        record.isTCPBlocked = isTCPBlocked
        let plain = [UInt8].payload { $0.writeMember(record) }
        record.metadata.configurationDigest = .max
        let payload = [UInt8].payload { $0.writeMember(record) }
        #expect(DecodedGossipMessage.all(payload) == [.member(record)])
        #expect(payload.dropFirst(3).starts(with: plain.dropFirst(3)) && payload.count - plain.count <= 9)
    }

    @Test func a_link_local_source_keeps_its_interface() throws {
        var bytes = [UInt8](repeating: 0, count: 16)
        (bytes[0], bytes[1], bytes[15]) = (0xFE, 0x80, 1)
        var record = GossipHarness.record(1)
        record.address = try #require(PeerAddress(bytes: bytes, port: 7_946))
        let source = try #require(PeerAddress(bytes: bytes, port: 7_946, scope: 3))
        var harness = GossipHarness.running(0)
        harness.deliver(1, from: source) { $0.writeMember(record) }
        #expect(harness.recorded.views.last?.members.first?.address.scope == 3)
    }

    @Test(arguments: ["10.0.0.1", "::ffff:10.0.0.1"]) func an_address_has_one_form(text: String) {
        let mapped = [UInt8](repeating: 0, count: 10) + [0xFF, 0xFF, 10, 0, 0, 1]
        let bytes = text.hasPrefix(":") ? mapped : [10, 0, 0, 1]
        #expect(PeerAddress(bytes: bytes, port: 1) == PeerAddress(bytes: [10, 0, 0, 1], port: 1))
        #expect(PeerAddress(bytes: bytes, port: 0) == nil)
        #expect(PeerAddress(bytes: [1, 2], port: 1) == nil)
    }
}
