import TestSupport
import TestTraits
import Testing

@testable import Gossip

@Suite struct LinkTests {
    /// Three nodes that know one another.
    private func network() -> GossipTestNetwork {
        var network = GossipTestNetwork(seed: 11)
        for index in 0..<3 { network.add("n\(index)", seeds: [0]) }
        network.run(for: .seconds(2))
        return network
    }

    /// The link events that a node logged.
    private func notes(_ network: GossipTestNetwork, of index: Int) -> [GossipLogEvent] {
        network.nodes[index].notes.filter {
            switch $0 {
            case .blocked, .unblocked, .inboundTCPBlocked: true
            default: false
            }
        }
    }

    @Test(.long) func light_packet_loss_logs_nothing() {
        var network = network()
        network.loss = 0.05
        network.run(for: .seconds(300))
        for index in 0..<3 { #expect(notes(network, of: index) == []) }
    }

    @Test func blocked_tcp_is_logged_once_and_on_recovery() {
        var network = network()
        network.isTCPBlocked = { $0 == 2 || $1 == 2 }
        network.run(for: .seconds(90))
        let ids = network.nodes.map(\.identity)
        let own = notes(network, of: 2)
        #expect(
            own.contains(.blocked(.tcpBlocked, with: ids[0], isEverywhere: true))
                || own.contains(.blocked(.tcpBlocked, with: ids[1], isEverywhere: true))
        )
        #expect(own.count { if case .blocked = $0 { true } else { false } } == 1)
        #expect(own.count { if case .inboundTCPBlocked = $0 { true } else { false } } == 1)
        for index in 0..<2 {
            #expect(notes(network, of: index) == [.blocked(.tcpBlocked, with: ids[2], isEverywhere: false)])
            let blocked = network.nodes[index].view?.members.filter { !$0.linkFailures.isEmpty }
            #expect(blocked?.map(\.identity) == [ids[2]] && blocked?.first?.linkFailures == [.tcpBlocked])
        }
        network.isTCPBlocked = { _, _ in false }
        network.run(for: .seconds(30))
        for index in 0..<2 {
            #expect(notes(network, of: index).last == .unblocked(.tcpBlocked, with: ids[2]))
            #expect(network.nodes[index].view?.members.allSatisfy(\.linkFailures.isEmpty) == true)
        }
        #expect(notes(network, of: 2).count == 3)
    }

    @Test func a_node_whose_port_is_closed_for_tcp_hears_of_it_from_the_others() {
        var network = network()
        network.isTCPBlocked = { $1 == 2 }
        network.run(for: .seconds(90))
        let own = notes(network, of: 2)
        #expect(own.count == 1)
        #expect(
            own == [.inboundTCPBlocked(to: network.nodes[0].identity)]
                || own == [.inboundTCPBlocked(to: network.nodes[1].identity)]
        )
    }

    @Test func both_sides_log_a_partial_partition() {
        var network = network()
        let isBetween: (Int, Int) -> Bool = { $0 + $1 == 3 && $0 != 0 && $1 != 0 }
        (network.isUDPBlocked, network.isTCPBlocked) = (isBetween, isBetween)
        network.run(for: .seconds(30))
        let ids = network.nodes.map(\.identity)
        for (index, other) in [(0, nil), (1, ids[2]), (2, ids[1])] {
            let members = network.nodes[index].view?.members ?? []
            #expect(!members.contains { !$0.isLive })
            #expect(members.filter(\.isPartitioned).map(\.identity) == [other].compactMap(\.self))
        }
        (network.isUDPBlocked, network.isTCPBlocked) = ({ _, _ in false }, { _, _ in false })
        network.run(for: .seconds(15))
        for node in network.nodes { #expect(node.view?.members.contains(where: \.isPartitioned) == false) }
    }

    @Test func small_mtu_is_distinguished_from_a_firewall() {
        var network = network()
        network.maxPayload = { $0 == 2 || $1 == 2 ? 500 : .max }
        network.run(for: .seconds(60))
        let ids = network.nodes.map(\.identity)
        for index in 0..<2 {
            #expect(notes(network, of: index) == [.blocked(.largePacketsLost, with: ids[2], isEverywhere: false)])
        }
        let own = notes(network, of: 2)
        #expect(own.count == 1)
        #expect(
            own == [.blocked(.largePacketsLost, with: ids[0], isEverywhere: true)]
                || own == [.blocked(.largePacketsLost, with: ids[1], isEverywhere: true)]
        )
    }

    @Test func members_of_other_ip_versions_are_named_once() throws {
        var settings = GossipSettings()
        settings.ipVersions = .v4
        var harness = GossipHarness.running(0, settings: settings)
        var record = GossipHarness.record(1)
        record.address = try #require(PeerAddress(bytes: [0xFD] + [UInt8](repeating: 1, count: 15), port: 7_946))
        for _ in 0..<30 {
            harness.deliver(1) { $0.writeMember(record) }
            harness.advance(.seconds(1))
        }
        let failure = GossipLogEvent.blocked(.ipVersionMismatch, with: GossipHarness.identity(1), isEverywhere: false)
        #expect(harness.recorded.notes.count { $0 == failure } == 1)
    }

    @Test func only_members_can_report_a_closed_port() {
        var harness = GossipHarness.running(1)
        var record = harness.machine.localRecord
        record.isTCPBlocked = true
        harness.deliver(5) { $0.writeMember(record) }
        #expect(harness.recorded.notes == [])
        for _ in 0..<3 { harness.deliver(1) { $0.writeMember(record) } }
        #expect(harness.recorded.notes == [.inboundTCPBlocked(to: GossipHarness.identity(1))])
        #expect(harness.machine.localRecord.incarnation == 0)
    }
}
