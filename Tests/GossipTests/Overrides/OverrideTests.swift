import TestSupport
import TestTraits
import Testing

@testable import Gossip

@Suite struct OverrideTests {
    private let subject = BackendOverride.Subject(pool: "p", backend: "b", property: .weight)
    private let hour: UInt64 = 3_600_000

    private func backendOverride(
        _ value: UInt32?,
        at milliseconds: Int64,
        of origin: String = "m1",
        expiry: UInt64? = nil
    )
        -> BackendOverride
    {
        BackendOverride(
            subject: subject,
            value: value,
            time: HybridTime(milliseconds: UInt64(Int64(GossipHarness.wallStart) + milliseconds)),
            originNodeName: origin,
            expiry: expiry
        )
    }

    @Test func override_is_applied_saved_broadcast_and_repeated_with_load() throws {
        var harness = GossipHarness.running(4)
        let effects = harness.step(.setOverride(subject, value: 5, expiry: nil))
        let created = try #require(effects.views.last?.overrides.first)
        #expect(
            created.value == 5 && created.originNodeName == "own"
                && created.time.milliseconds == GossipHarness.wallStart
        )
        #expect(effects.kept == [[created]])
        for index in 1...4 { #expect(effects.sent(to: index) == [.override(created)]) }
        let load = harness.step(.load(LoadReport()))
        for index in 1...4 { #expect(load.sent(to: index).first == .override(created)) }
        let next = harness.step(.load(LoadReport()))
        #expect(next.messages.compactMap(\.backendOverride).isEmpty)
    }

    private func target(_ backend: String) -> BackendOverride.Target {
        BackendOverride.Target(pool: "p", backend: backend, address: "10.0.0.1:80", otherPools: [PoolKey(rawValue: 7)])
    }

    @Test(arguments: [false, true]) func a_member_only_supplies_missing_targets(expires: Bool) {
        var harness = GossipHarness.running(1)
        var copy = backendOverride(1, at: -10, expiry: expires ? GossipHarness.wallStart + hour : nil)
        harness.deliver(1) { $0.override(copy, wall: GossipHarness.wallStart) }
        copy.targets = [target("b")]
        let effects = harness.deliver(1) { $0.override(copy, wall: GossipHarness.wallStart) }
        #expect(effects.views.last?.overrides.map(\.targets) == [[target("b")]])
        for targets in [[], [target("c")]] {
            copy.targets = targets
            #expect(harness.deliver(1) { $0.override(copy, wall: GossipHarness.wallStart) } == [])
        }
    }

    @Test func local_targets_are_saved_unless_the_override_was_replaced() throws {
        var harness = GossipHarness.running(1)
        let effects = harness.step(.setOverride(subject, value: 5, expiry: nil, targets: [target("b")]))
        var created = try #require(effects.views.last?.overrides.first)
        #expect(created.targets == [target("b")])
        #expect(effects.sent(to: 1) == [.override(created)])
        created.targets = [target("c")]
        #expect(harness.step(.setOverrideTargets([created])).kept == [[created]])
        _ = harness.step(.setOverride(subject, value: 6, expiry: nil))
        #expect(harness.step(.setOverrideTargets([created])).kept == [])
    }

    @Test func the_last_writer_wins_by_time_then_name() {
        var harness = GossipHarness.running(1)
        harness.deliver(1) { $0.override(backendOverride(1, at: -10)) }
        #expect(harness.deliver(1) { $0.override(backendOverride(2, at: -11)) } == [])
        #expect(harness.deliver(1) { $0.override(backendOverride(3, at: -10, of: "a")) } == [])
        let effects = harness.deliver(1) { $0.override(backendOverride(4, at: -10, of: "z")) }
        #expect(effects.views.last?.overrides.map(\.value) == [4])
        #expect(effects.kept.last?.map(\.value) == [4])
    }

    @Test func new_override_wins_even_if_the_clock_is_behind() {
        var harness = GossipHarness.running(1)
        harness.deliver(1) { $0.override(backendOverride(1, at: 600_000)) }
        let effects = harness.step(.setOverride(subject, value: 2, expiry: nil))
        #expect(effects.views.last?.overrides.map(\.value) == [2])
        let created = effects.views.last?.overrides.first?.time
        #expect(created == HybridTime(milliseconds: GossipHarness.wallStart + 600_000, counter: 1))
        // Timestamps keep advancing when the wall clock goes back.
        harness.wallOffset = -5_000_000
        let other = BackendOverride.Subject(pool: "p", backend: "c", property: .drain)
        let later = harness.step(.setOverride(other, value: 1, expiry: nil)).views.last?.overrides.last?.time
        #expect(later == HybridTime(milliseconds: GossipHarness.wallStart + 600_000, counter: 2))
    }

    @Test func a_clock_far_ahead_does_not_pull_the_others_with_it_and_can_be_overruled() {
        var harness = GossipHarness.running(1)
        let effects = harness.deliver(1) { $0.override(backendOverride(1, at: 900 * Int64(hour))) }
        #expect(effects.notes == [.clockSkew(member: "m1")])
        let other = BackendOverride.Subject(pool: "p", backend: "c", property: .drain)
        let created = harness.step(.setOverride(other, value: 1, expiry: nil)).views.last?.overrides.last?.time
        #expect(
            created == HybridTime(milliseconds: GossipHarness.wallStart, counter: 0)
                || created?.milliseconds == GossipHarness.wallStart
        )
        let overruled = harness.step(.setOverride(subject, value: 2, expiry: nil))
        #expect(overruled.views.last?.overrides.first?.value == 2)
    }

