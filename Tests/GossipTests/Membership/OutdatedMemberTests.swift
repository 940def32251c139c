import Testing

@testable import Gossip

/// Members of a release below the oldest supported one, and members that have not announced a protocol version yet.
@Suite struct OutdatedMemberTests {
    private let old = OutdatedMember(name: "m1", release: "0.6.0")
    private let drain = BackendOverride(
        subject: .init(pool: "web", backend: "b", property: .weight),
        value: 0,
        time: HybridTime(milliseconds: GossipHarness.wallStart),
        originNodeName: "m1"
    )

    /// Returns the record of `m1` with the given release.
    private func record(release: String, epoch: UInt64 = 0) -> MemberRecord {
        var member = GossipHarness.record(1, epoch: epoch)
        member.metadata.version = release
        return member
    }

    /// Writes the state of `m1` with protocol 14, which releases 0.6.0 and 0.7.0 share.
    private func writeState(_ kind: MessageKind, release: String, to writer: inout PayloadWriter) {
        let mark = writer.beginMessage(kind)
        writer.writeByte(StateTransferContentFlags.all.rawValue)
        writer.writeByte(14)
        writer.endMessage(startingAt: mark)
        writer.writeMember(record(release: release))
        writer.override(drain)
    }

    @Test(arguments: ["0.1.0", "0.6.0", "0.6.12", "0.6.0-rc.1"]) func release_is_outdated(release: String) {
        #expect(MemberMetadata(host: "h", version: release).isOutdated)
    }

    @Test(arguments: ["0.7.0", "0.7.0-rc.1", "0.8.0", "0.10.0", "1.0.0", "0", "main", ""])
    func release_is_not_outdated(release: String) {
        #expect(!MemberMetadata(host: "h", version: release).isOutdated)
    }

    @Test(arguments: ["0.5.0", "0.6.0", "0.7.0", "0.8.0"], [false, true])
    func only_a_supported_transfer_is_merged_and_joins(release: String, isSeed: Bool) throws {
        var harness = GossipHarness()
        let join = try #require(harness.step(.start(seeds: [GossipHarness.address(1)])).exchanges.first)
        if isSeed {
            let response = [UInt8].payload { writeState(.stateResponse, release: release, to: &$0) }
            harness.step(.exchangeEnded(id: join.id, response: response, sender: GossipHarness.identity(1)))
        } else {
            _ = harness.sendRequest(1) { writeState(.stateRequest, release: release, to: &$0) }
        }
        let view = try #require(harness.recorded.views.last)
        let isSupported = ["0.7.0", "0.8.0"].contains(release)
        let member = OutdatedMember(name: "m1", release: release)
        #expect(view.overrides == (isSupported ? [drain] : []))
        #expect(view.members.map(\.identity.name) == (isSupported ? ["m1", "own"] : ["own"]))
        #expect(view.outdatedMembers == (isSupported ? [] : [member]))
        #expect(harness.recorded.contains(.joined) == isSupported)
        #expect(harness.recorded.notes.contains(.outdated(member)) == !isSupported)
    }

    @Test func outdated_member_is_named_once_and_only_its_pings_count() {
        var harness = GossipHarness.running(0)
        for sequence in 1...3 as ClosedRange<UInt64> {
            harness.deliver(1) { writer in
                writer.writeMember(record(release: old.release))
                writer.writeLoadReport(LoadReportMessage(protocolNumber: 14, sequence: sequence))
                writer.override(drain)
                writer.writePing(Ping(sequence: sequence, target: GossipHarness.ownTarget))
            }
        }
        #expect(harness.recorded.notes == [.outdated(old)])
        #expect(old.description == "member m1 runs 0.6.0; upgrade it to 0.7.0 first")
        #expect(harness.recorded.loads.isEmpty && harness.recorded.kept.isEmpty)
        #expect(harness.recorded.sent(to: 1).compactMap(\.ack) == [1, 2, 3])
        #expect(harness.step(.requestCertificates(of: "m1", request: [])).contains(.certificates(nil, of: "m1")))
    }

    @Test func forwarded_record_shows_an_outdated_member() {
        var harness = GossipHarness.running(0)
        harness.deliver(2) { writer in
            writer.writeMember(GossipHarness.record(2))
            writer.writeMember(record(release: old.release))
        }
        #expect(harness.recorded.views.last?.outdatedMembers == [old])
    }

    @Test func member_is_no_longer_outdated_once_it_is_upgraded_or_dead() {
        var upgraded = GossipHarness.running(0)
        upgraded.deliver(1) { $0.writeMember(record(release: old.release)) }
        var stopped = upgraded
        let view = upgraded.deliver(1, epoch: 9) { $0.writeMember(record(release: "0.7.0", epoch: 9)) }.views.last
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
