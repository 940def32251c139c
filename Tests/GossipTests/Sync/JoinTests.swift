import TestSupport
import Testing

@testable import Gossip

@Suite struct JoinTests {
    private func response(_ write: (inout PayloadWriter) -> Void = { _ in }) -> [UInt8] {
        .payload { writer in
            writer.writeStateTransferHeader(.stateResponse, flags: 7)
            writer.writeMember(GossipHarness.record(1))
            write(&writer)
        }
    }

    @Test func without_seeds_a_node_is_joined_at_once() {
        var harness = GossipHarness()
        #expect(harness.step(.start(seeds: [])).contains(.joined))
    }

    @Test func a_node_that_is_its_only_seed_is_joined_at_once() {
        var harness = GossipHarness()
        #expect(harness.step(.start(seeds: [GossipHarness.address(0)])).contains(.joined))
    }

    @Test func a_node_that_finds_itself_at_every_seed_is_joined_and_looks_there_again() throws {
        var harness = GossipHarness()
        let exchange = try #require(harness.step(.start(seeds: [GossipHarness.address(9)])).exchanges.first)
        #expect(!harness.recorded.contains(.joined))
        let own = harness.machine.respond(now: harness.moment, request: [1], sender: GossipHarness.own).response
        #expect(own != nil)
        let effects = harness.step(.exchangeEnded(id: exchange.id, response: own, sender: GossipHarness.own))
        #expect(effects.contains(.joined) && effects.contains(.noPeersFound))
        // The address may be that of several nodes: a new connection leads to another one.
        let again = try #require(harness.advance(.seconds(2)).exchanges.first)
        #expect(again.to == GossipHarness.address(9) && again.request.first == .streamPing(.anyNode))
        let response = [UInt8].payload { $0.writeMember(GossipHarness.record(1)) }
        harness.step(.exchangeEnded(id: again.id, response: response, sender: GossipHarness.identity(1)))
        #expect(harness.state(1) == .alive)
    }

