import TestTraits
import Testing

@testable import Health

@Suite("Servers that discovery removes")
struct DiscoveryScenarioTests {
    private func cluster(_ hosts: [Int] = [0, 1, 2], usesDiscovery: Bool = true) -> ActiveNetwork {
        var network = ActiveNetwork(serving: hosts, .unset, timing: .recipe, seed: 1)
        for index in hosts.indices { network.nodes[index].usesDiscovery = usesDiscovery }
        network.isLossy = false
        network.advance(20)
        return network
    }

    private func list(_ servers: [String], at indices: [Int], in network: inout ActiveNetwork) {
        for index in indices {
            network.nodes[index].backends = servers.map { ActiveTarget(name: $0, server: $0) }
            network.nodes[index].checkers = network.nodes[index].checkers.filter { servers.contains($0.key) }
        }
    }

    /// Separates the first node and server a from everything else; after `ticks`, each side lists only its own servers.
    private func split(_ network: inout ActiveNetwork, ticks: Int) {
        for index in network.nodes.indices { network.nodes[index].blocked = ["a"] }
        network.cutOff([0], blocking: ["b", "c"])
        network.advance(ticks)
        list(["a"], at: [0], in: &network)
        list(["b", "c"], at: Array(network.nodes.indices.dropFirst()), in: &network)
        network.advance(150)
    }

    @Test(arguments: [[0, 1], [0, 1, 2]], [0, 10, 80])
    func a_host_that_is_cut_off_with_the_primary_stays_stopped(hosts: [Int], ticks: Int) {
        var network = cluster(hosts)
        split(&network, ticks: ticks)
        #expect(network.overlaps == 0 && network.writers[0] == "" && Set(network.writers[1...]) == ["b"])
        #expect(network.nodes[0].status.missingQuorum?.contains("1 of 3 servers respond; that includes 2") == true)

        network.restartApart([0])
        #expect(network.advance(100)[0] == "")

        // The servers are listed again before gossip has found the members.
        network.nodes[0].blocked = []
        list(ActiveNetwork.servers, at: Array(hosts.indices), in: &network)
        network.advance(35)
        network.heal()
        network.advance(100)
        #expect(network.overlaps == 0 && Set(network.writers) == ["b"])
    }

    @Test func servers_count_while_another_member_lists_them() {
        var network = cluster()
        list(["a"], at: [0], in: &network)
        network.advance(50)
        split(&network, ticks: 0)
        #expect(network.overlaps == 0 && network.writers == ["", "b", "b"])
    }

    @Test func a_server_no_longer_counts_once_most_hosts_have_responded() {
        var network = cluster()
        network.stop(2)
        network.advance(60)
        list(["a", "b"], at: [0, 1], in: &network)
        network.advance(40)
        network.stop(1)
        #expect((0..<100).allSatisfy { _ in network.advance(1)[0] == "a" })
    }

    @Test(arguments: ["configured", "drained", "neither"]) func the_last_host_excuses_a_removed_server(that: String) {
        var network = cluster(usesDiscovery: that != "configured")
        for index in [1, 2] { network.stop(index) }
        if that == "drained" { network.states["c"] = .draining }
        network.advance(60)
        list(["a", "b"], at: [0], in: &network)
        network.advance(100)
        #expect(network.writers[0] == (that == "neither" ? "" : "a"))
    }
}
