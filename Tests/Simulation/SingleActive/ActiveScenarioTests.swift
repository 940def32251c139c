import TestTraits
import Testing

@testable import Health

@Suite("One active backend in particular situations")
struct ActiveScenarioTests {
    private static let seeds = Simulations.cases(UInt64(1)...4)

    /// Returns a cluster that writes to server a.
    private func cluster(_ hosts: [Int] = [0, 1, 2], quorum: Int? = nil, seed: UInt64 = 1) -> ActiveNetwork {
        var network = ActiveNetwork(hosts: hosts, quorum: quorum, seed: seed)
        network.advance(100)
        #expect(Set(network.writers) == ["a"])
        return network
    }

    /// Moves the writer to b, after which a passes its checks again.
    private func failOver(_ network: inout ActiveNetwork) {
        network.states["a"] = .down
        network.advance(120)
        network.states["a"] = .up
    }

    @Test(arguments: [0, 1]) func a_paused_node_does_not_use_the_replaced_backend(paused: Int) {
        var network = cluster([0, 1])
        (network.nodes[paused].isPaused, network.nodes[paused].sessions) = (true, [:])
        failOver(&network)
        network.heal()
        #expect(network.advance(60) == ["b", "b"])
    }

    @Test(arguments: seeds) func a_node_that_loses_and_regains_its_servers_does_not_fail_over(seed: UInt64) {
        var network = cluster(seed: seed)
        for blocked in [[], ["a", "b", "c"], [], ["a", "b", "c"], []] {
            network.cutOff([0], blocking: Set(blocked))
            #expect(network.advance(60) == ["a", "a", "a"])
        }
    }

    @Test(arguments: [([0, 1, 2], 1), ([0, 0, 0, 1, 2], 3), ([0, 1, 2, 3, 4], 2)], seeds)
    func the_side_with_more_hosts_wins(layout: (hosts: [Int], cutOff: Int), seed: UInt64) {
        var network = cluster(layout.hosts, seed: seed)
        network.cutOff(Array(0..<layout.cutOff), blocking: ["a"])
        network.advance(120)
        #expect(network.writers[0] != "a")
        network.heal()
        #expect(Set(network.advance(80)[layout.cutOff...]) == ["a"])
        #expect(Set(network.writers) == ["a"] && network.nodes[0].status.isConflict)
    }

    @Test(arguments: [[0, 1], [0, 1, 2]]) func the_latest_change_wins_unless_more_hosts_kept_serving(hosts: [Int]) {
        var network = cluster(hosts)
        network.cutOff([0], blocking: ["a", "c"])
        if hosts.count == 3 { network.nodes[2].blocked = ["a"] }
        network.advance(120)
        network.nodes[0].side = 0
        network.advance(80)
        #expect(Set(network.writers) == ["b"])
    }

    @Test(arguments: [false, true]) func a_saved_or_initial_choice_loses_to_a_running_one(isSaved: Bool) {
        var network = cluster()
        for index in [0, 1] { network.stop(index) }
        failOver(&network)
        network.cutOff([0, 1])
        for index in [0, 1] {
            if !isSaved { network.nodes[index].stored = nil }
            network.restart(index)
        }
        #expect(network.advance(80) == ["a", "a", "b"])
        network.heal()
        #expect(network.advance(80)[2] == "b")
        #expect(Set(network.writers) == ["b"])
    }

    @Test(arguments: [false, true]) func the_saved_failover_of_a_minority_is_outranked(isInTableOnly: Bool) {
        var network = cluster()
        network.cutOff([0], blocking: ["a"])
        network.advance(120)
        network.stop(0)
        network.heal()
        if isInTableOnly { network.nodes[1].stored = network.nodes[0].stored } else { network.restart(0) }
        #expect(Set(network.advance(150).joined()) == ["a"])
        for index in 0..<3 { network.restart(index) }
        #expect(network.advance(80) == ["a", "a", "a"])
    }

    @Test func the_configuration_of_the_oldest_member_is_not_special() {
        var network = cluster()
        network.nodes[0].backends = [network.nodes[0].backends[1]]
        #expect(network.advance(60)[1] == "a")
        network.states = ["a": .down, "b": .down, "c": .up]
        network.advance(80)
        #expect(network.writers == ["", "c", "c"])
    }

