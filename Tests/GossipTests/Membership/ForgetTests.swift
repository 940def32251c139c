import TestSupport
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

    private func names(_ script: GossipHarness) -> [String]? { script.done.views.last?.members.map(\.identity.name) }

    @Test func a_dead_member_is_said_to_have_left_long_ago_in_the_life_that_others_know() {
        var script = GossipHarness.running(3)
        script.pass(.seconds(1))
        script.hear(1) { $0.member(GossipHarness.record(2, .dead, 4, accuser: 1)) }
        let effects = script.step(.forget("m2"))
        for index in 1...3 where index != 2 { #expect(effects.sent(to: index) == [.member(record(.left, 4))]) }
        #expect(names(script) == ["m1", "m3", "own"])
    }

    @Test func a_member_that_left_gets_a_later_life_since_nothing_more_is_heard_of_the_same() {
        var script = GossipHarness.running(3)
        script.hear(1) { $0.member(GossipHarness.record(2, .left, 4)) }
        let effects = script.step(.forget("m2"))
        #expect(effects.sent(to: 1) == [.member(record(.left, 0, epoch: 1))])
        #expect(names(script) == ["m1", "m3", "own"])
    }

    @Test func the_living_the_node_itself_and_strangers_stay_as_they_are() {
        var script = GossipHarness.running(2)
        script.pass(.seconds(1))
        script.hear(1) { $0.member(GossipHarness.record(2, .suspect, 0, accuser: 1)) }
        for name in ["m1", "m2", "own", "nobody"] { #expect(script.step(.forget(name)) == []) }
        #expect(script.state(1) == .alive && script.state(2) == .suspect)
    }

    @Test(arguments: [MemberState.dead, .left]) func whoever_hears_of_it_shows_the_member_no_more(state: MemberState) {
        var script = GossipHarness.running(2)
        script.pass(.seconds(1))
        script.hear(1) { $0.member(GossipHarness.record(2, state, 4)) }
        #expect(names(script) == ["m1", "m2", "own"])
        script.hear(1) { $0.member(state == .dead ? record(.left, 4) : record(.left, 0, epoch: 1)) }
        #expect(names(script) == ["m1", "own"])
        // Late packets and transfers change nothing.
        script.hear(1) { $0.member(GossipHarness.record(2, state, 4)) }
        _ = script.ask(1) { writer in
            writer.flags(.stateRequest, 1)
            writer.member(GossipHarness.record(2, state, 4))
        }
        #expect(names(script) == ["m1", "own"])
        script.done = []
        script.pass(.seconds(62))
        #expect(script.machine.table.slot(of: "m2") == nil)
        #expect(
            !script.done.sent(to: 2).contains { $0.ping != nil }
                && !script.done.exchanges.contains { $0.to == GossipHarness.address(2) }
        )
    }

    @Test func who_has_forgotten_a_member_does_not_hear_of_it_from_who_has_not() {
        var script = GossipHarness.running(1)
        for age in [86_390, 86_399] as [UInt64] {
            var late = record(.left, 4)
            late.ageSeconds = age
            script.hear(1) { $0.member(late) }
            #expect(script.machine.table.slot(of: "m2") == nil)
        }
        script.hear(1) { $0.member(record(.left, 4)) }
        #expect(script.state(2) == .left)
    }

    @Test func a_member_that_lives_here_is_told_that_others_are_to_forget_it_and_stays() {
        var script = GossipHarness.running(2)
        let effects = script.hear(1) { $0.member(record(.left, 0)) }
        #expect(script.state(2) == .alive)
        #expect(effects.sent(to: 2) == [.member(record(.left, 0))])
        #expect(effects.gone.isEmpty)
    }

    @Test func all_nodes_forget_it_and_it_stays_forgotten() throws {
        for seed in 1...4 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            network.loss = 0.1
            for index in 0..<7 { network.add("n\(index)", seeds: [0, 1]) }
            try #require(network.run(atMost: .seconds(10)) { $0.isWhole } != nil)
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
            network.deliver(.forget("n5"), to: 2)
            network.deliver(.forget("n6"), to: 3)
            #expect(network.run(atMost: .seconds(3)) { !isShown("n5")($0) && !isShown("n6")($0) } != nil)
            // A node that joins meanwhile does not learn of the removed members.
            network.run(for: .seconds(50))
            network.add("late", seeds: [0])
            for _ in 0..<40 {
                network.run(for: .seconds(1))
                #expect(!isShown("n5")(network) && !isShown("n6")(network))
            }
            for index in network.up {
                #expect(network.nodes[index].machine.table.count == 6)
                #expect(network.nodes[index].machine.digest == network.nodes[0].machine.digest)
            }
        }
    }

    @Test func a_member_that_lives_beyond_a_split_is_back_when_it_heals() throws {
        for seed in 1...4 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            for index in 0..<6 { network.add("n\(index)", seeds: [0, 1]) }
            try #require(network.run(atMost: .seconds(10)) { $0.isWhole } != nil)
            network.isUDPBlocked = { ($0 < 2) != ($1 < 2) }
            network.isTCPBlocked = network.isUDPBlocked
            network.run(for: .seconds(15))
            #expect(network.state(of: "n4", at: 0) == .dead)
            network.deliver(.forget("n4"), to: 0)
            network.run(for: .seconds(seed.isMultiple(of: 2) ? 5 : 90))
            #expect(network.state(of: "n4", at: 1) == nil)
            for index in network.up { network.nodes[index].effects = [] }
            network.isUDPBlocked = { _, _ in false }
            network.isTCPBlocked = network.isUDPBlocked
            #expect(network.run(atMost: .seconds(10)) { $0.isWhole } != nil)
            // Nodes on the member's side of the partition never lost it.
            let lost = GossipEffect.gone(network.nodes[4].identity)
            for index in 2..<6 where index != 4 { #expect(!network.nodes[index].effects.contains(lost)) }
        }
    }

    @Test func a_member_that_begins_again_is_back_at_once() throws {
        var network = GossipTestNetwork(seed: 3)
        for index in 0..<5 { network.add("n\(index)", seeds: [0, 1]) }
        try #require(network.run(atMost: .seconds(10)) { $0.isWhole } != nil)
        network.deliver(.leave, to: 4)
        network.run(for: .milliseconds(500))
        network.nodes[4].isUp = false
        network.deliver(.forget("n4"), to: 0)
        network.run(for: .seconds(1))
        network.add("n4", seeds: [0, 1], at: 4)
        #expect(network.run(atMost: .seconds(5)) { $0.isWhole } != nil)
        #expect(network.nodes[5].effects.allSatisfy { if case .outlived = $0 { false } else { true } })
    }
}
