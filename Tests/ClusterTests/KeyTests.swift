import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Keys", .gossip, .timeLimit(.minutes(3)))
struct KeyTests {
    @Test("a node with the wrong key cannot join and stays unknown")
    func wrongKey() async throws {
        let directory = try TestStateDirectory()
        let one = try TestNode("one", security: directory.writeKeys(1))
        let seed = try await one.start()
        let foreignNode = try TestNode("two", seeds: [seed], security: directory.writeKeys(2, name: "other.key"))
        try await foreignNode.start()
        try await withNodes([one, foreignNode]) {
            // The node tries TCP to join and UDP to probe.
            for transport in GossipTrafficCount.Transport.allCases {
                try await one.log.until("fault=unknown_key", "transport=\(transport.rawValue)")
            }
            try await foreignNode.log.until("without responding: this node has a different key")
            #expect(one.observed.value.view?.members.count == 1)
            #expect(foreignNode.observed.value.joins == 0 && foreignNode.observed.value.view?.members.count == 1)
        }
    }

    @Test("a key mismatch is logged once by the node and once by each member")
    func saysOnce() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let members = [try TestNode("one", security: security), try TestNode("two", security: security)]
        let seeds = [try await members[0].start(), try await members[1].start()]
        let foreignNode = try TestNode("three", seeds: seeds, security: directory.writeKeys(2, name: "other.key"))
        try await foreignNode.start()
        try await withNodes(members + [foreignNode]) {
            for member in members { try await member.untilDropped(.tcp, .unknownKey, atLeast: 4) }
            #expect(
                foreignNode.log.lines.count { $0.contains("without responding: this node has a different key") } == 1
            )
            for member in members {
                #expect(
                    member.log.lines.count { $0.contains("fault=unknown_key") && $0.contains("transport=tcp") } == 1
                )
            }
        }
    }

    @Test("a joining node does not take unanswered queries for a key mismatch")
    func queriesWithoutResponse() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        try await withNodes([one, two]) {
            try await two.observed.until {
                $0.joins > 0 && $0.others == ["one"] && $0.view?.minProtocolVersion == GossipProtocolVersion.current
            }
            let runner = two.service.gossipDriver
            try await runner.eventLoop.submit { runner.isJoined = false }.get()
            for _ in 0..<4 {
                #expect(await two.service.queryPeers([]) == [PeerQueryReply(memberName: "one", outcome: .noResponse)])
            }
            #expect(!two.log.lines.contains { $0.contains("has a different key") })
        }
    }

    @Test("a node without a key or with another cluster name cannot join")
    func otherCluster() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let careless = try TestNode("two", seeds: [seed])
        let neighbour = try TestNode("three", seeds: [seed], security: security, cluster: "other")
        try await careless.start()
        try await neighbour.start()
        try await withNodes([one, careless, neighbour]) {
            try await one.log.until("fault=unsealed")
            try await one.log.until("fault=bad_seal")
            #expect(one.observed.value.view?.members.count == 1)
            for node in [careless, neighbour] {
                try await node.log.until("or cluster name (cluster.name)")
                #expect(node.observed.value.joins == 0)
            }
        }
    }

    @Test("keys can be rotated while the cluster runs")
    func rotate() async throws {
        let directory = try TestStateDirectory()
        let keys = try ["one.key", "two.key", "three.key"].map { try directory.writeKeys(1, name: $0) }
        // Avoid false failures, even on a busy machine.
        var patient = TestNode.gossip
        patient.suspicionTimeout = .seconds(30) ... .seconds(30)
        let one = try TestNode("one", security: keys[0], gossip: patient)
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed], security: keys[1], gossip: patient)
        let three = try TestNode("three", seeds: [seed], security: keys[2], gossip: patient)
        try await two.start()
        try await three.start()
        let nodes = [one, two, three]
        try await withNodes(nodes) {
            try await one.untilOthers("two", "three")
            let subject = BackendOverride.Subject(pool: "api", backend: "b", property: .weight)
            var weight: UInt32 = 0
            for ring in [[1, 2], [2, 1], [2]] as [[UInt64]] {
                for node in nodes {
                    switch ring {
                    case [1, 2]: try directory.writeKeys(1, 2, name: "\(node.name).key")
                    case [2, 1]: try directory.writeKeys(2, 1, name: "\(node.name).key")
                    default: try directory.writeKeys(2, name: "\(node.name).key")
                    }
                    let keys = try #require(try node.service.readKeyFile())
                    node.service.replaceKeys(keys)
                    // All nodes can communicate at every step of the rotation.
                    weight += 1
                    #expect(await node.service.setOverride(subject, value: weight))
                    let wanted = weight
                    for other in nodes { try await other.untilOverridden(subject, wanted) }
                    #expect(await node.service.report().keyID == keys.sealingKey.id.description)
                }
            }
            for node in nodes {
                #expect(!node.observed.value.views.contains { $0.members.contains { $0.state == .dead } })
                let dropped = await node.service.report().traffic
                    .filter { $0.transport == .udp && $0.outcome == "unknown_key" }
                #expect(dropped.allSatisfy { $0.packets == 0 })
            }
        }
    }

    @Test("a bad key file changes nothing")
    func badFile() async throws {
        let directory = try TestStateDirectory()
        let one = try TestNode("one", security: directory.writeKeys(1))
        try await one.start()
        try await withNodes([one]) {
            let before = await one.service.report().keyID
            try directory.write("cluster.key", "nonsense\n")
            #expect(throws: KeyFileError.self) { try one.service.readKeyFile() }
            #expect(await one.service.report().keyID == before)
        }
        #expect(throws: KeyFileError.self) { _ = try TestNode("two", security: .keyFile("\(directory.path)/none")) }
    }
}
