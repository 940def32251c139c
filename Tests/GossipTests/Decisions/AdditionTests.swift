import TestSupport
import Testing

@testable import Gossip

/// Overrides that add or remove backends.
@Suite struct AdditionTests {
    private let subject = BackendOverride.Subject(pool: "web", backend: "10.0.0.7:8000", property: .presence)

    private func addition(_ value: UInt32?, at milliseconds: Int64, of origin: String = "m1") -> BackendOverride {
        let time = HybridTime(milliseconds: UInt64(Int64(GossipHarness.wallStart) + milliseconds))
        return BackendOverride(subject: subject, value: value, time: time, origin: origin)
    }

    /// A running node whose peers have announced these protocol numbers.
    private func running(understanding numbers: UInt8?...) -> GossipHarness {
        var script = GossipHarness.running(numbers.count)
        for (index, number) in numbers.enumerated() {
            guard let number else { continue }
            script.hear(index + 1) { $0.load(LoadMessage(protocolNumber: number, sequence: 1)) }
        }
        script.done = []
        return script
    }

    @Test func an_addition_is_in_force_and_kept_and_told_to_all_at_once_and_again_with_the_load() throws {
        var script = running(understanding: 4, 4)
        let effects = script.step(.decide(subject, value: 5, expiry: nil))
        let made = try #require(effects.views.last?.decisions.first)
        #expect(made.value == 5 && made.origin == "own" && made.time.milliseconds == GossipHarness.wallStart)
        #expect(effects.kept == [[made]])
        for index in 1...2 { #expect(effects.sent(to: index) == [.addition(made)]) }
        #expect(script.step(.load(LoadReport())).sent(to: 1).first == .addition(made))
        #expect(script.step(.load(LoadReport())).said.compactMap(\.addition).isEmpty)
    }

    @Test func the_last_word_holds_and_what_was_taken_back_is_remembered() {
        var script = running(understanding: 4)
        script.hear(1) { $0.decision(addition(1, at: -10)) }
        #expect(script.hear(1) { $0.decision(addition(BackendOverride.removed, at: -11)) } == [])
        let later = script.hear(1) { $0.decision(addition(BackendOverride.removed, at: -10, of: "z")) }
        #expect(later.views.last?.decisions.map(\.value) == [BackendOverride.removed])
        let effects = script.step(.decide(subject, value: nil, expiry: nil))
        #expect(effects.views.map(\.decisions) == [[]])
        #expect(effects.kept.last?.map(\.value) == [nil])
        #expect(script.hear(1) { $0.decision(addition(1, at: -5)) } == [])
    }

    @Test func both_kinds_of_decisions_have_one_clock() throws {
        var script = running(understanding: 4)
        script.hear(1) { $0.decision(addition(BackendOverride.removed, at: 600_000)) }
        let weight = BackendOverride.Subject(pool: "web", backend: "b", property: .weight)
        let made = script.step(.decide(weight, value: 1, expiry: nil)).views.last?.decisions.last
        #expect(made?.time == HybridTime(milliseconds: GossipHarness.wallStart + 600_000, counter: 1))
    }

    @Test func an_addition_ends_by_itself() {
        var script = running()
        script.step(.decide(subject, value: 1, expiry: GossipHarness.wallStart + 5_000))
        #expect(script.done.views.last?.decisions.count == 1)
        script.pass(.seconds(7))
        #expect(script.done.views.last?.decisions == [])
    }

    @Test func a_member_of_an_earlier_release_is_told_nothing_that_it_does_not_know() throws {
        // The third member has not announced a protocol number.
        var script = running(understanding: 3, 4, nil)
        script.step(.decide(subject, value: BackendOverride.removed, expiry: nil))
        for sequence in 2..<200 as Range<UInt64> {
            for (index, number) in [(1, 3), (2, 4)] as [(Int, UInt8)] {
                script.hear(index) { $0.load(LoadMessage(protocolNumber: number, sequence: sequence)) }
            }
            script.hear(3) { $0.digest(Digest(members: sequence, overrides: 0), isAnswer: false) }
            script.step(.load(LoadReport()))
            script.pass(.milliseconds(50))
        }
        for index in [1, 3] {
            let said = script.done.sent(to: index)
            #expect(said.contains { if case .digest = $0 { true } else { false } })
            #expect(said.compactMap(\.addition).isEmpty)
            #expect(!said.contains { if case .digest(let digest, _) = $0 { digest.additions != nil } else { false } })
            for exchange in script.done.exchanges where exchange.to == GossipHarness.address(index) {
                #expect(exchange.request.compactMap(\.addition).isEmpty)
            }
        }
        #expect(!script.done.sent(to: 2).compactMap(\.addition).isEmpty)
        let old = [UInt8].payload { writer in
            let mark = writer.begin(.stateRequest)
            writer.byte(TransferSections.all.rawValue)
            writer.byte(3)
            writer.end(mark)
        }
        let answer = script.machine.answer(now: script.moment, request: old, sender: GossipHarness.identity(1)).answer
        #expect(DecodedGossipMessage.all(try #require(answer)).compactMap(\.addition).isEmpty)
        let today = try #require(script.ask(2) { $0.flags(.stateRequest, TransferSections.all.rawValue) }.answer)
        #expect(today.compactMap(\.addition).count == 1)
    }

    @Test func news_that_nobody_understands_wakes_nobody_and_waits() throws {
        var script = running(understanding: 3)
        // Let the membership updates drain. Peers keep sending, since silence would create more updates.
        for sequence in 2..<100 as Range<UInt64> {
            script.hear(1) { $0.load(LoadMessage(protocolNumber: 3, sequence: sequence)) }
            script.pass(.milliseconds(50))
        }
        script.step(.decide(subject, value: BackendOverride.removed, expiry: nil))
        #expect(script.machine.agenda.news == nil && !script.machine.news.isEmpty)
        script.hear(1) { $0.load(LoadMessage(protocolNumber: 4, sequence: 100)) }
        #expect(script.machine.agenda.news != nil)
    }

    @Test func what_only_a_later_release_knows_is_not_taken() {
        var payload = [UInt8].payload { $0.decision(addition(BackendOverride.removed, at: 0)) }
        // Version, kind and length come before the flags.
        payload[3] = 9 << 2 | 1
        var script = running(understanding: 4)
        let effects = script.step(
            .packet(payload: payload, sender: GossipHarness.identity(1), source: GossipHarness.address(1))
        )
        #expect(effects.views.isEmpty && effects.notes == [.malformed(sender: GossipHarness.identity(1))])
    }

    @Test(
        arguments: [nil, BackendOverride.removed, 0, 256] as [UInt32?],
        [nil, 9] as [UInt64?]
    )
    func an_addition_comes_back_as_it_was(value: UInt32?, expiry: UInt64?) {
        var addition = addition(value, at: 3)
        addition.expiry = expiry
        #expect(DecodedGossipMessage.all(.payload { $0.decision(addition) }) == [.addition(addition)])
    }

    @Test func beyond_the_limit_additions_are_refused_but_those_taken_back_give_way() {
        var settings = GossipHarness.settings
        settings.overridesMax = 3
        var script = GossipHarness.running(0, settings: settings)
        func decide(_ index: Int, _ value: UInt32?) -> [GossipEffect] {
            let subject = BackendOverride.Subject(pool: "web", backend: "10.0.0.\(index):80", property: .presence)
            return script.step(.decide(subject, value: value, expiry: nil))
        }
        for index in 1...3 { _ = decide(index, BackendOverride.removed) }
        #expect(decide(4, BackendOverride.removed).notes == [.limitReached("additions")])
        _ = decide(2, nil)
        let kept = decide(4, BackendOverride.removed).kept.last?.map(\.subject.backend)
        #expect(kept == ["10.0.0.1:80", "10.0.0.3:80", "10.0.0.4:80"])
    }

    // MARK: Several members

    private func cluster(_ count: Int, seed: UInt64, loss: Double = 0) throws -> GossipTestNetwork {
        var network = GossipTestNetwork(seed: seed)
        network.loss = loss
        for index in 0..<count { network.add("n\(index)", seeds: [0, 1]) }
        let time = network.run(atMost: .seconds(20)) { $0.isWhole }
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
                network.deliver(.decide(subject, value: value, expiry: nil), to: turn)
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
        network.deliver(.decide(subject, value: BackendOverride.removed, expiry: nil), to: 0)
        network.run(for: .seconds(1))
        network.deliver(.decide(subject, value: 2, expiry: nil), to: 5)
        network.deliver(.decide(other, value: BackendOverride.removed, expiry: nil), to: 1)
        network.run(for: .seconds(5))
        #expect(network.nodes[7].additions.count == 1)
        network.isUDPBlocked = { _, _ in false }
        network.isTCPBlocked = network.isUDPBlocked
        let healed = network.run(atMost: .seconds(10)) { network in
            network.nodes.allSatisfy { $0.additions.map(\.value) == [2, BackendOverride.removed] }
        }
        #expect(healed != nil)
    }

    @Test func a_node_knows_the_additions_when_it_has_joined() throws {
        var network = try cluster(3, seed: 4)
        network.deliver(.decide(subject, value: BackendOverride.removed, expiry: nil), to: 2)
        network.run(for: .seconds(1))
        let late = network.add("late", seeds: [0])
        let time = network.run(atMost: .seconds(5)) { $0.nodes[late].isJoined }
        #expect(time != nil)
        #expect(network.nodes[late].additions.map(\.value) == [BackendOverride.removed])
    }

    @Test func what_one_node_kept_comes_back_to_all_when_it_joins_and_what_was_taken_back_does_not() throws {
        var network = try cluster(4, seed: 5)
        let kept = [addition(3, at: -1_000, of: "late")]
        let late = network.add("late", seeds: [0], restored: kept)
        let time = network.run(atMost: .seconds(2), until: isEverywhere(3))
        #expect(time != nil)
        network.nodes[late].isUp = false
        network.deliver(.decide(subject, value: nil, expiry: nil), to: 1)
        network.run(for: .seconds(30))
        network.add("late", seeds: [0], restored: kept)
        network.run(for: .seconds(5))
        #expect(network.up.allSatisfy { network.nodes[$0].additions.isEmpty })
    }

    @Test func where_tcp_does_not_pass_additions_come_as_news() throws {
        var network = try cluster(4, seed: 6)
        network.isTCPBlocked = { $0 == 3 || $1 == 3 }
        network.isUDPBlocked = network.isTCPBlocked
        network.deliver(.decide(subject, value: BackendOverride.removed, expiry: nil), to: 0)
        network.run(for: .seconds(2))
        network.isUDPBlocked = { _, _ in false }
        let time = network.run(atMost: .seconds(20), until: isEverywhere(BackendOverride.removed))
        #expect(time != nil)
    }
}
