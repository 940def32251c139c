import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Nodes behind address translation", .gossip, .timeLimit(.minutes(3)))
struct ClusterConversionTests {
    @Test("nodes that know only each other's NAT addresses form a stable cluster")
    func advertise() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let nats = [try await TestNAT.open(), try await TestNAT.open(), try await TestNAT.open()]
        // The seed does not relay traffic, so each node reaches the others at their NAT addresses.
        let seed = nats[0].seed
        let nodes = try ["one", "two", "three"].enumerated().map { index, name in
            try TestNode(name, seeds: [seed], security: security, advertise: nats[index].address)
        }
        for (index, node) in nodes.enumerated() { try nats[index].forward(to: try await node.start()) }
        try await withNodes(nodes) {
            try await nodes[0].untilOthers("two", "three")
            try await nodes[1].untilOthers("one", "three")
            try await nodes[2].untilOthers("one", "two")
            for node in nodes {
                try await node.observed.until { $0.joins == 1 }
                // Wait for a second of load reports, so that probes, acks and updates cross the NAT too.
                for other in nodes where other.name != node.name {
                    try await node.observed.until { ($0.loads[other.identity]?.count ?? 0) > 50 }
                }
                #expect(node.observed.value.gone.isEmpty)
                let report = await node.service.report()
                #expect(Set(report.members.map(\.address)) == Set(nats.map(\.address.displayString)))
                // No member ever fell back to TCP.
                #expect(!node.observed.value.views.contains { $0.members.contains { $0.isTCPOnly } })
                #expect(!node.observed.value.views.contains { $0.members.contains { $0.state == .dead } })
            }
        }
        for nat in nats { await nat.close() }
    }

    @Test("an advertised port of 0 means the bound port")
    func advertisedPort() async throws {
        let node = try TestNode("one", advertise: SocketAddress(ipAddress: "127.0.0.9", port: 0))
        let port = try await node.start().port
        try await withNodes([node]) {
            try await node.observed.until { $0.view != nil }
            #expect(await node.service.report().members.map(\.address) == ["127.0.0.9:\(port)"])
        }
    }
}
