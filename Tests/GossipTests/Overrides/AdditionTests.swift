import TestSupport
import Testing

@testable import Gossip

/// Overrides that add or remove backends.
@Suite struct AdditionTests {
    private let subject = BackendOverride.Subject(pool: "web", backend: "10.0.0.7:8000", property: .presence)

    private func addition(_ value: UInt32?, at milliseconds: Int64, of origin: String = "m1") -> BackendOverride {
        let time = HybridTime(milliseconds: UInt64(Int64(GossipHarness.wallStart) + milliseconds))
        return BackendOverride(subject: subject, value: value, time: time, originNodeName: origin)
    }

    @Test func addition_is_applied_saved_broadcast_and_repeated_with_load() throws {
        var harness = GossipHarness.running(2)
        let effects = harness.step(.setOverride(subject, value: 5, expiry: nil))
        let created = try #require(effects.views.last?.overrides.first)
        #expect(
            created.value == 5 && created.originNodeName == "own"
                && created.time.milliseconds == GossipHarness.wallStart
        )
        #expect(effects.kept == [[created]])
        for index in 1...2 { #expect(effects.sent(to: index) == [.addition(created)]) }
        #expect(harness.step(.load(LoadReport())).sent(to: 1).first == .addition(created))
        #expect(harness.step(.load(LoadReport())).messages.compactMap(\.addition).isEmpty)
    }