    @Test func the_successor_is_the_one_that_most_hosts_reach() {
        var network = cluster([0, 1])
        network.nodes[1].blocked = ["b"]
        network.advance(40)
        network.states["a"] = .draining
        #expect(network.advance(80) == ["ac", "ac"])
    }

    @Test(arguments: [false, true]) func the_choice_follows_the_server_through_renames(isReplaced: Bool) {
        var network = cluster()
        for index in 0..<3 where isReplaced { network.nodes[index].signature = 7 }
        failOver(&network)
        for index in 0..<3 {
            (network.nodes[index].pool, network.nodes[index].stored) = ("orders", nil)
            network.nodes[index].backends = zip(["b", "a", "x"], ActiveNetwork.servers).map {
                ActiveTarget(name: $0, server: $1)
            }
            if isReplaced { network.restart(index) }
            #expect(network.advance(60) == ["b", "b", "b"])
        }
        #expect(network.nodes[0].status.choice?.backend == "a")
    }

    @Test(arguments: [nil, 2]) func another_address_for_the_active_backend_is_reported(quorum: Int?) {
        var network = cluster(quorum: quorum)
        network.nodes[0].backends = [ActiveTarget(name: "a", server: "c")]
        network.advance(120)
        #expect(network.nodes[1].status.warnings == ["n0 has a at c, but this node at a"])
        #expect(network.writers == [quorum == nil ? "c" : "", "a", "a"])
    }

    @Test func pools_side_by_side_are_not_taken_for_each_other() {
        var report = ActiveReport()
        report.entries = [.init(pool: "db", signature: 7)]
        let other = ActiveReport.Entry(pool: "orders", signature: 7)
        #expect(report.entry(for: other, among: ["orders"])?.pool == "db")
        #expect(report.entry(for: other, among: ["orders", "db"]) == nil)
    }

    @Test(arguments: seeds) func a_switch_waits_for_a_member_behind_a_broken_link(seed: UInt64) {
        var network = cluster(seed: seed)
        network.blockedLinks = [[0, 2], [2, 0]]
        network.advance(80)
        network.states["a"] = .draining
        network.advance(100)
        #expect(network.writers == ["b", "b", "b"] && network.overlaps == 0)
    }

    @Test func two_instances_of_one_host_are_no_quorum() {
        var network = cluster([0, 0, 1, 2], quorum: 2)
        network.cutOff([0, 1])
        network.advance(50)
        #expect(network.writers == ["", "", "a", "a"])
        #expect(network.nodes[1].status.missingQuorum == "no quorum: 1 of the required 2 hosts confirm the backend")
    }

    @Test(arguments: seeds) func a_restarted_voter_waits_for_the_leases_of_its_predecessor(seed: UInt64) {
        var network = cluster(quorum: 2, seed: seed)
        network.cutOff([2], blocking: ["a"])
        network.advance(80)
        network.cutOff([1], blocking: ["a"])
        network.restart(1)
        network.advance(120)
        #expect(network.writers == ["", "b", "b"] && network.overlaps == 0)
    }

    /// A restart renews both the vote and the pool, and either alone must make the voter wait.
    @Test(arguments: ["vote", "pool"]) func a_voter_confirms_nothing_for_five_seconds_with_a_new(part: String) {
        var network = cluster([0, 1, 1, 2], quorum: 2)
        if part == "vote" { network.stop(1) } else { network.nodes[1].pool = nil }
        network.advance(1)
        network.nodes[1].pool = "db"
        let firstConfirmation = (1...60).first { _ in
            network.advance(1)
            var voter = network.nodes[part == "vote" ? 2 : 1].machine
            return voter.respond(to: network.nodes[0].machine.report, now: network.now).confirmed == ["db"]
        }
        #expect([50, 51].contains(firstConfirmation))
    }

    /// Returns a cluster ten seconds into a planned switch, which waits for a session at node 0.
    private func longSwitch(seed: UInt64) -> ActiveNetwork {
        var network = cluster(quorum: 2, seed: seed)
        (network.drainTime, network.nodes[0].hasLongSessions, network.states["a"]) = (.seconds(25), true, .draining)
        network.advance(100)
        return network
    }

