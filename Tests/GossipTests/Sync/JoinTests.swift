import TestSupport
import Testing

@testable import Gossip

@Suite struct JoinTests {
    private func answer(_ write: (inout PayloadWriter) -> Void = { _ in }) -> [UInt8] {
        .payload { writer in
            writer.flags(.stateAnswer, 7)
            writer.member(GossipHarness.record(1))
            write(&writer)
        }
    }

    @Test func without_seeds_a_node_is_joined_at_once() {
        var script = GossipHarness()
        #expect(script.step(.start(seeds: [])).contains(.joined))
    }

    @Test func a_node_that_is_its_only_seed_is_joined_at_once() {
        var script = GossipHarness()
        #expect(script.step(.start(seeds: [GossipHarness.address(0)])).contains(.joined))
    }

    @Test func a_node_that_finds_itself_at_every_seed_is_joined_and_looks_there_again() throws {
        var script = GossipHarness()
        let exchange = try #require(script.step(.start(seeds: [GossipHarness.address(9)])).exchanges.first)
        #expect(!script.done.contains(.joined))
        let own = script.machine.answer(now: script.moment, request: [1], sender: GossipHarness.own).answer
        #expect(own != nil)
        let effects = script.step(.exchangeEnded(id: exchange.id, answer: own, sender: GossipHarness.own))
        #expect(effects.contains(.joined) && effects.contains(.alone))
        // The address may be that of several nodes: a new connection leads to another one.
        let again = try #require(script.pass(.seconds(2)).exchanges.first)
        #expect(again.to == GossipHarness.address(9) && again.request.first == .streamPing(.anyone))
        let answer = [UInt8].payload { $0.member(GossipHarness.record(1)) }
        script.step(.exchangeEnded(id: again.id, answer: answer, sender: GossipHarness.identity(1)))
        #expect(script.state(1) == .alive)
    }

