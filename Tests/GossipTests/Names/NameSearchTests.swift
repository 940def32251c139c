import Testing

@testable import Gossip

/// DNS lookups through peers.
@Suite struct PeerResolverTests {
    private let app = PeerLookupResult.Question(.addresses, of: "app")
    private let web = PeerLookupResult.Question(.services, of: "_http._tcp.web")

    /// A running node whose peers have announced these protocol numbers.
    private func running(understanding numbers: UInt8...) -> GossipHarness {
        var script = GossipHarness.running(numbers.count)
        for (index, number) in numbers.enumerated() {
            script.hear(index + 1) { $0.load(LoadMessage(protocolNumber: number, sequence: 1)) }
        }
        script.done = []
        return script
    }

    private func list(_ last: UInt8, age: Int64) -> PeerLookupResult {
        PeerLookupResult(age: .seconds(age), addresses: [[10, 0, 0, last]])
    }

    /// Encodes a response with these lookup results.
    private func answer(_ lists: [PeerLookupResult.Question: PeerLookupResult]) -> [UInt8] {
        .payload { writer in for (question, list) in lists { writer.nameAnswer(list, to: question) } }
    }

    @Test func a_list_comes_back_as_it_was() {
        let service = PeerLookupResult.Service(target: "a.b", port: .max, priority: 1, weight: 0, addresses: [[1, 2, 3, 4]])
        let list = PeerLookupResult(
            age: .milliseconds(70_001),
            addresses: [[10, 0, 0, 1], [UInt8](repeating: 7, count: 16)],
            services: [service, .init(target: "", port: 0, priority: 0, weight: 0)],
            text: Array("- app:80".utf8)
        )
        var reader = PayloadReader(.payload { $0.nameAnswer(list, to: web) })
        _ = reader?.next()
        #expect(reader?.nameQuestion() == web)
        #expect(reader?.nameList() == list)
    }

    @Test func all_names_of_a_moment_go_to_few_members_that_know_the_question_and_the_youngest_answer_counts() throws {
        var script = running(understanding: 5, 4, 5, 5, 5, 3)
        script.step(.findName(app))
        script.step(.findName(web))
        script.step(.findName(app))
        let exchanges = script.pass(.milliseconds(20)).exchanges
        #expect(exchanges.count == 3)
        for exchange in exchanges {
            #expect(![GossipHarness.address(2), GossipHarness.address(6)].contains(exchange.to))
            #expect(exchange.request.filter(\.isNameRequest) == [.nameRequest(app), .nameRequest(web)])
        }
        let answers = [
            [app: list(1, age: 50)], [app: list(2, age: 3), web: list(9, age: 7)], [app: list(3, age: 20)],
        ]
        var effects: [GossipEffect] = []
        for (exchange, lists) in zip(exchanges, answers) {
            #expect(effects.found.isEmpty)
            let index = try #require((1...6).first { GossipHarness.address($0) == exchange.to })
            effects = script.step(
                .exchangeEnded(id: exchange.id, answer: answer(lists), sender: GossipHarness.identity(index))
            )
        }
        #expect(effects.found == [app: list(2, age: 3), web: list(9, age: 7)])
        #expect(script.machine.names.dueAt == nil)
    }

    @Test func what_the_first_do_not_know_is_asked_of_others_until_enough_were_asked() {
        var script = GossipHarness.running(14)
        for index in 1...14 { script.hear(index) { $0.load(LoadMessage(sequence: 1)) } }
        script.step(.findName(app))
        var asked: [PeerAddress] = []
        var effects = script.pass(.milliseconds(20))
        while effects.found.isEmpty, asked.count < 20 {
            let exchanges = effects.exchanges.filter { $0.request.contains(where: \.isNameRequest) }
            #expect(exchanges.count == 3)
            asked += exchanges.map(\.to)
            effects = []
            for exchange in exchanges {
                effects += script.step(.exchangeEnded(id: exchange.id, answer: nil, sender: nil))
            }
        }
        #expect(asked.count == 9 && Set(asked).count == 9)
        #expect(effects.found == [app: nil])
    }

    @Test func a_member_that_does_not_answer_is_not_waited_for() throws {
        var script = running(understanding: 5, 5)
        script.step(.findName(app))
        let exchanges = script.pass(.milliseconds(20)).exchanges
        let index = try #require((1...2).first { GossipHarness.address($0) == exchanges[0].to })
        let payload = answer([app: list(1, age: 50)])
        let effects = script.step(
            .exchangeEnded(id: exchanges[0].id, answer: payload, sender: GossipHarness.identity(index))
        )
        #expect(effects.found.isEmpty)
        #expect(script.pass(.seconds(1)).found == [app: list(1, age: 50)])
    }

    @Test func the_last_member_is_waited_for() {
        var script = running(understanding: 5)
        script.step(.findName(app))
        let exchanges = script.pass(.milliseconds(20)).exchanges
        script.step(.findName(web))
        #expect(script.pass(.milliseconds(1_500)).found == [:])
        let payload = answer([app: list(1, age: 50)])
        let effects = script.step(.exchangeEnded(id: exchanges[0].id, answer: payload, sender: GossipHarness.identity(1)))
        #expect(effects.found == [app: list(1, age: 50)])
        // The member then receives the next query.
        #expect(effects.exchanges.map(\.request).first?.first == .nameRequest(web))
    }

    @Test func where_nobody_can_be_asked_that_is_known_at_once() {
        var script = running(understanding: 4)
        script.step(.findName(app))
        #expect(script.pass(.milliseconds(20)).found == [app: nil])
        script.step(.leave)
        #expect(script.step(.findName(app)).found == [app: nil])
    }

    @Test func a_member_tells_what_it_has_found_out_and_nothing_else() throws {
        var script = GossipHarness.running(1)
        let known = [app: list(1, age: 4)]
        let request = [UInt8].payload { writer in
            writer.nameRequest(app)
            writer.nameRequest(web)
        }
        let answer = script.machine.answer(
            now: script.moment,
            request: request,
            sender: GossipHarness.identity(1)
        ) { known[$0] }.answer
        let said = DecodedGossipMessage.all(try #require(answer))
        #expect(said == [.member(script.machine.ownRecord), .nameAnswer(app, list(1, age: 4))])
    }
}

extension DecodedGossipMessage {
    fileprivate var isNameRequest: Bool { if case .nameRequest = self { true } else { false } }
}

extension [GossipEffect] {
    /// The completed lookups.
    fileprivate var found: [PeerLookupResult.Question: PeerLookupResult?] {
        reduce(into: [:]) { if case .found(let question, let list) = $1 { $0.updateValue(list, forKey: question) } }
    }
}
