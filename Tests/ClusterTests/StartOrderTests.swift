import Gossip
import TestTraits
import Testing

@testable import Cluster

@Suite("Starting in any order", .gossip, .timeLimit(.minutes(3)))
struct StartOrderTests {
    @Test(
        "three nodes that list each other as seeds join in any start order",
        arguments: [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]]
    )
    func anyOrder(order: [Int]) async throws {
        // The NAT addresses are known before the nodes start.
        let nats = [try await TestNAT.open(), try await TestNAT.open(), try await TestNAT.open()]
        let names = ["one", "two", "three"]
        let nodes = try names.enumerated().map { index, name in
            try TestNode(name, seeds: nats.map(\.seed), advertise: nats[index].address)
        }
        for index in order { try nats[index].forward(to: try await nodes[index].start()) }
        try await withNodes(nodes) {
            try await nodes[0].untilOthers("two", "three")
            try await nodes[1].untilOthers("one", "three")
            try await nodes[2].untilOthers("one", "two")
            for node in nodes { try await node.observed.until { $0.joins == 1 } }
        }
        for nat in nats { await nat.close() }
    }
}
