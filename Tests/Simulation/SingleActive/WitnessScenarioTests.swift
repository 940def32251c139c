import TestTraits
import Testing

@testable import Health

@Suite("One writer without a quorum setting")
struct WitnessScenarioTests {
    private static let seeds = Simulations.cases(UInt64(1)...4)

    private func cluster(
        _ hosts: [Int] = [0, 1, 2],
        _ setting: QuorumSetting = .unset,
        servers: Int = 3,
        timing: SimulatedChecker.Timing = .recipe,
        seed: UInt64 = 1
    ) -> ActiveNetwork {
        var network = ActiveNetwork(serving: hosts, setting, servers: servers, timing: timing, seed: seed)
        #expect(Set(network.writers) == ["a"])
        network.isLossy = false
        network.advance(20)
        return network
    }

    /// Separates some nodes and server a from everything else.
    private func isolate(_ indices: [Int], in network: inout ActiveNetwork) {
        for index in network.nodes.indices { network.nodes[index].blocked = ["a"] }
        network.cutOff(indices, blocking: ["b", "c"])
    }

    /// Returns the number of ticks in which a node could not write.
    private func pausedTicks(of index: Int, in network: inout ActiveNetwork, during ticks: Int) -> Int {
        (0..<ticks).count { _ in network.advance(1)[index].isEmpty }
    }

    @Test(arguments: [[0, 1], [0, 1, 2], [0, 1, 2, 3, 4]], [SimulatedChecker.Timing.recipe, .defaults, .fast])
    func a_host_that_is_cut_off_with_the_primary_stops_first(hosts: [Int], timing: SimulatedChecker.Timing) {
        var network = cluster(hosts, timing: timing)
        network.gossipTimeout = 15
        network.advance(10)
        isolate([0], in: &network)
        network.advance(220)
        #expect(network.overlaps == 0 && network.writers[0] == "" && Set(network.writers[1...]) == ["b"])
        let reason = "no quorum: only 1 of \(hosts.count) hosts and 1 of 3 servers respond"
        #expect(network.nodes[0].status.missingQuorum?.hasPrefix(reason) == true)
        // The servers return before gossip has found the members again.
        for index in hosts.indices { network.nodes[index].blocked = [] }
        network.advance(45)
        network.heal()
        network.advance(100)
        #expect(network.overlaps == 0 && Set(network.writers) == ["b"])
    }

    @Test(arguments: 0..<5) func a_response_from_before_the_partition_does_not_count(seconds: Int) {
        var network = cluster(timing: .init(interval: 100, timeout: 10, threshold: 1))
        network.advance(20 * seconds)
        isolate([0], in: &network)
        network.advance(26)
        #expect(network.writers[0] == "")
    }

    @Test func a_paused_node_does_not_rely_on_its_last_checks() {
        var network = cluster([0, 1, 2, 3, 4], timing: .init(interval: 300, timeout: 10, threshold: 3))
        for index in 0..<3 { network.stop(index) }
        network.advance(100)
        #expect(network.writers[3...] == ["a", "a"])
        network.nodes[4].isPaused = true
        network.advance(20)
        #expect(network.writers[4] == "")
    }

    @Test func instances_count_as_one_host() {
        var network = cluster([0, 0, 0, 1, 2])
        isolate([0, 1, 2], in: &network)
        network.advance(120)
        #expect(network.overlaps == 0 && network.writers == ["", "", "", "b", "b"])
    }

    @Test(arguments: seeds) func a_switch_waits_for_the_votes_of_a_member_that_only_others_hear(seed: UInt64) {
        var network = cluster(seed: seed)
        (network.dead, network.blockedLinks) = (["c"], [[0, 2], [2, 0], [1, 2]])
        network.advance(80)
        #expect(network.writers == ["a", "a", "a"])
        (network.drainTime, network.states["a"]) = (.zero, .draining)
        network.advance(100)
        #expect(network.overlaps == 0 && network.writers == ["b", "b", "b"])
    }

    @Test(arguments: [SimulatedChecker.Timing.recipe, .defaults], seeds)
    func the_last_host_never_pauses_while_all_servers_respond(timing: SimulatedChecker.Timing, seed: UInt64) {
        var network = cluster(timing: timing, seed: seed)
        for index in [0, 1] { network.stop(index) }
        #expect(pausedTicks(of: 2, in: &network, during: 200) == 0)
        network.states["a"] = .down
        network.advance(200)
        #expect(network.writers[2] == "b")
    }

