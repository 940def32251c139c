import TestSupport
import Testing

@testable import Gossip

/// Name conflicts between two live nodes: the later epoch wins everywhere, without flapping.
@Suite struct NodeNameConflictTests {
    private func sameNameRecord(epoch: UInt64, at addressIndex: Int = 50, _ state: MemberState = .alive) -> MemberRecord
    {
        MemberRecord(
            identity: MemberIdentity(name: "own", epoch: epoch),
            incarnation: 0,
            state: state,
            address: GossipHarness.address(addressIndex),
            metadata: MemberMetadata(host: "other")
        )
    }

    private var younger: MemberRecord { sameNameRecord(epoch: GossipHarness.wallStart + 5) }

    @Test func older_node_reports_the_conflict_once_and_stops_announcing() {
        var harness = GossipHarness.running(3)
        let effects = harness.deliver(1) { $0.writeMember(younger) }
        let taken = GossipEffect.nameConflict(by: younger.identity, at: younger.address)
        #expect(effects.contains(taken))
        #expect(effects.views.last?.localIdentity == GossipHarness.own)
        #expect(effects.views.last?.members.first { $0.identity.name == "own" }?.identity == younger.identity)
        for _ in 0..<100 {
            harness.deliver(1) { $0.writeMember(younger) }
            harness.step(
                .packet(
                    payload: .payload { $0.writeMember(younger) },
                    sender: younger.identity,
                    source: younger.address
                )
            )
            harness.step(.load(LoadReport(inFlight: 9)))
            harness.step(.metadata(MemberMetadata(host: "new", isReady: true)))
            for index in 1...3 {
                harness.deliver(index) { $0.writePing(Ping(sequence: 1, target: .anyNode, wantsMemberRecord: true)) }
            }
            harness.advance(.milliseconds(100))
        }
        #expect(harness.recorded.count { $0 == taken } == 1)
        let own = harness.recorded.messages.compactMap(\.member).filter { $0.identity == GossipHarness.own }
        #expect(own == [])
        #expect(harness.recorded.messages.compactMap(\.load) == [])
    }

    @Test func older_node_keeps_observing() {
        var harness = GossipHarness.running(3)
        harness.deliver(1) { $0.writeMember(younger) }
        harness.recorded = []
        harness.deliver(2) { $0.writeMember(GossipHarness.record(3, .left, 1)) }
        #expect(harness.recorded.views.last?.liveMembers.map(\.identity.name) == ["m1", "m2", "own"])
    }

    @Test func newer_node_notifies_the_older() {
        var harness = GossipHarness.running(1)
        let older = sameNameRecord(epoch: GossipHarness.wallStart - 5)
        let payload = [UInt8].payload { writer in
            writer.writeMember(older)
            writer.pad(to: 300)
        }
        let effects = harness.step(.packet(payload: payload, sender: older.identity, source: older.address))
        #expect(effects.sent(to: older.address) == [.member(harness.machine.localRecord)])
        #expect(harness.machine.localRecord.identity == GossipHarness.own)
        #expect(harness.recorded.views == [])
    }

