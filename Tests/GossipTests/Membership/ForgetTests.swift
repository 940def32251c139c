import TestSupport
import TestTraits
import Testing

@testable import Gossip

/// Permanent removal of a member by an operator.
@Suite struct ForgetTests {
    /// The age in a removal record with the default settings.
    private static let age: UInt64 = 24 * 3_600 - 60

    private func record(_ state: MemberState, _ incarnation: UInt64, epoch: UInt64 = 0) -> MemberRecord {
        var record = GossipHarness.record(2, state, incarnation, epoch: epoch)
        record.ageSeconds = Self.age
        return record
    }

    private func names(_ harness: GossipHarness) -> [String]? {
        harness.recorded.views.last?.members.map(\.identity.name)
    }

    @Test func dead_member_gets_a_backdated_leave_in_the_same_epoch() {
        var harness = GossipHarness.running(3)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .dead, 4, accuser: 1)) }
        let effects = harness.step(.forgetMember("m2"))
        for index in 1...3 where index != 2 { #expect(effects.sent(to: index) == [.member(record(.left, 4))]) }
        #expect(names(harness) == ["m1", "m3", "own"])
    }

    @Test func departed_member_gets_a_later_epoch() {
        var harness = GossipHarness.running(3)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .left, 4)) }
        let effects = harness.step(.forgetMember("m2"))
        #expect(effects.sent(to: 1) == [.member(record(.left, 0, epoch: 1))])
        #expect(names(harness) == ["m1", "m3", "own"])
    }

    @Test func live_local_and_unknown_members_cannot_be_forgotten() {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .suspect, 0, accuser: 1)) }
        for name in ["m1", "m2", "own", "nobody"] { #expect(harness.step(.forgetMember(name)) == []) }
        #expect(harness.state(1) == .alive && harness.state(2) == .suspect)
    }

    @Test(arguments: [MemberState.dead, .left]) func receivers_hide_the_member(state: MemberState) {
        var harness = GossipHarness.running(2)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, state, 4)) }
        #expect(names(harness) == ["m1", "m2", "own"])
        harness.deliver(1) { $0.writeMember(state == .dead ? record(.left, 4) : record(.left, 0, epoch: 1)) }
        #expect(names(harness) == ["m1", "own"])
        // Late packets and transfers change nothing.
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, state, 4)) }
        _ = harness.sendRequest(1) { writer in
            writer.writeStateTransferHeader(.stateRequest, flags: 1)
            writer.writeMember(GossipHarness.record(2, state, 4))
        }
        #expect(names(harness) == ["m1", "own"])
        harness.recorded = []
        harness.advance(.seconds(62))
        #expect(harness.machine.memberTable.slot(ofMemberNamed: "m2") == nil)
        #expect(
            !harness.recorded.sent(to: 2).contains { $0.ping != nil }
                && !harness.recorded.exchanges.contains { $0.to == GossipHarness.address(2) }
        )
    }

    @Test func purged_member_is_not_relearned() {
        var harness = GossipHarness.running(1)
        for age in [86_390, 86_399] as [UInt64] {
            var late = record(.left, 4)
            late.ageSeconds = age
            harness.deliver(1) { $0.writeMember(late) }
            #expect(harness.machine.memberTable.slot(ofMemberNamed: "m2") == nil)
        }
        harness.deliver(1) { $0.writeMember(record(.left, 4)) }
        #expect(harness.state(2) == .left)
    }

    @Test func live_member_is_notified_and_kept() {
        var harness = GossipHarness.running(2)
        let effects = harness.deliver(1) { $0.writeMember(record(.left, 0)) }
        #expect(harness.state(2) == .alive)
        #expect(effects.sent(to: 2) == [.member(record(.left, 0))])
        #expect(effects.gone.isEmpty)
    }

    @Test(.long) func all_nodes_forget_it_and_it_stays_forgotten() throws {
        for seed in 1...4 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            network.loss = 0.1
            for index in 0..<7 { network.add("n\(index)", seeds: [0, 1]) }
            try #require(network.run(atMost: .seconds(10)) { $0.isConverged } != nil)
            network.nodes[5].isUp = false
            network.deliver(.leave, to: 6)
            network.run(for: .milliseconds(50))
            network.nodes[6].isUp = false
            let isShown = { (name: String) in
                { (network: GossipTestNetwork) in network.up.contains { network.state(of: name, at: $0) != nil } }
            }
            let isKnown = { (network: GossipTestNetwork) in
                network.up.allSatisfy { index in
                    network.state(of: "n5", at: index) == .dead && network.state(of: "n6", at: index) == .left
                }
            }
            try #require(network.run(atMost: .seconds(12), until: isKnown) != nil)
            network.deliver(.forgetMember("n5"), to: 2)
            network.deliver(.forgetMember("n6"), to: 3)
            #expect(network.run(atMost: .seconds(3)) { !isShown("n5")($0) && !isShown("n6")($0) } != nil)
            // A node that joins meanwhile does not learn of the removed members.
            network.run(for: .seconds(50))
            network.add("late", seeds: [0])
            for _ in 0..<40 {
                network.run(for: .seconds(1))
                #expect(!isShown("n5")(network) && !isShown("n6")(network))
            }
            for index in network.up {
                #expect(network.nodes[index].machine.memberTable.count == 6)
                #expect(network.nodes[index].machine.digest == network.nodes[0].machine.digest)
            }
        }
    }

    @Test(.long) func a_member_that_lives_beyond_a_split_is_back_when_it_heals() throws {
        for seed in 1...4 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            for index in 0..<6 { network.add("n\(index)", seeds: [0, 1]) }
            try #require(network.run(atMost: .seconds(10)) { $0.isConverged } != nil)
            network.isUDPBlocked = { ($0 < 2) != ($1 < 2) }
            network.isTCPBlocked = network.isUDPBlocked
            network.run(for: .seconds(15))
            #expect(network.state(of: "n4", at: 0) == .dead)
            network.deliver(.forgetMember("n4"), to: 0)
            network.run(for: .seconds(seed.isMultiple(of: 2) ? 5 : 90))
            #expect(network.state(of: "n4", at: 1) == nil)
            for index in network.up { network.nodes[index].effects = [] }
            network.isUDPBlocked = { _, _ in false }
            network.isTCPBlocked = network.isUDPBlocked
            #expect(network.run(atMost: .seconds(10)) { $0.isConverged } != nil)
            // Nodes on the member's side of the partition never lost it.
            let lost = GossipEffect.memberGone(network.nodes[4].identity)
            for index in 2..<6 where index != 4 { #expect(!network.nodes[index].effects.contains(lost)) }
        }
    }

    @Test func restarted_member_rejoins_immediately() throws {
        var network = GossipTestNetwork(seed: 3)
        for index in 0..<5 { network.add("n\(index)", seeds: [0, 1]) }
        try #require(network.run(atMost: .seconds(10)) { $0.isConverged } != nil)
        network.deliver(.leave, to: 4)
        network.run(for: .milliseconds(500))
        network.nodes[4].isUp = false
        network.deliver(.forgetMember("n4"), to: 0)
        network.run(for: .seconds(1))
        network.add("n4", seeds: [0, 1], at: 4)
        #expect(network.run(atMost: .seconds(5)) { $0.isConverged } != nil)
        #expect(network.nodes[5].effects.allSatisfy { if case .staleEpoch = $0 { false } else { true } })
    }
}
