import TestTraits
import Testing

@testable import Health

@Suite("Saved hosts that gossip does not list")
struct ForgetScenarioTests {
    /// Kills all but the first `survivors` nodes, restarts those, and then stops the standbys.
    private func cluster(_ hosts: [Int], survivors: Int, haveLeft: Bool = false) -> ActiveNetwork {
        var network = ActiveNetwork(serving: hosts, .unset, timing: .recipe, seed: 1)
        network.isLossy = false
        for index in survivors..<hosts.count { network.stop(index) }
        network.advance(60)
        if haveLeft { network.leave(Array(0..<survivors)) }
        network.restartApart(Array(0..<survivors))
        network.dead = ["b", "c"]
        network.advance(80)
        #expect(network.writers.allSatisfy { $0.isEmpty })
        return network
    }

    @Test func a_host_counts_until_all_its_members_are_forgotten() {
        var network = cluster([0, 1, 1], survivors: 1)
        #expect(network.nodes[0].machine.unlistedMembers == ["n1": "h1", "n2": "h1"])
        network.nodes[0].machine.forget(member: "n1", on: "h1")
        #expect(network.advance(30)[0] == "" && network.nodes[0].machine.unlistedMembers == ["n2": "h1"])
        network.nodes[0].machine.forget(member: "n2", on: "h1")
        #expect(network.advance(30)[0] == "a" && network.nodes[0].machine.unlistedMembers.isEmpty)
        network.restartApart([0])
        #expect(network.advance(40)[0] == "a" && network.nodes[0].machine.unlistedMembers.isEmpty)
    }

    @Test(arguments: [false, true]) func no_list_brings_a_forgotten_host_back_until_it_returns(haveLeft: Bool) {
        var network = cluster([0, 1, 2, 3, 4], survivors: 2, haveLeft: haveLeft)
        for index in [1, 0] {
            for gone in 2...4 { network.nodes[index].machine.forget(member: "n\(gone)", on: "h\(gone)") }
            network.advance(30)
        }
        #expect(network.nodes[..<2].allSatisfy { $0.status.hosts.names == ["h0", "h1"] })
        #expect(network.writers[..<2] == ["a", "a"])
        network.restart(2)
        network.advance(40)
        #expect(network.nodes[..<3].allSatisfy { $0.status.hosts.names == ["h0", "h1", "h2"] })
    }

    @Test func a_host_without_saved_members_has_its_own_name() {
        var network = cluster([0, 1], survivors: 1)
        network.nodes[0].storedWitnesses = SavedWitnesses()
        network.restartApart([0])
        network.advance(10)
        #expect(network.nodes[0].machine.unlistedMembers == ["h1": "h1"])
        network.nodes[0].machine.forget(member: "h1", on: "h1")
        #expect(network.advance(40)[0] == "a")
    }
}
