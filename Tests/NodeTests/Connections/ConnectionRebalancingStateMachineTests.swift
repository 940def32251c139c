import Base
import Proxy
import TestTraits
import Testing

@testable import Node

@Suite("Rebalancing decisions", .sockets)
struct ConnectionRebalancingStateMachineTests {
    /// Simulates hosts with two instances each, and returns the number of released connections.
    ///
    /// `pickHost` chooses the host to which a client reconnects, given the round and the host that released the client.
    private func simulate(_ hosts: inout [Int], rounds: Int, pickHost: (Int, Int) -> Int) -> Int {
        var machines = [ConnectionRebalancingStateMachine](
            repeating: ConnectionRebalancingStateMachine(),
            count: hosts.count * 2
        )
        var released = 0
        for round in 0..<rounds {
            let reports = hosts.map { ActiveConnectionCounts(keptOpen: $0) }
            for node in machines.indices {
                var others = reports
                let host = others.remove(at: node / 2)
                let local = (host.notMarkedForClose + node % 2) / 2
                guard
                    case .release(let count) = machines[node].runRound(
                        nodeConnectionCount: local,
                        localHost: host,
                        otherHosts: others
                    )
                else { continue }
                #expect(count <= min(500, local / 8 + 1))
                released += count
                hosts[node / 2] -= count
                for _ in 0..<count { hosts[pickHost(round, node / 2)] += 1 }
            }
        }
        return released
    }

    @Test("two new hosts get their share in a minute, although the load balancer uses them late", arguments: 1...20)
    func growth(seed: Int) {
        var (hosts, random) = ([100, 100, 0, 0], FastRandomGenerator(seed: UInt64(seed)))
        _ = self.simulate(&hosts, rounds: 30) { round, _ in Int.random(in: 0..<(round < 4 ? 2 : 4), using: &random) }
        #expect(hosts.allSatisfy { (40...60).contains($0) }, "\(hosts)")
    }

    @Test("one new host in a large cluster gets its share")
    func largeCluster() {
        var (hosts, next) = ([Int](repeating: 20_000, count: 10) + [0], 0)
        _ = self.simulate(&hosts, rounds: 30) { _, _ in
            next += 1
            return next % 11
        }
        #expect(hosts[10] > 15_000)
    }

    @Test("an even cluster closes nothing", arguments: [[50, 50, 50], [56, 44, 53, 47], [4, 0], [900]])
    func even(hosts: [Int]) {
        var hosts = hosts
        #expect(self.simulate(&hosts, rounds: 30) { $1 } == 0)
    }

    @Test("clients that keep coming back reconnect only a few times an hour")
    func backoff() {
        var hosts = [200, 0]
        #expect((1...500).contains(self.simulate(&hosts, rounds: 1_800) { $1 }))
    }

    @Test("a host counts only if all its instances report the listener")
    func hostTotals() {
        let report = MemberConnectionCounts(connectionsByListener: [
            "web": ActiveConnectionCounts(keptOpen: 2, markedForClose: 1)
        ])
        let totals = MemberConnectionCounts.connectionCountsByHost(
            forListener: "web",
            in: [("a", report), ("a", report), ("b", report), ("b", nil), ("c", MemberConnectionCounts())]
        )
        #expect(totals == ["a": ActiveConnectionCounts(keptOpen: 4, markedForClose: 2)])
    }
}
