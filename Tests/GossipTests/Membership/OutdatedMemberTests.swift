import Testing

@testable import Gossip

/// Members that announce a version below the oldest supported one, or none yet.
@Suite struct OutdatedMemberTests {
    private let old = OutdatedMember(name: "m1", protocolNumber: GossipProtocolVersion.oldest - 1)
    private let drain = BackendOverride(
        subject: .init(pool: "web", backend: "b", property: .weight),
        value: 0,
        time: HybridTime(milliseconds: GossipHarness.wallStart),
        originNodeName: "m1"
    )

    /// Writes the state of `m1`, with the given version byte or none.
    private func writeState(_ kind: MessageKind, version: UInt8?, to writer: inout PayloadWriter) {
        let mark = writer.beginMessage(kind)
        writer.writeByte(StateTransferContentFlags.all.rawValue)
        if let version { writer.writeByte(version) }
        writer.endMessage(startingAt: mark)
        writer.writeMember(GossipHarness.record(1))
        writer.override(drain)
    }

    @Test(arguments: [nil, 13, 14] as [UInt8?], [false, true])
    func only_a_supported_transfer_is_merged_and_joins(version: UInt8?, isSeed: Bool) throws {
        var harness = GossipHarness()
        let join = try #require(harness.step(.start(seeds: [GossipHarness.address(1)])).exchanges.first)
        if isSeed {
            let response = [UInt8].payload { writeState(.stateResponse, version: version, to: &$0) }
            harness.step(.exchangeEnded(id: join.id, response: response, sender: GossipHarness.identity(1)))
        } else {
            _ = harness.sendRequest(1) { writeState(.stateRequest, version: version, to: &$0) }
        }
        let (view, isSupported) = (try #require(harness.recorded.views.last), version == 14)
        let member = OutdatedMember(name: "m1", protocolNumber: version ?? 1)
        #expect(view.overrides == (isSupported ? [drain] : []))
        #expect(view.members.map(\.identity.name) == (isSupported ? ["m1", "own"] : ["own"]))
        #expect(view.outdatedMembers == (isSupported ? [] : [member]))
        #expect(harness.recorded.contains(.joined) == isSupported)
        #expect(harness.recorded.notes.contains(.outdated(member)) == !isSupported)
    }

    @Test func outdated_member_is_named_once_and_only_its_pings_count() {
        var harness = GossipHarness.running(1)
        for sequence in 1...3 as ClosedRange<UInt64> {
            harness.deliver(1) { writer in
                writer.writeLoadReport(LoadReportMessage(protocolNumber: old.protocolNumber, sequence: sequence))
                writer.override(drain)
                writer.writePing(Ping(sequence: sequence, target: GossipHarness.ownTarget))
            }
        }
        #expect(harness.recorded.notes == [.outdated(old)])
        #expect(old.description == "member m1 speaks protocol 13; upgrade it to 0.6.0 first")
        #expect(harness.recorded.gone == [GossipHarness.identity(1)])
        #expect(harness.recorded.loads.isEmpty && harness.recorded.kept.isEmpty)
        #expect(harness.recorded.sent(to: 1).compactMap(\.ack) == [1, 2, 3])
        #expect(harness.step(.requestCertificates(of: "m1", request: [])).contains(.certificates(nil, of: "m1")))
    }

    @Test func member_is_no_longer_outdated_once_it_is_upgraded_or_dead() {
        var upgraded = GossipHarness.running(announcing: old.protocolNumber)
        var stopped = upgraded
        let view = upgraded.deliver(1, epoch: 9) { $0.writeMember(GossipHarness.record(1, epoch: 9)) }.views.last
        #expect(view?.outdatedMembers == [] && view?.liveMembers.count == 2)
        #expect(stopped.advance(.seconds(60)).views.last?.outdatedMembers == [])
    }

    @Test func member_without_a_version_shares_all_state() throws {
        var harness = GossipHarness.running(announcing: nil)
        let view = try #require(harness.deliver(1) { $0.override(drain) }.views.last)
        #expect(view.overrides == [drain] && view.outdatedMembers == [] && view.liveMembers.count == 2)
        let presence = BackendOverride.Subject(pool: "web", backend: "10.0.0.7:80", property: .presence)
        #expect(
            harness.step(.setOverride(presence, value: 1, expiry: nil)).sent(to: 1).compactMap(\.addition).count == 1
        )
        // It omits the hash of the additions until it knows this node's version, which is no mismatch.
        var digest = harness.machine.digest
        digest.additionsHash = nil
        #expect(harness.deliver(1) { $0.writeDigest(digest, isResponse: false) }.messages == [])
    }

    /// A peer of the oldest supported release sends its queries and its full state only to members of this version.
    @Test func node_announces_its_version_in_transfers_and_load() throws {
        var harness = GossipHarness.running(1)
        #expect(harness.step(.load(LoadReport())).messages.compactMap(\.load).map(\.protocolNumber) == [14])
        for kind in [MessageKind.stateRequest, .stateResponse] {
            var reader = try #require(PayloadReader(harness.machine.encodeState(kind, sections: .all)))
            #expect(reader.nextMessageKind() == kind.rawValue)
            #expect(reader.currentMessageBody == [StateTransferContentFlags.all.rawValue, 14])
        }
    }
}
