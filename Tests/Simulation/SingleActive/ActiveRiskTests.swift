import TestTraits
import Testing

@testable import Health

@Suite("Notes on what one more failure would do")
struct ActiveRiskTests {
    private func cluster(_ hosts: [Int], _ setting: QuorumSetting = .unset, servers: Int = 3) -> ActiveNetwork {
        var network = ActiveNetwork(serving: hosts, setting, servers: servers, timing: .recipe, seed: 1)
        network.isLossy = false
        network.advance(20)
        return network
    }

    @Test(arguments: [[0], [0, 0], [0, 1, 2]], [[], ["b", "c"]] as [Set<String>])
    func one_host_and_three_have_none(hosts: [Int], dead: Set<String>) {
        var network = cluster(hosts)
        network.dead = dead
        network.advance(100)
        #expect(network.nodes.allSatisfy { $0.status.risks.isEmpty })
    }

    @Test(arguments: [[0, 1], [0, 0, 1]]) func two_hosts_need_half_of_the_servers(hosts: [Int]) {
        var network = cluster(hosts)
        network.dead = ["b", "c"]
        network.advance(100)
        #expect(network.nodes[0].status.risks == [.tooFewWitnesses(responding: 1, servers: 3)])
        network.stop(hosts.count - 1)
        network.advance(100)
        #expect(network.writers[0] == "" && network.nodes[0].status.risks == [.silentHosts(["h1"])])
    }

    @Test func a_quorum_setting_replaces_the_witnesses() {
        let expected: [(QuorumSetting, ActiveRisk)] = [(.off, .noMajority), (.majority, .noSpareHost)]
        for (setting, risk) in expected {
            var network = cluster([0, 1], setting)
            network.dead = ["b", "c"]
            network.advance(100)
            #expect(network.nodes[0].status.risks == [risk])
        }
    }

    /// The third server is absent, drained, or at a site that both hosts reach.
    @Test(arguments: ["absent", "drained", "shared"]) func a_cut_between_two_hosts_is_announced(third: String) {
        var network = cluster([0, 1], servers: third == "absent" ? 2 : 3)
        if third == "drained" { network.states["c"] = .draining }
        network.advance(20)
        #expect(network.nodes.allSatisfy { $0.status.risks == [.evenSplit(hosts: 2)] })
        network.nodes[1].blocked = ["a"]
        network.cutOff([0], blocking: ["b"])
        network.advance(200)
        #expect(network.writers == ["a", "b"])
    }

    @Test func each_loss_changes_what_the_next_would_do() {
        var network = cluster([0, 1, 2])
        network.stop(2)
        network.advance(80)
        #expect(network.nodes[0].status.risks == [.silentHosts(["h2"])])
        network.dead = ["c"]
        network.advance(100)
        #expect(network.nodes[0].status.risks == [.noSpareHost, .silentHosts(["h2"])])
        network.dead = []
        network.stop(1)
        network.advance(200)
        #expect(network.nodes[0].status.risks == [.noSpareServer, .silentHosts(["h1", "h2"])])
    }

    @Test(arguments: QuorumSetting.allCases) func a_blocked_cluster_port_names_the_host(setting: QuorumSetting) {
        var network = cluster([0, 1, 2], setting)
        network.cutOff([2])
        network.advance(100)
        #expect(network.nodes[0].machine.silentMembers(pool: "db") == (setting == .majority ? [:] : ["n2": "h2"]))
        #expect(network.nodes[2].machine.silentMembers(pool: "db") == ["n0": "h0", "n1": "h1"])
        network.heal()
        network.advance(100)
        #expect(network.nodes.allSatisfy { $0.machine.silentMembers(pool: "db").isEmpty })
    }
}