    @Test func one_of_two_hosts_fails_over_with_half_of_the_servers() {
        var network = cluster([0, 1], servers: 2)
        network.stop(0)
        network.dead = ["a"]
        network.advance(100)
        #expect(network.writers[1] == "b")
    }

    @Test(arguments: [SimulatedChecker.Timing.recipe, .defaults])
    func one_missed_check_pauses_but_closes_no_session(timing: SimulatedChecker.Timing) {
        var network = cluster(timing: timing)
        for index in [0, 1] { network.stop(index) }
        network.advance(100)
        network.dead = ["c"]
        #expect((0..<100).contains { _ in network.advance(1)[2].isEmpty })
        network.dead = []
        for _ in 0..<100 {
            network.advance(1)
            #expect(network.nodes[2].sessions["a"]?.isResumable == true && network.nodes[2].status.missingQuorum == nil)
        }
        #expect(network.writers[2] == "a")
    }

    @Test func a_drain_excuses_a_dead_server() {
        var network = cluster()
        for index in [0, 1] { network.stop(index) }
        network.dead = ["c"]
        network.advance(100)
        #expect(network.nodes[2].status.gate.phase == .fenced)
        network.states["c"] = .draining
        #expect(network.advance(5)[2] == "a")
    }

    @Test(arguments: [[0], [0, 0], [0, 1], [0, 1, 2]])
    func a_rolling_restart_pauses_nobody_although_servers_are_dead(hosts: [Int]) {
        var network = cluster(hosts)
        network.dead = ["b", "c"]
        for index in hosts.indices {
            let other = (index + 1) % hosts.count
            network.leave([index])
            #expect(other == index || pausedTicks(of: other, in: &network, during: 40) == 0)
            network.restart(index)
            #expect(other == index || pausedTicks(of: other, in: &network, during: 40) == 0)
        }
        #expect(network.advance(40).allSatisfy { $0 == "a" })
    }

    @Test(arguments: ["leaves", "lacks the pool"]) func a_host_no_longer_counts_once_it(change: String) {
        var network = cluster()
        for index in [0, 1] {
            if change == "leaves" { network.nodes[index].hasLeft = true } else { network.nodes[index].pool = nil }
            if change == "leaves" { network.stop(index) }
        }
        network.advance(30)
        for index in [0, 1] { network.stop(index) }
        network.dead = ["b", "c"]
        #expect(pausedTicks(of: 2, in: &network, during: 120) == 0)
    }

    @Test func a_replaced_host_no_longer_counts() {
        var network = cluster()
        for index in 0..<3 {
            network.stop(index)
            network.advance(10)
            network.addHost()
            network.advance(80)
        }
        #expect(network.nodes[3...].allSatisfy { $0.status.hosts.names == ["h3", "h4", "h5"] })
    }

    @Test func a_minority_replaces_no_host() {
        var network = cluster()
        isolate([0], in: &network)
        network.advance(80)
        network.addHost()
        network.cutOff([3], blocking: ["b", "c"])
        network.advance(120)
        #expect(network.overlaps == 0 && network.writers == ["", "b", "b", ""])
    }

    @Test func a_node_that_restarts_behind_a_partition_remembers_the_other_hosts() {
        var network = cluster()
        isolate([0], in: &network)
        network.advance(100)
        network.restart(0)
        network.nodes[0].unknown = ["n1", "n2"]
        #expect(network.advance(100) == ["", "b", "b"])
    }

    @Test(arguments: seeds) func the_sessions_of_a_paused_node_never_reach_the_replaced_backend(seed: UInt64) {
        var network = cluster(timing: .defaults, seed: seed)
        (network.nodes[2].isPaused, network.states["a"]) = (true, .draining)
        network.advance(90)
        network.heal()
        network.advance(60)
        #expect(network.overlaps == 0 && network.writers == ["b", "b", "b"])
    }

    @Test func sessions_outlive_the_pool() {
        var network = cluster()
        network.nodes[0].pool = nil
        network.advance(60)
        #expect(network.writers[0] == "a")
    }

    @Test func nobody_stops_with_the_rule_off() {
        var network = cluster([0, 1, 2], .off)
        network.advance(30)
        isolate([0], in: &network)
        #expect(pausedTicks(of: 0, in: &network, during: 120) == 0)
    }
}
