import Testing

@testable import Gossip

/// DNS lookups through peers.
@Suite struct PeerAssistedNameResolverTests {
    private let current = GossipProtocolVersion.current
    private let app = PeerServiceDiscoveryResult.Query(.addresses, of: "app")
    private let web = PeerServiceDiscoveryResult.Query(.services, of: "_http._tcp.web")

    private func list(_ last: UInt8, age: Int64) -> PeerServiceDiscoveryResult {
        PeerServiceDiscoveryResult(age: .seconds(age), addresses: [[10, 0, 0, last]])
    }

    /// Encodes a response with these lookup results.
    private func response(_ lists: [PeerServiceDiscoveryResult.Query: PeerServiceDiscoveryResult]) -> [UInt8] {
        .payload { writer in for (query, list) in lists { writer.writeServiceDiscoveryResponse(list, to: query) }
        }
    }

    @Test func lookup_result_round_trips() {
        let service = PeerServiceDiscoveryResult.SRVEntry(
            target: "a.b",
            port: .max,
            priority: 1,
            weight: 0,
            addresses: [[1, 2, 3, 4]]
        )
        let list = PeerServiceDiscoveryResult(
            age: .milliseconds(70_001),
            addresses: [[10, 0, 0, 1], [UInt8](repeating: 7, count: 16)],
            services: [service, .init(target: "", port: 0, priority: 0, weight: 0)],
            backendListBody: Array("- app:80".utf8)
        )
        var reader = PayloadReader(.payload { $0.writeServiceDiscoveryResponse(list, to: web) })
        _ = reader?.nextMessageKind()
        #expect(reader?.readServiceDiscoveryQuery() == web)
        #expect(reader?.readServiceDiscoveryResult() == list)
    }

    @Test func lookups_are_batched_and_the_freshest_result_wins() throws {
        var harness = GossipHarness.running(announcing: current, nil, current, current, current, nil)
        harness.step(.resolveName(app))
        harness.step(.resolveName(web))
        harness.step(.resolveName(app))
        let exchanges = harness.advance(.milliseconds(20)).exchanges
        #expect(exchanges.count == 3)
        for exchange in exchanges {
            #expect(![GossipHarness.address(2), GossipHarness.address(6)].contains(exchange.to))
            #expect(exchange.request.filter(\.isNameRequest) == [.nameRequest(app), .nameRequest(web)])
        }
        let responses = [
            [app: list(1, age: 50)], [app: list(2, age: 3), web: list(9, age: 7)], [app: list(3, age: 20)],
        ]
        var effects: [GossipEffect] = []
        for (exchange, lists) in zip(exchanges, responses) {
            #expect(effects.found.isEmpty)
            let index = try #require((1...6).first { GossipHarness.address($0) == exchange.to })
            effects = harness.step(
                .exchangeEnded(id: exchange.id, response: response(lists), sender: GossipHarness.identity(index))
            )
        }
        #expect(effects.found == [app: list(2, age: 3), web: list(9, age: 7)])
        #expect(harness.machine.peerResolver.nextStepAt == nil)
    }

    @Test func unresolved_names_go_to_more_members_up_to_the_limit() {
        var harness = GossipHarness.running(14)
        for index in 1...14 { harness.deliver(index) { $0.writeLoadReport(LoadReportMessage(sequence: 1)) } }
        harness.step(.resolveName(app))
        var queriedPeers: [PeerAddress] = []
        var effects = harness.advance(.milliseconds(20))
        while effects.found.isEmpty, queriedPeers.count < 20 {
            let exchanges = effects.exchanges.filter { $0.request.contains(where: \.isNameRequest) }
            #expect(exchanges.count == 3)
            queriedPeers += exchanges.map(\.to)
            effects = []
            for exchange in exchanges {
                effects += harness.step(.exchangeEnded(id: exchange.id, response: nil, sender: nil))
            }
        }
        #expect(queriedPeers.count == 9 && Set(queriedPeers).count == 9)
        #expect(effects.found == [app: nil])
    }

    @Test func a_member_that_does_not_respond_is_not_waited_for() throws {
        var harness = GossipHarness.running(announcing: current, current)
        harness.step(.resolveName(app))
        let exchanges = harness.advance(.milliseconds(20)).exchanges
        let index = try #require((1...2).first { GossipHarness.address($0) == exchanges[0].to })
        let payload = response([app: list(1, age: 50)])
        let effects = harness.step(
            .exchangeEnded(id: exchanges[0].id, response: payload, sender: GossipHarness.identity(index))
        )
        #expect(effects.found.isEmpty)
        #expect(harness.advance(.seconds(1)).found == [app: list(1, age: 50)])
    }

    @Test func the_last_member_is_waited_for() {
        var harness = GossipHarness.running(announcing: current)
        harness.step(.resolveName(app))
        let exchanges = harness.advance(.milliseconds(20)).exchanges
        harness.step(.resolveName(web))
        #expect(harness.advance(.milliseconds(1_500)).found == [:])
        let payload = response([app: list(1, age: 50)])
        let effects = harness.step(
            .exchangeEnded(id: exchanges[0].id, response: payload, sender: GossipHarness.identity(1))
        )
        #expect(effects.found == [app: list(1, age: 50)])
        // The member then receives the next query.
        #expect(effects.exchanges.map(\.request).first?.first == .nameRequest(web))
    }

    @Test func lookup_fails_fast_without_capable_members() {
        var harness = GossipHarness.running(announcing: nil)
        harness.step(.resolveName(app))
        #expect(harness.advance(.milliseconds(20)).found == [app: nil])
        harness.step(.leave)
        #expect(harness.step(.resolveName(app)).found == [app: nil])
    }

    @Test func member_returns_only_names_it_resolved() throws {
        var harness = GossipHarness.running(1)
        let known = [app: list(1, age: 4)]
        let request = [UInt8].payload { writer in
            writer.writeServiceDiscoveryRequest(app)
            writer.writeServiceDiscoveryRequest(web)
        }
        let response = harness.machine.respond(
            now: harness.moment,
            request: request,
            sender: GossipHarness.identity(1)
        ) { known[$0] }.response
        let messages = DecodedGossipMessage.all(try #require(response))
        #expect(messages == [.member(harness.machine.localRecord), .nameResponse(app, list(1, age: 4))])
    }
}

extension DecodedGossipMessage {
    fileprivate var isNameRequest: Bool { if case .nameRequest = self { true } else { false } }
}

extension [GossipEffect] {
    /// The completed lookups, without the members that responded.
    fileprivate var found: [PeerServiceDiscoveryResult.Query: PeerServiceDiscoveryResult?] {
        reduce(into: [:]) { found, effect in
            guard case .resolved(let query, var list) = effect else { return }
            list?.memberName = nil
            found.updateValue(list, forKey: query)
        }
    }
}