    @Test func seeds_are_tried_concurrently_and_indefinitely() {
        var harness = GossipHarness()
        let seeds = (1...8).map(GossipHarness.address)
        var joinExchanges = harness.step(.start(seeds: seeds)).exchanges
        #expect(joinExchanges.map(\.to) == Array(seeds[..<3]))
        #expect(joinExchanges.first?.request.first == .stateRequest(.all))
        #expect(joinExchanges.first?.request.dropFirst().first == .member(harness.machine.localRecord))
        // Dead seeds do not delay the others.
        joinExchanges += joining(harness.advance(.milliseconds(250)))
        #expect(joinExchanges.map(\.to) == seeds)
        #expect(joining(harness.advance(.seconds(1))).isEmpty)
        for _ in 0..<5 {
            for exchange in joinExchanges { harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil)) }
            joinExchanges = joining(harness.advance(.seconds(2)))
            #expect(joinExchanges.map(\.to) == seeds)
        }
        #expect(!harness.recorded.contains(.joined))
        #expect(harness.recorded.count { $0 == .noPeersFound } == 1)
    }

    @Test func a_node_is_alone_only_when_nobody_responded_for_a_while() throws {
        var settings = GossipHarness.settings
        settings.peerDiscoveryTimeout = .seconds(1)
        var harness = GossipHarness(settings: settings)
        var exchange = try #require(harness.step(.start(seeds: [GossipHarness.address(9)])).exchanges.first)
        // Refused at once: the other node may be about to start.
        harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil))
        #expect(!harness.recorded.contains(.noPeersFound))
        while harness.now < .seconds(1) {
            exchange = try #require(joining(harness.advance(.seconds(2)) { $0.isExchange }).first)
            harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil))
        }
        #expect(harness.recorded.contains(.noPeersFound) && !harness.recorded.contains(.joined))
        exchange = try #require(joining(harness.advance(.seconds(2))).first)
        harness.step(.exchangeEnded(id: exchange.id, response: response(), sender: GossipHarness.identity(1)))
        #expect(harness.recorded.contains(.joined))
    }

    @Test(arguments: [[], [GossipHarness.address(0)], [GossipHarness.address(9)]])
    func node_without_other_seeds_joins_the_member_that_finds_it(seeds: [PeerAddress]) throws {
        var settings = GossipHarness.settings
        settings.peerDiscoveryTimeout = .seconds(5)
        var harness = GossipHarness(settings: settings)
        harness.step(.start(seeds: seeds))
        let own = harness.machine.respond(now: harness.moment, request: [1], sender: GossipHarness.own).response
        /// Advances time while the seed address leads back to this node.
        func pass(_ time: Duration) -> [(id: UInt64, to: PeerAddress, request: [DecodedGossipMessage])] {
            var joinExchanges = joining(harness.advance(time))
            for exchange in joinExchanges where exchange.to == GossipHarness.address(9) {
                joinExchanges += joining(
                    harness.step(.exchangeEnded(id: exchange.id, response: own, sender: GossipHarness.own))
                )
            }
            return joinExchanges.filter { $0.to != GossipHarness.address(9) }
        }
        for exchange in joining(harness.recorded) {
            harness.step(.exchangeEnded(id: exchange.id, response: own, sender: GossipHarness.own))
        }
        for _ in 0..<30 { #expect(pass(.milliseconds(100)).isEmpty) }
        #expect(!harness.recorded.contains(.joined))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(1)) }
        var found: [(id: UInt64, to: PeerAddress, request: [DecodedGossipMessage])] = []
        while found.isEmpty, harness.now < .seconds(5) { found = pass(.milliseconds(100)) }
        let joinExchange = try #require(found.first)
        #expect(joinExchange.to == GossipHarness.address(1))
        let effects = harness.step(
            .exchangeEnded(id: joinExchange.id, response: response(), sender: GossipHarness.identity(1))
        )
        #expect(effects.contains(.joined) && !harness.recorded.contains(.noPeersFound))
    }

    @Test func silent_seed_does_not_prolong_the_discovery_timeout() {
        var settings = GossipHarness.settings
        settings.peerDiscoveryTimeout = .seconds(5)
        var harness = GossipHarness(settings: settings)
        harness.step(.start(seeds: (9...200).map { GossipHarness.address($0) }))
        harness.advance(.milliseconds(4_900))
        #expect(!harness.recorded.contains(.noPeersFound))
        harness.advance(.milliseconds(200))
        #expect(harness.recorded.contains(.noPeersFound))
    }

    @Test func undiscovered_node_starts_a_new_cluster() {
        var settings = GossipHarness.settings
        settings.peerDiscoveryTimeout = .seconds(5)
        var harness = GossipHarness(settings: settings)
        harness.step(.start(seeds: [GossipHarness.address(0)]))
        harness.advance(.milliseconds(4_900))
        #expect(!harness.recorded.contains(.joined))
        harness.advance(.milliseconds(200))
        #expect(harness.recorded.contains(.joined))
    }

    @Test(arguments: [false, true])
    func node_that_gets_only_replies_logs_that_it_is_unreachable(isReached: Bool) {
        var harness = GossipHarness.running(2)
        for second in 0..<30 {
            for index in 1...2 {
                harness.deliver(index) { writer in
                    writer.writeMember(GossipHarness.record(index))
                    if isReached, index == 2 { writer.writeLoadReport(LoadReportMessage(sequence: UInt64(second + 1))) }
                }
            }
            harness.advance(.seconds(1))
        }
        let notes = harness.recorded.notes.filter { if case .unreachable = $0 { true } else { false } }
        #expect(notes == (isReached ? [] : [.unreachable(at: GossipHarness.address(0))]))
    }

    /// Requests for the cluster's state.
    private func joining(_ effects: [GossipEffect]) -> [(id: UInt64, to: PeerAddress, request: [DecodedGossipMessage])]
    {
        // Seeds also get liveness probes, which are filtered out.
        effects.exchanges.filter { $0.request.first == .stateRequest(.all) }
    }

    @Test func where_all_seeds_are_down_a_node_joins_through_a_member_that_found_it() throws {
        var harness = GossipHarness()
        var exchange = try #require(harness.step(.start(seeds: [GossipHarness.address(9)])).exchanges.first)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(1)) }
        exchange = try #require(
            harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil)).exchanges.first
        )
        #expect(exchange.to == GossipHarness.address(1))
        #expect(exchange.request.first == .stateRequest(.all))
        // The member is tried once per round. After a delay, the seed is tried again.
        #expect(harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil)).exchanges.isEmpty)
        exchange = try #require(
            harness.advance(.seconds(2)).exchanges.first { $0.request.first == .stateRequest(.all) }
        )
        #expect(exchange.to == GossipHarness.address(9))
        exchange = try #require(
            harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil)).exchanges.first
        )
        #expect(exchange.to == GossipHarness.address(1))
        let effects = harness.step(
            .exchangeEnded(id: exchange.id, response: response(), sender: GossipHarness.identity(1))
        )
        #expect(effects.contains(.joined))
    }

    @Test func first_response_is_merged_and_its_members_are_notified() throws {
        var harness = GossipHarness()
        let exchange = try #require(harness.step(.start(seeds: [GossipHarness.address(1)])).exchanges.first)
        let key = BackendKey(rawValue: 4)
        let healthReport = HealthReport(key: key, isUp: false, consecutiveResults: 3, ageMilliseconds: 700)
        let backendOverride = BackendOverride(
            subject: .init(pool: "p", backend: "b", property: .drain),
            value: 1,
            time: HybridTime(milliseconds: GossipHarness.wallStart - 5),
            originNodeName: "m2"
        )
        let payload = response { writer in
            writer.writeMember(GossipHarness.record(2))
            writer.writeMember(GossipHarness.record(3, .dead, 4))
            writer.override(backendOverride)
            _ = writer.writeHealthReports([healthReport], of: GossipHarness.identity(2))
            _ = writer.writeHealthReports([healthReport], of: GossipHarness.identity(3))
        }
        let effects = harness.step(
            .exchangeEnded(id: exchange.id, response: payload, sender: GossipHarness.identity(1))
        )
        #expect(effects.count { $0 == .joined } == 1)
        #expect(effects.healthReports == [GossipHarness.identity(2): [healthReport]])
        #expect(effects.views.last?.overrides == [backendOverride])
        #expect(effects.kept == [[backendOverride]])
        #expect([harness.state(1), harness.state(2), harness.state(3)] == [.alive, .alive, .dead])
        for index in 1...2 { #expect(effects.sent(to: index).contains(.member(harness.machine.localRecord))) }
        harness.advance(.seconds(3))
        #expect(harness.recorded.count { $0 == .joined } == 1)
    }

    @Test func malformed_response_is_a_failed_join() throws {
        for payload: [UInt8] in [[], [9], [1], [1, 11, 200, 7], .payload { $0.writeMember(GossipHarness.record(1)) }] {
            var harness = GossipHarness()
            let exchange = try #require(harness.step(.start(seeds: [GossipHarness.address(1)])).exchanges.first)
            let event = GossipEvent.exchangeEnded(id: exchange.id, response: payload, sender: GossipHarness.identity(1))
            harness.step(event)
            #expect(!harness.recorded.contains(.joined))
            harness.advance(.seconds(3))
            #expect(harness.recorded.exchanges.count >= 2)
        }
    }

    @Test func join_request_also_joins_the_receiver() {
        var harness = GossipHarness()
        harness.step(.start(seeds: [GossipHarness.address(1)]))
        let (response, effects) = harness.sendRequest(1) { writer in
            writer.writeStateTransferHeader(.stateRequest, flags: 7)
            writer.writeMember(GossipHarness.record(1))
        }
        #expect(effects.contains(.joined))
        #expect(response?.first == .stateResponse(.all))
        #expect(response?.contains(.member(harness.machine.localRecord)) == true)
        #expect(response?.contains(.member(GossipHarness.record(1))) == true)
    }

    @Test func new_seeds_are_contacted_at_once_when_the_old_ones_led_nowhere() {
        var harness = GossipHarness()
        let first = harness.step(.start(seeds: [GossipHarness.address(1)])).exchanges
        harness.step(.exchangeEnded(id: first[0].id, response: nil, sender: nil))
        #expect(harness.step(.seeds([GossipHarness.address(5)])).exchanges.map(\.to) == [GossipHarness.address(5)])
    }

    @Test func idle_machine_sends_nothing() {
        var harness = GossipHarness()
        #expect(harness.deliver(1) { $0.writeMember(GossipHarness.record(1)) } == [])
        #expect(harness.step(.timer) == [])
        #expect(harness.sendRequest(1) { $0.writeStateTransferHeader(.stateRequest, flags: 7) }.response == nil)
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
        let time = network.run(atMost: .seconds(8)) { $0.isConverged && $0.nodes.allSatisfy(\.isJoined) }
        #expect(time != nil)
    }
}
