import TestSupport
import Testing

@testable import Gossip

@Suite struct LeaveTests {
    @Test func leave_is_broadcast_and_stops_all_activity() {
        var harness = GossipHarness.running(4)
        let effects = harness.step(.leave)
        var farewell = harness.machine.localRecord
        farewell.ageSeconds = 0
        #expect(farewell.state == .left && farewell.incarnation == 1)
        for index in 1...4 { #expect(effects.sent(to: index) == [.member(farewell)]) }
        #expect(effects.views.last?.members.first { $0.identity == GossipHarness.own }?.state == .left)
        harness.wake = nil
        harness.recorded = []
        harness.step(.load(LoadReport(inFlight: 3)))
        harness.step(.timer)
        #expect(harness.recorded == [])
        #expect(harness.wake == nil)
    }

    @Test func leave_is_repeated_at_a_limited_rate() {
        var harness = GossipHarness.running(4)
        harness.step(.leave)
        let ping = Ping(sequence: 1, target: GossipHarness.ownTarget)
        #expect(harness.deliver(1) { $0.writePing(ping) }.sent(to: 1) == [.member(harness.machine.localRecord)])
        #expect(harness.deliver(1) { $0.writePing(ping) } == [])
    }

    @Test func leave_is_not_a_failure_and_restart_rejoins_immediately() {
        for seed in 1...5 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            network.loss = 0.1
            for index in 0..<6 { network.add("n\(index)", seeds: [0, 1]) }
            _ = network.run(atMost: .seconds(5)) { $0.isConverged }
            network.deliver(.leave, to: 3)
            network.run(for: .milliseconds(50))
            network.nodes[3].isUp = false
            network.run(for: .seconds(5))
            for index in network.up { #expect(network.state(of: "n3", at: index) == .left) }
            network.add("n3", seeds: [0, 1], at: 3)
            let time = network.run(atMost: .seconds(5)) { $0.isConverged }
            #expect(time != nil)
            for node in network.nodes {
                #expect(!node.notes.contains { if case .memberDead = $0 { true } else { false } })
            }
        }
    }
}
