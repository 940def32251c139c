import TestTraits
import Testing

@testable import Health

@Suite("Hosts that leave and start again without a quorum setting")
struct RejoinScenarioTests {
    private func cluster(_ hosts: [Int], servers: Int = 3) -> ActiveNetwork {
        var network = ActiveNetwork(serving: hosts, .unset, servers: servers, timing: .recipe, seed: 1)
        #expect(Set(network.writers) == ["a"])
        network.isLossy = false
        network.advance(20)
        return network
    }

    /// Lets the nodes of each group leave together, and the groups one after the other.
    private func leave(_ groups: [[Int]], in network: inout ActiveNetwork) {
        for group in groups {
            network.leave(group)
            network.advance(20)
        }
    }

    /// Separates the first node and some servers from everything else, and starts the stopped nodes.
    private func startBehindPartition(_ network: inout ActiveNetwork, near: Set<String> = ["a"]) {
        for index in network.nodes.indices { network.nodes[index].blocked = near }
        network.cutOff([0], blocking: Set(ActiveNetwork.servers).subtracting(near))
        network.advance(20)
        network.restartApart(network.nodes.indices.filter { !network.nodes[$0].isRunning })
        network.advance(200)
    }

    @Test(arguments: [([0, 1], [[1]]), ([0, 1, 2], [[1], [2]]), ([0, 1, 2], [[1, 2]]), ([0, 1, 1], [[1], [2]])])
    func hosts_that_left_do_not_serve_behind_a_partition(hosts: [Int], groups: [[Int]]) {
        var network = cluster(hosts)
        leave(groups, in: &network)
        startBehindPartition(&network)
        #expect(network.overlaps == 0 && network.writers[0] == "a")
        #expect(network.nodes[1...].allSatisfy { $0.status.missingQuorum != nil })
        // Neither a crash nor another leave makes them count.
        network.restartApart([1])
        network.advance(60)
        network.leave([1])
        network.restartApart([1])
        network.advance(60)
        network.heal()
        network.advance(100)
        #expect(network.overlaps == 0 && Set(network.writers) == ["a"])
    }

    @Test func a_host_that_left_gives_no_majority_to_another() {
        var network = cluster([0, 1, 2])
        leave([[2]], in: &network)
        startBehindPartition(&network, near: ["a", "c"])
        #expect(network.overlaps == 0 && network.writers == ["a", "", ""])
    }

    @Test func a_host_that_left_learns_of_hosts_that_were_added_since() {
        var network = cluster([0, 1])
        leave([[0]], in: &network)
        network.addHost()
        network.advance(60)
        leave([[1]], in: &network)
        network.cutOff([0, 1], blocking: ["a"])
        network.restartApart([0, 1])
        network.advance(200)
        #expect(network.overlaps == 0 && network.writers == ["", "", "a"])
    }

    /// The manual lists this limit: each of the remaining two hosts must survive the death of the other with its server.
    @Test(arguments: [false, true]) func three_hosts_with_two_servers_split_in_half_while_one_is_away(isBack: Bool) {
        var network = cluster([0, 1, 2], servers: 2)
        leave([[2]], in: &network)
        if isBack { network.restart(2) }
        network.advance(40)
        startBehindPartition(&network)
        #expect(network.writers == [isBack ? "" : "a", "b", "b"] && (network.overlaps == 0) == isBack)
    }

    @Test(arguments: [[0, 1], [0, 1, 2], [0, 0, 1, 1]])
    func hosts_count_again_after_a_rolling_restart_with_a_dead_standby(hosts: [Int]) {
        var network = cluster(hosts)
        network.dead = ["c"]
        for index in hosts.indices {
            leave([[index]], in: &network)
            network.restart(index)
            let other = (index + 1) % hosts.count
            #expect((0..<30).allSatisfy { _ in network.advance(1)[other] == "a" })
            #expect(Set(network.writers) == ["a"] && !network.nodes[index].status.isReturning)
        }
    }

    @Test(arguments: [2, 3], [0, 20]) func a_host_restarts_while_another_is_dead(servers: Int, ticksAway: Int) {
        var network = cluster([0, 1, 2], servers: servers)
        network.stop(2)
        network.dead = [ActiveNetwork.servers[servers - 1]]
        network.advance(80)
        network.leave([0])
        network.advance(ticksAway)
        network.restart(0)
        network.advance(80)
        #expect(network.writers == ["a", "a", ""])
    }

    @Test(arguments: [[0], [0, 0], [0, 1, 2]]) func the_last_host_restarts_alone_with_dead_standbys(hosts: [Int]) {
        var network = cluster(hosts)
        network.dead = ["b", "c"]
        leave(hosts.indices.reversed().map { [$0] }, in: &network)
        network.restartApart([0])
        network.advance(40)
        #expect(network.writers[0] == "a")
    }

    @Test(arguments: [[[0, 1, 2]], [[0], [1], [2]]], [[0, 1, 2], [2, 1, 0], [1, 2, 0]])
    func the_whole_cluster_restarts_with_dead_standbys(groups: [[Int]], order: [Int]) {
        var network = cluster([0, 1, 2])
        network.dead = ["b", "c"]
        leave(groups, in: &network)
        for index in order {
            network.restartApart([index])
            network.advance(60)
        }
        #expect(network.writers == ["a", "a", "a"])
    }

    @Test func a_host_that_left_serves_alone_once_all_servers_respond_or_are_drained() {
        var network = cluster([0, 1, 2])
        network.dead = ["c"]
        leave([[0, 1, 2]], in: &network)
        network.restartApart([0])
        #expect(network.advance(80)[0] == "")
        network.states["c"] = .draining
        #expect(network.advance(20)[0] == "a")
    }
}
