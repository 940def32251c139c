import TestSupport
import TestTraits
import Testing

@testable import Gossip

/// A stalled process must not suspect its peers.
@Suite struct ProcessStallTests {
    @Test func stall_resets_probes_and_suspicions() {
        var harness = GossipHarness.running(8)
        for index in 1...8 { harness.deliver(index) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) } }
        harness.advance(.milliseconds(800))
        for index in 2...6 {
            harness.deliver(index) { $0.writeMember(GossipHarness.record(1, .suspect, 0, accuser: index)) }
        }
        #expect(!harness.machine.probes.isEmpty)
        harness.now += .seconds(5)
        harness.recorded = []
        harness.step(.timer)
        #expect(harness.machine.probes.isEmpty)
        #expect(harness.state(1) == .suspect)
        #expect(harness.recorded.notes == [])
        #expect(harness.machine.localHealth.multiplier > 1)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(1, .alive, 1)) }
        #expect(harness.state(1) == .alive)
    }

    @Test func late_timer_extends_deadlines() throws {
        var harness = GossipHarness.running(3)
        harness.advance(.seconds(2), until: ProbeTests.isSend)
        let probe = try #require(harness.machine.probes.first)
        let wake = try #require(harness.wake)
        #expect(wake < probe.deadline)
        harness.now = wake + .milliseconds(400)
        harness.step(.timer)
        #expect(harness.machine.probes.first?.deadline == probe.deadline + .milliseconds(400))
        #expect(harness.machine.probes.first?.stage == probe.stage)
    }

    @Test func ack_queued_behind_a_late_timer_counts() throws {
        var harness = GossipHarness.running(1)
        harness.advance(.seconds(2), until: ProbeTests.isSend)
        let probe = try #require(harness.machine.probes.first)
        harness.advance(probe.deadline - harness.now - .nanoseconds(1))
        #expect(harness.wake == probe.deadline)
        harness.now = probe.deadline + .milliseconds(700)
        harness.recorded = []
        harness.step(.timer)
        #expect(harness.machine.probes.first?.stage == .direct)
        harness.deliver(1) { $0.writeProbeResponse(.ack, sequence: probe.sequence) }
        #expect(!harness.machine.probes.contains { $0.sequence == probe.sequence })
        #expect(harness.recorded.exchanges.isEmpty && harness.machine.localHealth.multiplier == 1)
    }

    @Test(arguments: Simulations.cases([1_200, 3_000, 5_000, 20_000])) func a_paused_node_accuses_nobody(
        milliseconds: Int
    ) {
        for seed in 1...4 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            network.loss = 0.05
            for index in 0..<6 { network.add("n\(index)", seeds: [0, 1]) }
            network.run(for: .seconds(5))
            network.nodes[2].pausedUntil = network.now + .milliseconds(milliseconds)
            network.run(for: .milliseconds(milliseconds))
            let back = network.run(atMost: .seconds(3)) { $0.isConverged }
            #expect(back != nil)
            network.run(for: .seconds(5))
            #expect(network.isConverged)
            for (index, node) in network.nodes.enumerated() {
                for note in node.notes {
                    switch note {
                    case .memberSuspect(let identity, let accuser):
                        #expect(identity.name == "n2" && accuser != "n2")
                        #expect(index != 2)
                    case .memberDead(let identity): #expect(identity.name == "n2")
                    default: break
                    }
                }
                #expect(node.notes.count { $0 == .memberDead(network.nodes[2].identity) } <= 1)
            }
        }
    }
}