    @Test(arguments: ["nothing", "restart", "crash"], seeds)
    func a_long_planned_switch_fences_nobody(event: String, seed: UInt64) {
        var network = longSwitch(seed: seed)
        #expect(network.writers[0] == "a")
        if event == "restart" { network.restart(2) }
        if event == "crash" { network.stop(0) }
        var fencedTicks = 0
        for _ in 0..<220 {
            network.advance(1)
            fencedTicks += network.nodes.count { $0.status.gate.phase == .fenced }
        }
        #expect(fencedTicks == 0 && network.overlaps == 0 && network.writers[1...] == ["b", "b"])
    }

    @Test(arguments: [0, 1]) func a_node_that_is_cut_off_during_a_long_switch_is_fenced(node: Int) {
        var network = longSwitch(seed: 1)
        network.cutOff([node])
        network.advance(60)
        #expect(network.nodes[node].status.gate.phase == .fenced)
        network.advance(160)
        #expect(network.writers[2] == "b" && network.overlaps == 0)
    }

    @Test func a_host_is_spare_only_while_it_votes() {
        var network = cluster([0, 0, 1, 2], quorum: 2)
        func spareHosts(during ticks: Int) -> Set<Int?> {
            Set(
                (0..<ticks).map { _ in
                    network.advance(1)
                    return network.nodes[1].status.spareHosts
                }
            )
        }
        #expect(spareHosts(during: 60) == [1])
        network.stop(3)
        network.advance(60)
        network.restart(3)
        #expect(spareHosts(during: 45) == [0])
        network.advance(40)
        #expect(spareHosts(during: 10) == [1])
    }

    @Test func only_a_report_shows_that_a_member_lacks_the_pool() {
        var network = cluster()
        (network.nodes[1].pool, network.nodes[2].isPaused) = (nil, true)
        network.advance(40)
        #expect(network.nodes[0].status.nonparticipants == ["n1"])
    }

    @Test func a_second_voter_is_reported_but_a_successor_is_not() {
        var network = cluster([0, 0, 1, 2], quorum: 2)
        var warnings: Set<String> = []
        func watch() {
            for _ in 0..<100 {
                network.advance(1)
                warnings.formUnion(network.nodes[1...].flatMap(\.status.warnings))
            }
        }
        network.stop(0)
        watch()
        #expect(warnings == [])
        network.restart(0)
        network.nodes[0].machine.votingSince = .zero
        watch()
        #expect(warnings == ["n0 is a second voter for host h0; give it its own node.host"])
    }

    @Test(arguments: seeds) func a_failover_waits_for_the_lease_of_a_paused_node(seed: UInt64) {
        var network = cluster(quorum: 2, seed: seed)
        network.nodes[2].isPaused = true
        // Gossip gives up on the node at once.
        let paused = network.nodes[2].id
        for index in [0, 1] { network.nodes[index].members[paused] = nil }
        failOver(&network)
        #expect(network.writers == ["b", "b", ""] && network.overlaps == 0)
    }

    @Test func a_minority_does_not_outvote_the_first_member_that_it_meets() {
        var network = cluster([0, 1, 2, 3, 4])
        network.cutOff([0, 1], blocking: ["a", "b", "c"])
        network.advance(80)
        network.nodes[2].side = 1
        network.advance(12)
        network.cutOff([0, 1], blocking: ["a"])
        network.advance(16)
        #expect(network.nodes.allSatisfy { $0.status.choice?.backend == "a" })
    }

    @Test func a_quorum_is_enabled_without_interruption_and_an_unsafe_one_is_reported() {
        var network = cluster([0, 1, 2, 3])
        network.nodes[0].quorum = 2
        #expect(network.advance(1) == ["a", "a", "a", "a"])
        #expect(
            network.nodes[0].status.warnings.suffix(2) == [
                "n3 has no quorum setting, but this node has quorum 2", "quorum 2 is not above half of the 4 hosts",
            ]
        )
    }
}