    @Test func clearing_leaves_an_expiring_tombstone() {
        var settings = GossipSettings()
        settings.overrideTombstoneRetention = .seconds(20)
        var harness = GossipHarness.running(0, settings: settings)
        harness.step(.setOverride(subject, value: 5, expiry: nil))
        harness.advance(.seconds(1))
        let effects = harness.step(.setOverride(subject, value: nil, expiry: nil))
        #expect(effects.views.last?.overrides == [])
        #expect(effects.kept.last?.map(\.value) == [nil])
        // An older override is not resurrected.
        harness.deliver(1) { $0.writeMember(GossipHarness.record(1)) }
        harness.deliver(1) { $0.override(backendOverride(5, at: 500)) }
        #expect(harness.recorded.views.last?.overrides == [])
        harness.recorded = []
        harness.advance(.seconds(22))
        #expect(harness.recorded.kept == [[]])
        #expect(harness.machine.overrides.digest(of: .override) == 0)
        // Neither is an expired tombstone.
        harness.deliver(1) { $0.override(backendOverride(nil, at: 1_000)) }
        #expect(harness.recorded.kept == [[]])
    }

    @Test func fast_clock_does_not_expire_overrides_permanently() {
        var store = BackendOverrideStore(maxOverridesPerKind: 10, retentionMilliseconds: 1_000_000)
        let created = backendOverride(1, at: 0, expiry: GossipHarness.wallStart + 5_000)
        #expect(store.store(created, at: GossipHarness.wallStart + 9_000) == .stored)
        #expect(store.takeActiveIfChanged(at: GossipHarness.wallStart + 9_000) == [])
        store.expire(at: GossipHarness.wallStart + 9_001)
        #expect(store.takeActiveIfChanged(at: GossipHarness.wallStart + 9_001) == nil)
        store.expire(at: GossipHarness.wallStart + 1_000)
        #expect(store.takeActiveIfChanged(at: GossipHarness.wallStart + 1_000) == [created])
    }

