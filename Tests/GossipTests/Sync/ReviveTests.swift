import Testing

@testable import Gossip

/// Dead members and seeds are probed indefinitely, so that partitions heal.
@Suite struct GossipReconnectTests {
    @Test func the_dead_and_the_seeds_are_asked_in_turn_for_ever() {
        var script = GossipHarness.running(2, seeds: [GossipHarness.address(1), GossipHarness.address(30)])
        script.pass(.seconds(1))
        script.hear(2) { $0.member(GossipHarness.record(1, .dead, 0)) }
        for _ in 0..<600 {
            script.hear(2) { $0.load(LoadMessage(sequence: 1)) }
            script.pass(.milliseconds(200))
        }
        script.done = []
        for _ in 0..<120 {
            script.hear(2) { $0.load(LoadMessage(sequence: 1)) }
            let effects = script.pass(.milliseconds(200))
            for exchange in effects.exchanges {
                script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil))
            }
        }
        // 24 seconds allow 16 attempts, 8 per target, a quarter of them over TCP.
        let dead = script.done.sent(to: 1).compactMap(\.ping)
        let seed = script.done.sent(to: 30).compactMap(\.ping)
        #expect(dead.count == 6 && dead.allSatisfy { $0.target == GossipHarness.target(1) && $0.wantsRecord })
        #expect(seed.count == 6 && seed.allSatisfy { $0.target == .anyone })
        let told = script.done.sent(to: 1).compactMap(\.member).filter { $0.identity == GossipHarness.identity(1) }
        #expect(told.count == 6 && told.allSatisfy { $0.state == .dead && $0.ageSeconds >= 120 })
        let streams = script.done.exchanges.filter { $0.request.first?.isStreamPing == true }
        #expect(Set(streams.map(\.to)) == [GossipHarness.address(1), GossipHarness.address(30)])
        #expect(streams.count == 4)
    }

    @Test func members_that_died_long_ago_delay_neither_seeds_nor_members_that_lived_lately() {
        var script = GossipHarness.running(2, seeds: [GossipHarness.address(30)])
        for index in 100..<250 { script.hear(2) { $0.member(GossipHarness.record(index, .dead, 0)) } }
        script.hear(2) { $0.member(GossipHarness.record(1, .dead, 0)) }
        script.done = []
        for _ in 0..<20 {
            script.hear(2) { $0.load(LoadMessage(sequence: 1)) }
            script.pass(.milliseconds(200))
        }
        // Four seconds allow two attempts on likely addresses and two on the rest.
        #expect(script.done.sent(to: 30).contains { $0.ping != nil })
        #expect(script.done.sent(to: 1).contains { $0.ping != nil })
        #expect((100..<250).contains { script.done.sent(to: $0).contains { $0.ping != nil } })
    }

    @Test func members_that_left_are_looked_for_a_while_and_seeds_that_live_are_let_alone() {
        var script = GossipHarness.running(2, seeds: [GossipHarness.address(2)])
        script.hear(2) { $0.member(GossipHarness.record(1, .left, 1)) }
        script.done = []
        for _ in 0..<100 {
            script.hear(2) { $0.load(LoadMessage(sequence: 1)) }
            script.pass(.milliseconds(200))
        }
        #expect(script.done.sent(to: 1).contains { $0.ping != nil })
        #expect(!script.done.sent(to: 2).contains { $0.ping != nil })
        script.pass(.seconds(600))
        script.done = []
        script.pass(.seconds(20))
        #expect(!script.done.sent(to: 1).contains { $0.ping != nil })
        #expect(!script.done.exchanges.contains { $0.to == GossipHarness.address(1) })
    }

    @Test func the_question_leaves_room_for_the_answer() throws {
        var script = GossipHarness.running(1, seeds: [GossipHarness.address(30)])
        var other = GossipHarness.running(0, seed: 9)
        var question: [UInt8]?
        for _ in 0..<20 where question == nil {
            script.hear(1) { $0.load(LoadMessage(sequence: 1)) }
            for case .send(let payload, GossipHarness.address(30)) in script.pass(.milliseconds(200)) { question = payload }
        }
        let payload = try #require(question)
        #expect(payload.count > 1_000 && payload.count <= 1_100)
        // The receiver does not know the sender, but still returns its record within the request's size.
        let sender = MemberIdentity(name: "z", epoch: 1)
        let effects = other.step(.packet(payload: payload, sender: sender, source: GossipHarness.address(77)))
        #expect(effects.sent(to: GossipHarness.address(77)).contains(.member(other.machine.ownRecord)))
        #expect(effects.sizes.reduce(0, +) <= payload.count)
    }

    @Test func who_has_come_back_is_asked_for_what_was_missed() {
        var script = GossipHarness.running(2)
        script.step(.start(seeds: []))
        script.pass(.seconds(1))
        script.hear(2) { $0.member(GossipHarness.record(1, .dead, 0)) }
        let effects = script.hear(1) { $0.member(GossipHarness.record(1, .alive, 1)) }
        #expect(effects.exchanges.map(\.to) == [GossipHarness.address(1)])
        #expect(effects.exchanges.first?.request.first == .stateRequest(.all))
    }
}
