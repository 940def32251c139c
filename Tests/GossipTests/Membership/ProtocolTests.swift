import TestSupport
import Testing

@testable import Gossip

/// How nodes learn each other's protocol numbers.
@Suite struct ProtocolTests {
    private func load(_ number: UInt8, _ sequence: UInt64 = 1) -> LoadMessage {
        LoadMessage(protocolNumber: number, sequence: sequence, wantsRelay: true)
    }

    private func number(of index: Int, in script: GossipHarness) -> UInt8? {
        script.done.views.last?.members.first { $0.identity.name == "m\(index)" }?.protocolNumber
    }

    @Test(arguments: [1, 2, 128] as [UInt8], [false, true]) func a_number_rides_beside_the_flag(
        number: UInt8,
        wantsRelay: Bool
    ) {
        let part = LoadMessage(protocolNumber: number, sequence: 3, wantsRelay: wantsRelay)
        let payload = [UInt8].payload { $0.load(part) }
        #expect(DecodedGossipMessage.all(payload) == [.load(part)])
        // The flags follow the version, kind and length. The first release reads and sets only the lowest bit.
        #expect(payload[3] & 1 == (wantsRelay ? 1 : 0))
        #expect(payload[3] >> 1 == number - 1)
    }

    @Test func a_member_says_its_number_with_its_load_whoever_hands_that_on() {
        var script = GossipHarness.running(2)
        script.hear(1) { $0.load(load(2)) }
        #expect(number(of: 1, in: script) == 2)
        #expect(number(of: 2, in: script) == nil)
        var reader = PayloadReader(.payload { $0.load(load(3)) })
        _ = reader?.next()
        script.hear(1) { $0.relayedLoad(origin: GossipHarness.identity(2), body: reader?.body ?? []) }
        #expect(number(of: 2, in: script) == 3)
        // Repeating the number publishes no new view.
        #expect(script.hear(1) { $0.load(load(2, 2)) }.views.isEmpty)
    }

    @Test func all_understand_what_the_least_of_the_living_does() {
        var script = GossipHarness.running(0)
        #expect(script.machine.table.commonProtocol == GossipProtocol.own)
        script.hear(1) { $0.member(GossipHarness.record(1)) }
        // The member's protocol number is not known yet.
        #expect(script.done.views.last?.commonProtocol == 1)
        script.hear(1) { $0.load(load(GossipProtocol.own + 1)) }
        #expect(script.done.views.last?.commonProtocol == GossipProtocol.own)
        script.hear(2) { writer in
            writer.member(GossipHarness.record(2))
            writer.load(load(1))
        }
        #expect(script.done.views.last?.commonProtocol == 1)
        script.hear(2) { $0.member(GossipHarness.record(2, .left, 1)) }
        #expect(script.done.views.last?.commonProtocol == GossipProtocol.own)
    }

    @Test func a_later_process_of_a_member_says_its_number_anew() {
        var script = GossipHarness.running(1)
        script.hear(1) { $0.load(load(2)) }
        script.hear(1, epoch: 9) { $0.member(GossipHarness.record(1, epoch: 9)) }
        #expect(number(of: 1, in: script) == nil)
        script.hear(1, epoch: 9) { $0.load(load(1)) }
        #expect(number(of: 1, in: script) == 1)
    }

    @Test func a_transfer_tells_the_number_to_whom_packets_do_not_reach() {
        var script = GossipHarness.running(2)
        let (answer, _) = script.ask(1) { $0.flags(.stateRequest, 0) }
        #expect(answer?.first == .stateAnswer([]))
        #expect(number(of: 1, in: script) == GossipProtocol.own)
        // A request of the first release has no second byte.
        _ = script.ask(2) { writer in
            let mark = writer.begin(.stateRequest)
            writer.byte(0)
            writer.end(mark)
        }
        #expect(number(of: 2, in: script) == 1)
        // A TCP probe carries no protocol number.
        _ = script.ask(1) { $0.streamPing(.anyone) }
        #expect(number(of: 1, in: script) == GossipProtocol.own)
    }

    @Test func members_know_one_anothers_numbers_within_a_second() {
        var network = GossipTestNetwork(seed: 5)
        for index in 0..<5 { network.add("n\(index)", seeds: [0]) }
        network.isUDPBlocked = { $0 == 4 || $1 == 4 }
        let time = network.run(atMost: .seconds(20)) { network in
            network.nodes.allSatisfy { $0.view?.living.count == 5 && $0.view?.commonProtocol == GossipProtocol.own }
        }
        #expect(time != nil)
    }
}