    @Test func last_writer_wins_and_tombstones_are_retained() {
        var harness = GossipHarness.running(1)
        harness.deliver(1) { $0.writeBackendOverride(addition(1, at: -10)) }
        #expect(
            harness.deliver(1) { $0.writeBackendOverride(addition(BackendOverride.removedFromPoolValue, at: -11)) }
                == []
        )
        let later = harness.deliver(1) {
            $0.writeBackendOverride(addition(BackendOverride.removedFromPoolValue, at: -10, of: "z"))
        }
        #expect(later.views.last?.overrides.map(\.value) == [BackendOverride.removedFromPoolValue])
        let effects = harness.step(.setOverride(subject, value: nil, expiry: nil))
        #expect(effects.views.map(\.overrides) == [[]])
        #expect(effects.kept.last?.map(\.value) == [nil])
        #expect(harness.deliver(1) { $0.writeBackendOverride(addition(1, at: -5)) } == [])
    }

    @Test func both_kinds_of_overrides_have_one_clock() throws {
        var harness = GossipHarness.running(1)
        harness.deliver(1) { $0.writeBackendOverride(addition(BackendOverride.removedFromPoolValue, at: 600_000)) }
        let weight = BackendOverride.Subject(pool: "web", backend: "b", property: .weight)
        let created = harness.step(.setOverride(weight, value: 1, expiry: nil)).views.last?.overrides.last
        #expect(created?.time == HybridTime(milliseconds: GossipHarness.wallStart + 600_000, counter: 1))
    }

    @Test func addition_expires() {
        var harness = GossipHarness.running(0)
        harness.step(.setOverride(subject, value: 1, expiry: GossipHarness.wallStart + 5_000))
        #expect(harness.recorded.views.last?.overrides.count == 1)
        harness.advance(.seconds(7))
        #expect(harness.recorded.views.last?.overrides == [])
    }

    @Test func unknown_operation_is_ignored() {
        var payload = [UInt8].payload { $0.writeBackendOverride(addition(BackendOverride.removedFromPoolValue, at: 0)) }
        // Version, kind and length come before the flags.
        payload[3] = 9 << 2 | 1
        var harness = GossipHarness.running(1)
        let effects = harness.step(
            .packet(payload: payload, sender: GossipHarness.identity(1), source: GossipHarness.address(1))
        )
        #expect(effects.views.isEmpty && effects.notes == [.malformed(sender: GossipHarness.identity(1))])
    }

    @Test(
        arguments: [nil, BackendOverride.removedFromPoolValue, 0, 256] as [UInt32?],
        [nil, 9] as [UInt64?]
    )
    func addition_round_trips(value: UInt32?, expiry: UInt64?) {
        var addition = addition(value, at: 3)
        addition.expiry = expiry
        #expect(DecodedGossipMessage.all(.payload { $0.writeBackendOverride(addition) }) == [.addition(addition)])
    }

    @Test func full_store_rejects_additions_but_evicts_tombstones() {
        var settings = GossipHarness.settings
        settings.maxOverrides = 3
        var harness = GossipHarness.running(0, settings: settings)
        func decide(_ index: Int, _ value: UInt32?) -> [GossipEffect] {
            let subject = BackendOverride.Subject(pool: "web", backend: "10.0.0.\(index):80", property: .presence)
            return harness.step(.setOverride(subject, value: value, expiry: nil))
        }
        for index in 1...3 { _ = decide(index, BackendOverride.removedFromPoolValue) }
        #expect(decide(4, BackendOverride.removedFromPoolValue).notes == [.limitReached(.additions)])
        _ = decide(2, nil)
        let kept = decide(4, BackendOverride.removedFromPoolValue).kept.last?.map(\.subject.backend)
        #expect(kept == ["10.0.0.1:80", "10.0.0.3:80", "10.0.0.4:80"])
    }

    // MARK: Several members

    private func cluster(_ count: Int, seed: UInt64, loss: Double = 0) throws -> GossipTestNetwork {
        var network = GossipTestNetwork(seed: seed)
        network.loss = loss
        for index in 0..<count { network.add("n\(index)", seeds: [0, 1]) }
        let time = network.run(atMost: .seconds(20)) { $0.isConverged }
        try #require(time != nil)
        return network
    }

    private func isEverywhere(_ value: UInt32?) -> (GossipTestNetwork) -> Bool {
        { network in network.up.allSatisfy { network.nodes[$0].additions.first?.value == value } }
    }

    @Test func an_addition_reaches_everybody_in_spite_of_loss() throws {
        for seed in 1...4 as ClosedRange<UInt64> {
            var network = try cluster(20, seed: seed, loss: 0.1)
            for turn in 0..<8 {
                let value = UInt32(turn)
                network.deliver(.setOverride(subject, value: value, expiry: nil), to: turn)
                let time = network.run(atMost: .seconds(5), until: isEverywhere(value))
                #expect(try #require(time) <= .milliseconds(500))
            }
        }
    }

    @Test func additions_of_both_sides_of_a_partition_merge() throws {
        var network = try cluster(8, seed: 3)
        network.isUDPBlocked = { ($0 < 3) != ($1 < 3) }
        network.isTCPBlocked = network.isUDPBlocked
        network.run(for: .seconds(30))
        let other = BackendOverride.Subject(pool: "web", backend: "10.0.0.8:8000", property: .presence)
        network.deliver(.setOverride(subject, value: BackendOverride.removedFromPoolValue, expiry: nil), to: 0)
        network.run(for: .seconds(1))
        network.deliver(.setOverride(subject, value: 2, expiry: nil), to: 5)
        network.deliver(.setOverride(other, value: BackendOverride.removedFromPoolValue, expiry: nil), to: 1)
        network.run(for: .seconds(5))
        #expect(network.nodes[7].additions.count == 1)
        network.isUDPBlocked = { _, _ in false }
        network.isTCPBlocked = network.isUDPBlocked
        let healed = network.run(atMost: .seconds(10)) { network in
            network.nodes.allSatisfy { $0.additions.map(\.value) == [2, BackendOverride.removedFromPoolValue] }
        }
        #expect(healed != nil)
    }

    @Test func a_node_knows_the_additions_when_it_has_joined() throws {
        var network = try cluster(3, seed: 4)
        network.deliver(.setOverride(subject, value: BackendOverride.removedFromPoolValue, expiry: nil), to: 2)
        network.run(for: .seconds(1))
        let late = network.add("late", seeds: [0])
        let time = network.run(atMost: .seconds(5)) { $0.nodes[late].isJoined }
        #expect(time != nil)
        #expect(network.nodes[late].additions.map(\.value) == [BackendOverride.removedFromPoolValue])
    }

    @Test func saved_additions_spread_on_join_unless_cleared() throws {
        var network = try cluster(4, seed: 5)
        let kept = [addition(3, at: -1_000, of: "late")]
        let late = network.add("late", seeds: [0], restored: kept)
        let time = network.run(atMost: .seconds(2), until: isEverywhere(3))
        #expect(time != nil)
        network.nodes[late].isUp = false
        network.deliver(.setOverride(subject, value: nil, expiry: nil), to: 1)
        network.run(for: .seconds(30))
        network.add("late", seeds: [0], restored: kept)
        network.run(for: .seconds(5))
        #expect(network.up.allSatisfy { network.nodes[$0].additions.isEmpty })
    }

    @Test func additions_spread_over_udp_when_tcp_is_blocked() throws {
        var network = try cluster(4, seed: 6)
        network.isTCPBlocked = { $0 == 3 || $1 == 3 }
        network.isUDPBlocked = network.isTCPBlocked
        network.deliver(.setOverride(subject, value: BackendOverride.removedFromPoolValue, expiry: nil), to: 0)
        network.run(for: .seconds(2))
        network.isUDPBlocked = { _, _ in false }
        let time = network.run(atMost: .seconds(20), until: isEverywhere(BackendOverride.removedFromPoolValue))
        #expect(time != nil)
    }
}
