import Base
import TestSupport
import TestTraits
import Testing

@testable import Gossip

/// Load relaying in clusters too large for a full mesh.
@Suite struct RelayTests {
    @Test func segments_are_about_the_square_root_and_relays_rotate() {
        let harness = GossipHarness.running(99)
        var plan = LoadReportRelayPlan()
        plan.update(harness.machine.memberTable)
        #expect(plan.recipientMemberSlots.count == 9)
        var relays: Set<Int> = []
        for tick in 0..<10 {
            let now = plan.relayMemberSlots(tick: UInt64(tick))
            #expect(now.count == 10)
            relays.formUnion(now)
        }
        #expect(relays.count == 100)
    }

    @Test func up_to_the_limit_of_the_mesh_nothing_is_relayed() {
        var harness = GossipHarness.running(63)
        let effects = harness.step(.load(LoadReport(inFlight: 1)))
        #expect(effects.destinations.count == 63)
        harness.deliver(64) { $0.writeMember(GossipHarness.record(64)) }
        let relayed = harness.step(.load(LoadReport(inFlight: 1)))
        #expect(relayed.messages.compactMap(\.load).count <= 9)
        #expect(relayed.messages.compactMap(\.load).allSatisfy { $0.wantsRelay })
    }

    @Test func relay_forwards_each_report_once_on_its_next_tick() {
        var harness = GossipHarness.running(80)
        let part = LoadReportMessage(
            sequence: 3,
            wantsRelay: true,
            report: LoadReport(backendCounts: [.init(key: BackendKey(rawValue: 5), inFlight: 6)], inFlight: 6)
        )
        for index in 1...4 {
            let effects = harness.deliver(index) { $0.writeLoadReport(part) }
            #expect(effects.loads.map(\.from) == [GossipHarness.identity(index)])
            #expect(effects.destinations == [])
        }
        let effects = harness.step(.load(LoadReport()))
        let handed = effects.messages.filter { if case .relayedLoad = $0 { true } else { false } }
        let neighbours = harness.machine.relayPlan.recipientMemberSlots
        let copies = handed.filter {
            if case .relayedLoad(GossipHarness.identity(2), part) = $0 { true } else { false }
        }
        #expect(copies.count == neighbours.count)
        // All four in one packet for each neighbour.
        #expect(effects.destinations.count <= 9 + neighbours.count)
        let again = harness.step(.load(LoadReport()))
        #expect(!again.messages.contains(.relayedLoad(GossipHarness.identity(2), part)))
        // Relayed load is not relayed again.
        harness.deliver(9) { $0.writeRelayedLoadReport(origin: GossipHarness.identity(30), body: body(of: part)) }
        let third = harness.step(.load(LoadReport()))
        #expect(
            !third.messages.contains {
                if case .relayedLoad(GossipHarness.identity(30), _) = $0 { true } else { false }
            }
        )
    }

    private func body(of part: LoadReportMessage) -> [UInt8] {
        var reader = PayloadReader(.payload { $0.writeLoadReport(part) })
        _ = reader?.nextMessageKind()
        return reader?.currentMessageBody ?? []
    }

    @Test func relayed_load_keeps_origin_and_order_but_does_not_prove_liveness() {
        var harness = GossipHarness.running(3)
        let slot = harness.machine.memberTable.slot(ofMemberNamed: "m3") ?? 0
        let lastSeen = harness.machine.memberTable.entries[slot].lastSeenAt
        harness.advance(.milliseconds(100))
        func relayed(_ sequence: UInt64, of index: Int) -> [GossipEffect] {
            let part = LoadReportMessage(sequence: sequence, wantsRelay: true, report: LoadReport(inFlight: 4))
            return harness.deliver(1) {
                $0.writeRelayedLoadReport(origin: GossipHarness.identity(index), body: body(of: part))
            }
        }
        #expect(relayed(5, of: 3).loads.map(\.from) == [GossipHarness.identity(3)])
        #expect(relayed(4, of: 3).loads.isEmpty)
        #expect(harness.machine.memberTable.entries[slot].lastSeenAt == lastSeen)
        // Load from an unknown member, a departed member or this node is ignored.
        #expect(relayed(9, of: 44).loads.isEmpty)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(3, .left, 1)) }
        #expect(relayed(9, of: 3).loads.isEmpty)
        let own = LoadReportMessage(sequence: 1, report: LoadReport(inFlight: 4))
        #expect(
            harness.deliver(1) { $0.writeRelayedLoadReport(origin: GossipHarness.own, body: body(of: own)) }.loads
                .isEmpty
        )
    }

    @Test(.long) func a_hundred_members_know_everyones_load_within_ticks_for_far_fewer_packets() {
        var network = GossipTestNetwork(seed: 4)
        for index in 0..<100 { network.add("n\(index)", seeds: [0, 1]) }
        for index in 0..<100 { network.nodes[index].report = report(index, 0) }
        network.run(for: .seconds(4))
        #expect(network.isConverged)
        for index in 0..<100 { network.nodes[index].report = report(index, 1_000) }
        network.packets = 0
        network.bytes = 0
        network.sentBy = [:]
        let start = network.now
        func staleViews(in network: GossipTestNetwork) -> Int {
            network.nodes.reduce(0) { sum, node in
                sum + 99 - node.loads.count { $0.key != node.identity && $0.value[BackendKey(rawValue: 3)] == 1_003 }
            }
        }
        network.run(for: .milliseconds(300))
        #expect(staleViews(in: network) < 100 * 99 / 20)
        // A report that a later one overtakes is dropped, and its values arrive with the next periodic resend.
        let time = network.run(atMost: .seconds(1)) { staleViews(in: $0) == 0 }.map { $0 + .milliseconds(300) }
        #expect(time != nil)
        network.run(for: .seconds(2))
        let ticks = (network.now - start) / .milliseconds(100)
        let perTick = Double(network.packets) / ticks / 100
        let worst = Double(network.sentBy.values.max() ?? 0) / ticks
        print(
            "figure: relays at 100 members: all known after \(time?.seconds ?? 99) s,",
            perTick,
            "packets a tick,",
            worst,
            "worst,",
            network.bytes / network.packets,
            "bytes each"
        )
        #expect(perTick < 50)
        #expect(worst < 70)
    }

    private func report(_ index: Int, _ offset: Int) -> LoadReport {
        LoadReport(
            backendCounts: (0..<20).map { .init(key: BackendKey(rawValue: UInt64($0)), inFlight: UInt32($0 + offset)) },
            inFlight: UInt32(index)
        )
    }
}
