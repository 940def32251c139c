import TestSupport
import Testing

@testable import Gossip

@Suite struct AddressTests {
    private static let six = PeerAddress(bytes: [0xFD] + [UInt8](repeating: 1, count: 15), port: 7_946)

    /// A record for `m1` with its usual address and an IPv6 one.
    private static func record(_ incarnation: UInt64 = 0, others: [PeerAddress]? = [AddressTests.six].compactMap { $0 })
        -> MemberRecord
    {
        var record = GossipHarness.record(1, .alive, incarnation)
        record.alternateAddresses = others
        return record
    }

    private static func settings(_ versions: IPVersions) -> GossipSettings {
        var settings = GossipSettings()
        settings.ipVersions = versions
        return settings
    }

    /// The destinations of this node's load reports.
    private func loadAddressees(_ harness: inout GossipHarness) -> [PeerAddress] {
        harness.step(.load(LoadReport())).filter { [$0].messages.contains { $0.load != nil } }.destinations
    }

    @Test func a_node_that_moves_stays_the_same_member_and_tells_all() throws {
        var harness = GossipHarness.running(3)
        let six = try #require(Self.six)
        let effects = harness.step(.addresses([GossipHarness.address(9), six]))
        let record = harness.machine.localRecord
        #expect(record.identity == GossipHarness.own && record.incarnation == 1)
        #expect(record.address == GossipHarness.address(9) && record.alternateAddresses == [six])
        for index in 1...3 { #expect(effects.sent(to: index) == [.member(record)]) }
        #expect(effects.views.last?.members.last?.address == GossipHarness.address(9))
        #expect(harness.step(.addresses([GossipHarness.address(9), six])) == [])
    }

    @Test func members_follow_the_record_of_a_member_and_not_the_source_of_its_packets() {
        var harness = GossipHarness.running(1)
        for addressIndex in [7, 8, 7] {
            harness.deliver(1, from: GossipHarness.address(addressIndex)) {
                $0.writePing(Ping(sequence: 5, target: GossipHarness.ownTarget))
                $0.writeMember(GossipHarness.record(1))
            }
            #expect(loadAddressees(&harness) == [GossipHarness.address(1)])
        }
        var record = GossipHarness.record(1, .alive, 1)
        record.address = GossipHarness.address(8)
        harness.deliver(1, from: GossipHarness.address(7)) { $0.writeMember(record) }
        #expect(loadAddressees(&harness) == [GossipHarness.address(8)])
        #expect(harness.recorded.gone.isEmpty)
    }

    @Test func moved_node_is_found_even_if_its_announcement_is_lost() throws {
        var network = GossipTestNetwork(seed: 5)
        for index in 0..<4 { network.add("n\(index)", seeds: [0]) }
        #expect(network.run(atMost: .seconds(5)) { $0.isConverged } != nil)
        let newAddress = GossipTestNetwork.address(20)
        network.move(3, to: [newAddress])
        network.isUDPBlocked = { $0 == 3 || $1 == 3 }
        network.deliver(.addresses([newAddress]), to: 3)
        network.run(for: .milliseconds(900))
        network.isUDPBlocked = { _, _ in false }
        let time = network.run(atMost: .seconds(10)) { network in
            (0..<3).allSatisfy { index in
                let member = network.nodes[index].view?.members.first { $0.identity == network.nodes[3].identity }
                return member?.address == newAddress && member?.state == .alive
            }
        }
        #expect(try #require(time) < .seconds(4))
    }

    @Test(arguments: [IPVersions.v4, .v6, .all]) func the_address_used_is_one_that_the_socket_can_send_to(
        versions: IPVersions
    ) throws {
        let six = try #require(Self.six)
        var harness = GossipHarness.running(0, settings: Self.settings(versions))
        harness.deliver(1) { $0.writeMember(Self.record()) }
        #expect(loadAddressees(&harness) == [versions == .v6 ? six : GossipHarness.address(1)])
        let member = harness.recorded.views.last?.members.first
        #expect(member?.address == GossipHarness.address(1) && member?.alternateAddresses == [six])
    }

    @Test func a_member_that_does_not_respond_at_one_address_is_reached_at_the_other() throws {
        let six = try #require(Self.six)
        var harness = GossipHarness.running(0)
        harness.deliver(1) { $0.writeMember(Self.record()) }
        let ping = harness.advance(.seconds(2)) { [$0].sent(to: six).contains { $0.ping != nil } }.sent(to: six).last?
            .ping
        let sequence = try #require(ping).sequence
        harness.deliver(1, from: six) { $0.writeProbeResponse(.ack, sequence: sequence) }
        #expect(loadAddressees(&harness) == [six])
        // The address stays in use while the member advertises it.
        harness.deliver(1, from: six) { $0.writeMember(Self.record(1)) }
        #expect(loadAddressees(&harness) == [six])
        harness.deliver(1) { $0.writeMember(Self.record(2, others: [])) }
        #expect(loadAddressees(&harness) == [GossipHarness.address(1)])
    }

    @Test func send_failure_switches_to_the_alternate_address() throws {
        let six = try #require(Self.six)
        var harness = GossipHarness.running(1)
        harness.deliver(1) { $0.writeMember(Self.record(1)) }
        harness.step(.sendFailed(to: GossipHarness.address(1)))
        #expect(loadAddressees(&harness) == [six])
    }

    @Test func record_without_alternate_addresses_keeps_the_known_ones() throws {
        let six = try #require(Self.six)
        var harness = GossipHarness.running(2)
        func others() -> [PeerAddress]? {
            harness.machine.memberTable.slot(ofMemberNamed: "m1").map {
                harness.machine.memberTable.entries[$0].alternateAddresses
            }
        }
        harness.deliver(1) { $0.writeMember(Self.record(1)) }
        harness.deliver(2) { $0.writeMember(Self.record(2, others: nil)) }
        #expect(others() == [six] && harness.incarnation(1) == 2)
        harness.deliver(1) { $0.writeMember(Self.record(3, others: [])) }
        #expect(others() == [])
    }

    @Test func truncated_alternate_addresses_invalidate_the_record() {
        let known = [UInt8].payload { $0.writeMember(Self.record(others: nil)) }
        let whole = [UInt8].payload { $0.writeMember(Self.record()) }
        // Version, kind and length come before the body.
        #expect(whole.dropFirst(3).starts(with: known.dropFirst(3)))
        for size in known.count + 1..<whole.count {
            var cut = Array(whole[..<size])
            cut[2] = UInt8(size - 3)
            #expect(DecodedGossipMessage.all(cut) == [.unreadable(MessageKind.member.rawValue)])
        }
    }
}