    @Test func seeds_are_asked_beside_one_another_and_again_for_ever() {
        var script = GossipHarness()
        let seeds = (1...8).map(GossipHarness.address)
        var asked = script.step(.start(seeds: seeds)).exchanges
        #expect(asked.map(\.to) == Array(seeds[..<3]))
        #expect(asked.first?.request.first == .stateRequest(.all))
        #expect(asked.first?.request.dropFirst().first == .member(script.machine.ownRecord))
        // Dead seeds do not delay the others.
        asked += joining(script.pass(.milliseconds(250)))
        #expect(asked.map(\.to) == seeds)
        #expect(joining(script.pass(.seconds(1))).isEmpty)
        for _ in 0..<5 {
            for exchange in asked { script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil)) }
            asked = joining(script.pass(.seconds(2)))
            #expect(asked.map(\.to) == seeds)
        }
        #expect(!script.done.contains(.joined))
        #expect(script.done.count { $0 == .alone } == 1)
    }

    @Test func a_node_is_alone_only_when_nobody_answered_for_a_while() throws {
        var settings = GossipHarness.settings
        settings.findTime = .seconds(1)
        var script = GossipHarness(settings: settings)
        var exchange = try #require(script.step(.start(seeds: [GossipHarness.address(9)])).exchanges.first)
        // Refused at once: the other node may be about to start.
        script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil))
        #expect(!script.done.contains(.alone))
        while script.now < .seconds(1) {
            exchange = try #require(joining(script.pass(.seconds(2)) { $0.isExchange }).first)
            script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil))
        }
        #expect(script.done.contains(.alone) && !script.done.contains(.joined))
        exchange = try #require(joining(script.pass(.seconds(2))).first)
        script.step(.exchangeEnded(id: exchange.id, answer: answer(), sender: GossipHarness.identity(1)))
        #expect(script.done.contains(.joined))
    }

    @Test(arguments: [[], [GossipHarness.address(0)], [GossipHarness.address(9)]])
    func who_leads_to_itself_alone_waits_to_be_found_and_asks_who_found_it(seeds: [PeerAddress]) throws {
        var settings = GossipHarness.settings
        settings.findTime = .seconds(5)
        var script = GossipHarness(settings: settings)
        script.step(.start(seeds: seeds))
        let own = script.machine.answer(now: script.moment, request: [1], sender: GossipHarness.own).answer
        /// Advances time while the seed address leads back to this node.
        func pass(_ time: Duration) -> [(id: UInt64, to: PeerAddress, request: [DecodedGossipMessage])] {
            var asked = joining(script.pass(time))
            for exchange in asked where exchange.to == GossipHarness.address(9) {
                asked += joining(script.step(.exchangeEnded(id: exchange.id, answer: own, sender: GossipHarness.own)))
            }
            return asked.filter { $0.to != GossipHarness.address(9) }
        }
        for exchange in joining(script.done) {
            script.step(.exchangeEnded(id: exchange.id, answer: own, sender: GossipHarness.own))
        }
        for _ in 0..<30 { #expect(pass(.milliseconds(100)).isEmpty) }
        #expect(!script.done.contains(.joined))
        script.hear(1) { $0.member(GossipHarness.record(1)) }
        var found: [(id: UInt64, to: PeerAddress, request: [DecodedGossipMessage])] = []
        while found.isEmpty, script.now < .seconds(5) { found = pass(.milliseconds(100)) }
        let asked = try #require(found.first)
        #expect(asked.to == GossipHarness.address(1))
        let effects = script.step(.exchangeEnded(id: asked.id, answer: answer(), sender: GossipHarness.identity(1)))
        #expect(effects.contains(.joined) && !script.done.contains(.alone))
    }

    @Test func who_is_found_by_nobody_is_the_first_of_its_cluster() {
        var settings = GossipHarness.settings
        settings.findTime = .seconds(5)
        var script = GossipHarness(settings: settings)
        script.step(.start(seeds: [GossipHarness.address(0)]))
        script.pass(.milliseconds(4_900))
        #expect(!script.done.contains(.joined))
        script.pass(.milliseconds(200))
        #expect(script.done.contains(.joined))
    }

    @Test(arguments: [false, true])
    func a_node_that_hears_answers_alone_notes_that_nobody_reaches_it(isReached: Bool) {
        var script = GossipHarness.running(2)
        for second in 0..<30 {
            for index in 1...2 {
                script.hear(index) { writer in
                    writer.member(GossipHarness.record(index))
                    if isReached, index == 2 { writer.load(LoadMessage(sequence: UInt64(second + 1))) }
                }
            }
            script.pass(.seconds(1))
        }
        let notes = script.done.notes.filter { if case .unreached = $0 { true } else { false } }
        #expect(notes == (isReached ? [] : [.unreached(at: GossipHarness.address(0))]))
    }

    /// Requests for the cluster's state.
    private func joining(_ effects: [GossipEffect]) -> [(id: UInt64, to: PeerAddress, request: [DecodedGossipMessage])] {
        // Seeds also get liveness probes, which are filtered out.
        effects.exchanges.filter { $0.request.first == .stateRequest(.all) }
    }

    @Test func where_all_seeds_are_down_a_node_joins_through_a_member_that_found_it() throws {
        var script = GossipHarness()
        var exchange = try #require(script.step(.start(seeds: [GossipHarness.address(9)])).exchanges.first)
        script.hear(1) { $0.member(GossipHarness.record(1)) }
        exchange = try #require(
            script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil)).exchanges.first
        )
        #expect(exchange.to == GossipHarness.address(1))
        #expect(exchange.request.first == .stateRequest(.all))
        // The member is tried once per round. After a delay, the seed is tried again.
        #expect(script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil)).exchanges.isEmpty)
        exchange = try #require(
            script.pass(.seconds(2)).exchanges.first { $0.request.first == .stateRequest(.all) }
        )
        #expect(exchange.to == GossipHarness.address(9))
        exchange = try #require(
            script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil)).exchanges.first
        )
        #expect(exchange.to == GossipHarness.address(1))
        let effects = script.step(.exchangeEnded(id: exchange.id, answer: answer(), sender: GossipHarness.identity(1)))
        #expect(effects.contains(.joined))
    }

    @Test func the_first_answer_is_merged_and_everybody_in_it_is_greeted() throws {
        var script = GossipHarness()
        let exchange = try #require(script.step(.start(seeds: [GossipHarness.address(1)])).exchanges.first)
        let key = BackendKey(rawValue: 4)
        let opinion = HealthReport(key: key, isUp: false, streak: 3, ageMilliseconds: 700)
        let decision = BackendOverride(
            subject: .init(pool: "p", backend: "b", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: GossipHarness.wallStart - 5),
            origin: "m2"
        )
        let payload = answer { writer in
            writer.member(GossipHarness.record(2))
            writer.member(GossipHarness.record(3, .dead, 4))
            writer.override(decision)
            _ = writer.opinions([opinion], of: GossipHarness.identity(2))
            _ = writer.opinions([opinion], of: GossipHarness.identity(3))
        }
        let effects = script.step(.exchangeEnded(id: exchange.id, answer: payload, sender: GossipHarness.identity(1)))
        #expect(effects.count { $0 == .joined } == 1)
        #expect(effects.opinions == [GossipHarness.identity(2): [opinion]])
        #expect(effects.views.last?.decisions == [decision])
        #expect(effects.kept == [[decision]])
        #expect([script.state(1), script.state(2), script.state(3)] == [.alive, .alive, .dead])
        for index in 1...2 { #expect(effects.sent(to: index).contains(.member(script.machine.ownRecord))) }
        script.pass(.seconds(3))
        #expect(script.done.count { $0 == .joined } == 1)
    }

    @Test func an_answer_that_makes_no_sense_is_no_answer() throws {
        for payload: [UInt8] in [[], [9], [1], [1, 11, 200, 7], .payload { $0.member(GossipHarness.record(1)) }] {
            var script = GossipHarness()
            let exchange = try #require(script.step(.start(seeds: [GossipHarness.address(1)])).exchanges.first)
            let event = GossipEvent.exchangeEnded(id: exchange.id, answer: payload, sender: GossipHarness.identity(1))
            script.step(event)
            #expect(!script.done.contains(.joined))
            script.pass(.seconds(3))
            #expect(script.done.exchanges.count >= 2)
        }
    }

    @Test func who_is_asked_by_a_joiner_has_the_joiners_state_and_is_joined_too() {
        var script = GossipHarness()
        script.step(.start(seeds: [GossipHarness.address(1)]))
        let (answer, effects) = script.ask(1) { writer in
            writer.flags(.stateRequest, 7)
            writer.member(GossipHarness.record(1))
        }
        #expect(effects.contains(.joined))
        #expect(answer?.first == .stateAnswer(.all))
        #expect(answer?.contains(.member(script.machine.ownRecord)) == true)
        #expect(answer?.contains(.member(GossipHarness.record(1))) == true)
    }

    @Test func new_seeds_are_asked_at_once_when_the_old_ones_led_nowhere() {
        var script = GossipHarness()
        let first = script.step(.start(seeds: [GossipHarness.address(1)])).exchanges
        script.step(.exchangeEnded(id: first[0].id, answer: nil, sender: nil))
        #expect(script.step(.seeds([GossipHarness.address(5)])).exchanges.map(\.to) == [GossipHarness.address(5)])
    }

    @Test func before_the_start_nothing_is_said() {
        var script = GossipHarness()
        #expect(script.hear(1) { $0.member(GossipHarness.record(1)) } == [])
        #expect(script.step(.timer) == [])
        #expect(script.ask(1) { $0.flags(.stateRequest, 7) }.answer == nil)
    }

    @Test(arguments: 1...6) func nodes_may_start_in_any_order(seed: UInt64) {
        var network = GossipTestNetwork(seed: seed)
        network.loss = 0.1
        // All seeds are down at first.
        network.add("late-1", seeds: [2, 3])
        network.run(for: .seconds(7))
        network.add("late-2", seeds: [2, 3])
        network.run(for: .seconds(3))
        #expect(network.nodes.allSatisfy { !$0.isJoined })
        network.add("seed-1", seeds: [2, 3])
        network.add("seed-2", seeds: [2, 3])
        let time = network.run(atMost: .seconds(8)) { $0.isWhole && $0.nodes.allSatisfy(\.isJoined) }
        #expect(time != nil)
    }
}