    @Test func third_node_always_prefers_the_newer() {
        var harness = GossipHarness.running(2)
        let younger = GossipHarness.record(1, .alive, 0, epoch: 9)
        #expect(
            harness.deliver(1, from: GossipHarness.address(60), epoch: 9) { $0.writeMember(younger) }.gone == [
                GossipHarness.identity(1)
            ]
        )
        let views = harness.recorded.views.count
        for _ in 0..<20 {
            let effects = harness.deliver(1) { writer in
                writer.writeMember(GossipHarness.record(1, .alive, 100))
                writer.writeLoadReport(LoadReportMessage(sequence: 1, report: LoadReport(inFlight: 3)))
                writer.pad(to: 300)
            }
            #expect(effects.loads.isEmpty)
            harness.deliver(2) { $0.writeMember(GossipHarness.record(1, .alive, 100)) }
            harness.advance(.milliseconds(10))
        }
        #expect(harness.recorded.views.count == views)
        // The third node notifies the older one of the name's holder.
        #expect(harness.recorded.sent(to: 1).contains(.member(younger)))
    }

    @Test func older_node_is_notified_once_its_packet_is_large_enough() {
        var harness = GossipHarness.running(2)
        let otherAddress = GossipHarness.address(70)
        let younger = GossipHarness.record(1, .alive, 0, epoch: 9)
        harness.deliver(1, epoch: 9) { $0.writeMember(younger) }
        harness.recorded = []
        for _ in 0..<20 {
            harness.deliver(1, from: otherAddress) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.milliseconds(100))
        }
        #expect(!harness.recorded.sent(to: otherAddress).contains(.member(younger)))
        harness.deliver(1, from: otherAddress) { writer in
            writer.writeDigest(GossipStateDigest(membersHash: 1, overridesHash: 1), isResponse: false)
            writer.pad(to: 1_100)
        }
        #expect(harness.recorded.sent(to: otherAddress).contains(.member(younger)))
    }

    @Test func older_node_is_notified_when_its_packet_is_dropped() {
        var harness = GossipHarness.running(2)
        let otherAddress = GossipHarness.address(70)
        let younger = GossipHarness.record(1, .alive, 0, epoch: 9)
        harness.deliver(1, epoch: 9) { $0.writeMember(younger) }
        harness.recorded = []
        func silence(of sender: MemberIdentity, size: Int, from source: PeerAddress) {
            harness.step(.packet(payload: PaddingOnlyPayload.payload(size: size), sender: sender, source: source))
        }
        silence(of: GossipHarness.identity(1), size: 20, from: otherAddress)
        #expect(harness.recorded.sent(to: otherAddress) == [])
        silence(of: GossipHarness.identity(1), size: 1_000, from: otherAddress)
        silence(of: GossipHarness.identity(1), size: 1_000, from: otherAddress)
        #expect(harness.recorded.sent(to: otherAddress) == [.member(younger)])
        // A member with its latest known epoch gets no response.
        silence(of: GossipHarness.identity(2), size: 1_000, from: GossipHarness.address(2))
        #expect(harness.recorded.destinations == [otherAddress])
        let sameNameRecord = sameNameRecord(epoch: GossipHarness.wallStart - 5)
        silence(of: sameNameRecord.identity, size: 1_000, from: sameNameRecord.address)
        #expect(harness.recorded.sent(to: sameNameRecord.address) == [.member(harness.machine.localRecord)])
    }

    @Test func later_epoch_of_a_previous_process_forces_a_restart() {
        for state in [MemberState.alive, .dead] {
            var harness = GossipHarness.running(1)
            let former = sameNameRecord(epoch: GossipHarness.wallStart + 5, at: 0, state)
            let effects = harness.deliver(1) { $0.writeMember(former) }
            #expect(effects.contains(.staleEpoch(by: former.identity)))
            #expect(!effects.contains { if case .nameConflict = $0 { true } else { false } })
        }
    }

    @Test(arguments: [MemberState.left, .dead]) func the_name_is_free_again_when_its_holder_is_gone(state: MemberState)
    {
        var harness = GossipHarness.running(3)
        harness.deliver(1) { $0.writeMember(younger) }
        harness.deliver(1) { $0.writeMember(sameNameRecord(epoch: GossipHarness.wallStart + 5, state)) }
        let outlived = GossipEffect.staleEpoch(by: younger.identity)
        for index in 0..<40 {
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.seconds(1))
            if index == 20 { #expect(harness.recorded.contains(outlived) == (state == .left)) }
        }
        #expect(harness.recorded.count { $0 == outlived } == 1)
    }

    @Test func two_that_began_in_the_same_millisecond_notice_it() {
        var harness = GossipHarness.running(3)
        let twin = sameNameRecord(epoch: GossipHarness.wallStart)
        #expect(
            harness.deliver(1) { $0.writeMember(twin) }.contains(.nameConflict(by: GossipHarness.own, at: twin.address))
        )
        // Records of this node have its current address, or a previous one with a lower incarnation.
        harness = GossipHarness.running(3)
        let former = harness.machine.localRecord
        harness.step(.addresses([GossipHarness.address(60)]))
        let present = harness.machine.localRecord
        let effects = [former, present].flatMap { record in harness.deliver(1) { $0.writeMember(record) } }
        #expect(!effects.contains { if case .nameConflict = $0 { true } else { false } })
    }

    @Test(arguments: [0, 1, 7, 8, 100, 499, 500, 512, 3_000, 60_000, 86_400_000] as [UInt64])
    func older_node_is_identified_at_any_start_offset(after: UInt64) {
        for moment in GossipHarness.wallStart..<GossipHarness.wallStart + 8 {
            let older = MemberIdentity(name: "own", epoch: MemberIdentity.epoch(forProcessStartedAt: moment))
            let newcomer = MemberIdentity(name: "own", epoch: MemberIdentity.epoch(forProcessStartedAt: moment + after))
            #expect(older.epoch - moment <= 1 && !newcomer.hasReclaimedName(from: older))
            var epochs: Set<UInt64> = []
            for random in UInt64.max - 99...UInt64.max {
                let again = newcomer.identityForReclaimingName(random: random)
                #expect(again.epoch > newcomer.epoch && again.hasReclaimedName(from: newcomer))
                epochs.insert(again.epoch)
            }
            #expect(epochs.count == 64)
        }
    }

    @Test func in_a_cluster_the_younger_wins_everywhere_and_nothing_flaps() {
        for seed in 1...5 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            network.loss = 0.1
            for name in ["a", "b", "c", "x"] { network.add(name, seeds: [0]) }
            network.run(for: .seconds(3))
            network.add("x", seeds: [0])
            network.run(for: .seconds(5))
            let views = network.nodes.map(\.view)
            network.run(for: .seconds(30))
            #expect(network.nodes.map(\.view) == views)
            for node in network.nodes {
                #expect(node.view?.members.first { $0.identity.name == "x" }?.identity == network.nodes[4].identity)
                #expect(node.view?.liveMembers.count == 4)
            }
            let taken = network.nodes[3].effects.filter { if case .nameConflict = $0 { true } else { false } }
            #expect(taken == [.nameConflict(by: network.nodes[4].identity, at: network.nodes[4].address)])
            #expect(network.nodes[4].effects == [.joined])
        }
    }
}