    @Test func override_expires_on_all_nodes() {
        var harness = GossipHarness.running(1)
        let expiry = GossipHarness.wallStart + 5_000
        harness.step(.setOverride(subject, value: 0, expiry: expiry))
        #expect(harness.recorded.views.last?.overrides.map(\.expiry) == [expiry])
        harness.recorded = []
        for _ in 0..<6 {
            harness.deliver(1) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) }
            harness.advance(.seconds(1))
        }
        #expect(harness.recorded.views.first { $0.overrides == [] } != nil)
        #expect(harness.recorded.kept == [])
        #expect(harness.deliver(1) { $0.override(backendOverride(7, at: -100, expiry: expiry)) }.views == [])
    }

    @Test func ttl_is_independent_of_clock_skew() throws {
        var harness = GossipHarness.running(1)
        // The sender's clock is a quarter of an hour behind, and ten minutes are left.
        let behind = GossipHarness.wallStart - hour / 4
        let reported = backendOverride(0, at: 0, expiry: behind + hour / 6)
        harness.deliver(1) { $0.override(reported, wall: behind) }
        let held = try #require(harness.recorded.views.last?.overrides.first)
        #expect(held.expiry == harness.moment.wallMilliseconds + hour / 6)
        // The remaining TTL is forwarded, including in state requests.
        harness.advance(.seconds(60))
        let payload = harness.machine.respond(
            now: harness.moment,
            request: .payload {
                $0.writeStateTransferHeader(.stateRequest, flags: StateTransferContentFlags.all.rawValue)
            },
            sender: GossipHarness.identity(1)
        ).response
        var reader = try #require(PayloadReader(payload ?? []))
        var passedOn: BackendOverride?
        while let kind = reader.nextMessageKind() {
            if kind == MessageKind.override.rawValue { passedOn = reader.override(wall: 0) }
        }
        #expect(passedOn?.expiry == hour / 6 - 60_000)
    }

    @Test func restored_overrides_spread_unless_superseded() {
        var harness = GossipHarness()
        harness.step(.restoreOverrides([backendOverride(5, at: -90_000, of: "own")]))
        let effects = harness.step(.start(seeds: [GossipHarness.address(1)]))
        #expect(effects.views.last?.overrides.map(\.value) == [5])
        #expect(effects.kept == [])
        #expect(
            effects.exchanges.first?.request.contains(.override(backendOverride(5, at: -90_000, of: "own"))) == true
        )
        let response = [UInt8].payload { writer in
            writer.writeStateTransferHeader(.stateResponse, flags: 7)
            writer.writeMember(GossipHarness.record(1))
            writer.override(backendOverride(8, at: -50_000))
        }
        let joined = harness.step(
            .exchangeEnded(id: effects.exchanges[0].id, response: response, sender: GossipHarness.identity(1))
        )
        #expect(joined.views.last?.overrides.map(\.value) == [8])
        #expect(joined.kept.last?.map(\.value) == [8])
    }

    @Test func full_store_rejects_and_logs_overrides_but_evicts_tombstones() {
        var settings = GossipSettings()
        settings.maxOverrides = 3
        var harness = GossipHarness.running(0, settings: settings)
        func decide(_ index: Int, _ value: UInt32?) -> [GossipEffect] {
            harness.step(
                .setOverride(.init(pool: "p", backend: "\(index)", property: .drain), value: value, expiry: nil)
            )
        }
        for index in 1...3 { _ = decide(index, 1) }
        let rejected = decide(4, 1)
        #expect(rejected.notes == [.limitReached(.overrides)])
        #expect(rejected.kept == [])
        _ = decide(2, nil)
        #expect(decide(4, 1).kept.last?.map(\.subject.backend) == ["1", "3", "4"])
    }

    @Test func overlong_names_are_rejected() {
        var harness = GossipHarness.running(0)
        let long = BackendOverride.Subject(pool: String(repeating: "x", count: 256), backend: "b", property: .drain)
        let effects = harness.step(.setOverride(long, value: 1, expiry: nil))
        #expect(effects == [.log(.limitReached(.nameLength))])
    }

    @Test(.long) func an_override_reaches_everybody_fast_in_spite_of_loss() {
        var times: [Duration] = []
        for seed in 1...8 {
            var network = GossipTestNetwork(seed: UInt64(seed))
            network.loss = 0.1
            for index in 0..<50 { network.add("n\(index)", seeds: [0, 1]) }
            _ = network.run(atMost: .seconds(10)) { $0.isConverged }
            for turn in 0..<8 {
                let value = UInt32(turn)
                network.deliver(.setOverride(subject, value: value, expiry: nil), to: turn * 5)
                let time = network.run(atMost: .seconds(5)) { network in
                    network.nodes.allSatisfy { $0.view?.overrides.first?.value == value }
                }
                times.append(time ?? .seconds(99))
            }
        }
        times.sort()
        print(
            "figure: a decision is everywhere at 50 members and 10 % loss: median",
            times[32],
            "worst of 64",
            times[63]
        )
        #expect(times[63] <= .milliseconds(300))
    }
}
