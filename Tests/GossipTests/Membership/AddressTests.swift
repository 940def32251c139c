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
        record.others = others
        return record
    }

    private static func settings(_ versions: IPVersions) -> GossipSettings {
        var settings = GossipSettings()
        settings.versions = versions
        return settings
    }

    /// The destinations of this node's load reports.
    private func loadAddressees(_ script: inout GossipHarness) -> [PeerAddress] {
        script.step(.load(LoadReport())).filter { [$0].said.contains { $0.load != nil } }.addressees
    }

    @Test func a_node_that_moves_stays_the_same_member_and_tells_all() throws {
        var script = GossipHarness.running(3)
        let six = try #require(Self.six)
        let effects = script.step(.addresses([GossipHarness.address(9), six]))
        let record = script.machine.ownRecord
        #expect(record.identity == GossipHarness.own && record.incarnation == 1)
        #expect(record.address == GossipHarness.address(9) && record.others == [six])
        for index in 1...3 { #expect(effects.sent(to: index) == [.member(record)]) }
        #expect(effects.views.last?.members.last?.address == GossipHarness.address(9))
        #expect(script.step(.addresses([GossipHarness.address(9), six])) == [])
    }

    @Test func members_follow_the_record_of_a_member_and_not_the_source_of_its_packets() {
        var script = GossipHarness.running(1)
        for place in [7, 8, 7] {
            script.hear(1, from: GossipHarness.address(place)) {
                $0.ping(Ping(sequence: 5, target: GossipHarness.ownTarget))
                $0.member(GossipHarness.record(1))
            }
            #expect(loadAddressees(&script) == [GossipHarness.address(1)])
        }
        var record = GossipHarness.record(1, .alive, 1)
        record.address = GossipHarness.address(8)
        script.hear(1, from: GossipHarness.address(7)) { $0.member(record) }
        #expect(loadAddressees(&script) == [GossipHarness.address(8)])
        #expect(script.done.gone.isEmpty)
    }

    @Test func a_moved_node_is_found_by_all_though_nobody_hears_its_first_words() throws {
        var network = GossipTestNetwork(seed: 5)
        for index in 0..<4 { network.add("n\(index)", seeds: [0]) }
        #expect(network.run(atMost: .seconds(5)) { $0.isWhole } != nil)
        let place = GossipTestNetwork.address(20)
        network.move(3, to: [place])
        network.isUDPBlocked = { $0 == 3 || $1 == 3 }
        network.deliver(.addresses([place]), to: 3)
        network.run(for: .milliseconds(900))
        network.isUDPBlocked = { _, _ in false }
        let time = network.run(atMost: .seconds(10)) { network in
            (0..<3).allSatisfy { index in
                let member = network.nodes[index].view?.members.first { $0.identity == network.nodes[3].identity }
                return member?.address == place && member?.state == .alive
            }
        }
        #expect(try #require(time) < .seconds(4))
    }

    @Test(arguments: [IPVersions.v4, .v6, .all]) func the_address_used_is_one_that_the_socket_can_send_to(
        versions: IPVersions
    ) throws {
        let six = try #require(Self.six)
        var script = GossipHarness.running(0, settings: Self.settings(versions))
        script.hear(1) { $0.member(Self.record()) }
        #expect(loadAddressees(&script) == [versions == .v6 ? six : GossipHarness.address(1)])
        let member = script.done.views.last?.members.first
        #expect(member?.address == GossipHarness.address(1) && member?.otherAddresses == [six])
    }

    @Test func a_member_that_does_not_answer_at_one_address_is_reached_at_the_other() throws {
        let six = try #require(Self.six)
        var script = GossipHarness.running(0)
        script.hear(1) { $0.member(Self.record()) }
        let ping = script.pass(.seconds(2)) { [$0].sent(to: six).contains { $0.ping != nil } }.sent(to: six).last?.ping
        let sequence = try #require(ping).sequence
        script.hear(1, from: six) { $0.answer(.ack, sequence: sequence) }
        #expect(loadAddressees(&script) == [six])
        // The address stays in use while the member advertises it.
        script.hear(1, from: six) { $0.member(Self.record(1)) }
        #expect(loadAddressees(&script) == [six])
        script.hear(1) { $0.member(Self.record(2, others: [])) }
        #expect(loadAddressees(&script) == [GossipHarness.address(1)])
    }

    @Test func where_the_kernel_has_no_way_the_other_address_is_used_at_once() throws {
        let six = try #require(Self.six)
        var script = GossipHarness.running(1)
        script.hear(1) { $0.member(Self.record(1)) }
        script.step(.sendFailed(to: GossipHarness.address(1)))
        #expect(loadAddressees(&script) == [six])
    }

    @Test func what_members_of_earlier_releases_leave_out_is_filled_in_and_not_lost() throws {
        let six = try #require(Self.six)
        var script = GossipHarness.running(2)
        func others() -> [PeerAddress]? {
            script.machine.table.slot(of: "m1").map { script.machine.table.entries[$0].others }
        }
        // The record as an older release forwards it.
        script.hear(2) { $0.member(Self.record(1, others: nil)) }
        #expect(others() == [])
        let digest = script.machine.digest
        script.hear(1) { $0.member(Self.record(1)) }
        #expect(others() == [six])
        #expect(script.machine.digest == digest)
        script.hear(2) { $0.member(Self.record(1, others: nil)) }
        script.hear(2) { $0.member(Self.record(2, others: nil)) }
        #expect(others() == [six])
        script.hear(1) { $0.member(Self.record(2, others: [])) }
        #expect(others() == [])
    }

    @Test func the_other_addresses_follow_what_earlier_releases_read() {
        let known = [UInt8].payload { $0.member(Self.record(others: nil)) }
        let whole = [UInt8].payload { $0.member(Self.record()) }
        // Version, kind and length come before the body.
        #expect(whole.dropFirst(3).starts(with: known.dropFirst(3)))
        for size in known.count + 1..<whole.count {
            var cut = Array(whole[..<size])
            cut[2] = UInt8(size - 3)
            #expect(DecodedGossipMessage.all(cut) == [.unreadable(MessageKind.member.rawValue)])
        }
    }
}
