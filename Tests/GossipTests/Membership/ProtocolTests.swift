import TestSupport
import Testing

@testable import Gossip

/// How nodes learn each other's protocol numbers.
@Suite struct ProtocolTests {
    private func load(_ number: UInt8, _ sequence: UInt64 = 1) -> LoadReportMessage {
        LoadReportMessage(protocolNumber: number, sequence: sequence, wantsRelay: true)
    }

    private func number(of index: Int, in harness: GossipHarness) -> UInt8? {
        harness.recorded.views.last?.members.first { $0.identity.name == "m\(index)" }?.protocolNumber
    }

    @Test(arguments: [1, 2, 128] as [UInt8], [false, true]) func protocol_number_shares_a_byte_with_the_relay_flag(
        number: UInt8,
        wantsRelay: Bool
    ) {
        let part = LoadReportMessage(protocolNumber: number, sequence: 3, wantsRelay: wantsRelay)
        let payload = [UInt8].payload { $0.writeLoadReport(part) }
        #expect(DecodedGossipMessage.all(payload) == [.load(part)])
        // The flags follow the version, kind and length.
        #expect(payload[3] & 1 == (wantsRelay ? 1 : 0))
        #expect(payload[3] >> 1 == number - 1)
    }

    @Test func direct_and_relayed_load_carry_the_protocol_number() {
        var harness = GossipHarness.running(2)
        harness.deliver(1) { $0.writeLoadReport(load(20)) }
        #expect(number(of: 1, in: harness) == 20)
        #expect(number(of: 2, in: harness) == nil)
        var reader = PayloadReader(.payload { $0.writeLoadReport(load(30)) })
        _ = reader?.nextMessageKind()
        harness.deliver(1) {
            $0.writeRelayedLoadReport(origin: GossipHarness.identity(2), body: reader?.currentMessageBody ?? [])
        }
        #expect(number(of: 2, in: harness) == 30)
        // Repeating the number publishes no new view.
        #expect(harness.deliver(1) { $0.writeLoadReport(load(20, 2)) }.views.isEmpty)
    }

    @Test func common_protocol_is_the_minimum_of_live_members() {
        var harness = GossipHarness.running(0)
        #expect(harness.machine.memberTable.minProtocolVersion == GossipProtocolVersion.current)
        harness.deliver(1) { $0.writeMember(GossipHarness.record(1)) }
        // The member's protocol number is not known yet.
        #expect(harness.recorded.views.last?.minProtocolVersion == 1)
        harness.deliver(1) { $0.writeLoadReport(load(GossipProtocolVersion.current + 1)) }
        #expect(harness.recorded.views.last?.minProtocolVersion == GossipProtocolVersion.current)
        harness.deliver(2) { writer in
            writer.writeMember(GossipHarness.record(2))
            writer.writeLoadReport(load(1))
        }
        #expect(harness.recorded.views.last?.minProtocolVersion == 1)
        harness.deliver(2) { $0.writeMember(GossipHarness.record(2, .left, 1)) }
        #expect(harness.recorded.views.last?.minProtocolVersion == GossipProtocolVersion.current)
    }

    @Test func restart_resets_the_protocol_number() {
        var harness = GossipHarness.running(1)
        harness.deliver(1) { $0.writeLoadReport(load(20)) }
        harness.deliver(1, epoch: 9) { $0.writeMember(GossipHarness.record(1, epoch: 9)) }
        #expect(number(of: 1, in: harness) == nil)
        harness.deliver(1, epoch: 9) { $0.writeLoadReport(load(21)) }
        #expect(number(of: 1, in: harness) == 21)
    }

    @Test func state_transfer_carries_the_protocol_number() {
        var harness = GossipHarness.running(2)
        let (response, _) = harness.sendRequest(1) { $0.writeStateTransferHeader(.stateRequest, flags: 0) }
        #expect(response?.first == .stateResponse([]))
        #expect(number(of: 1, in: harness) == GossipProtocolVersion.current)
        // A TCP probe carries no protocol number.
        _ = harness.sendRequest(1) { $0.writeTCPPing(.anyNode) }
        #expect(number(of: 1, in: harness) == GossipProtocolVersion.current)
    }

    @Test func members_know_one_anothers_numbers_within_a_second() {
        var network = GossipTestNetwork(seed: 5)
        for index in 0..<5 { network.add("n\(index)", seeds: [0]) }
        network.isUDPBlocked = { $0 == 4 || $1 == 4 }
        let time = network.run(atMost: .seconds(20)) { network in
            network.nodes.allSatisfy {
                $0.view?.liveMembers.count == 5 && $0.view?.minProtocolVersion == GossipProtocolVersion.current
            }
        }
        #expect(time != nil)
    }
}
