import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Seed diagnostics", .gossip, .timeLimit(.minutes(3)))
struct SeedDiagnosticsTests {
    private static let lookup = SeedResolver.Options(retryInterval: .milliseconds(200), gracePeriod: .milliseconds(500))

    /// Waits until exactly these seed problems are reported and logged.
    private func wait(for problems: [(ClusterSettings.Seed, String)], at node: TestNode) async throws {
        let wanted = problems.map { seed, word in "\(seed.host):\(seed.port) \(word)" }
        while await node.service.report().failingSeeds.map({ "\($0.name) \($0.kind)" }) != wanted {
            try await Task.sleep(for: .milliseconds(20))
        }
        for (seed, _) in problems {
            try await node.log.until("cannot join seed", "seed=\(seed.host):\(seed.port)")
        }
    }

    @Test("each failing seed is reported with its problem, even after the node has joined")
    func silent() async throws {
        let directory = try TestStateDirectory()
        let key = try directory.writeKeys(1)
        let good = try TestNode("good", security: key)
        // These two have no seeds, so they send nothing unsolicited.
        let foreignNode = try TestNode("stranger", security: directory.writeKeys(2, name: "other.key"))
        let foreigner = try TestNode("foreigner", security: key, cluster: "other")
        let web = try await FixedReplyServer.open(replying: Array("HTTP/1.1 400 Bad Request\r\n\r\n".utf8))
        let deaf = try await FixedReplyServer.open()
        let problems = [
            (web.seed, "foreign"), (deaf.seed, "silent"),
            (ClusterSettings.Seed(host: "127.0.0.1", port: 1), "unreachable"),
            (ClusterSettings.Seed(host: "no.such.host.invalid", port: 7_946), "unknown_name"),
            (try await foreignNode.start(), "unanswered"), (try await foreigner.start(), "unanswered"),
        ]
        let seeds = [try await good.start()] + problems.map(\.0)
        let node = try TestNode("node", seeds: seeds, security: key, lookup: Self.lookup)
        try await node.start()
        try await withNodes([good, foreignNode, foreigner, node]) {
            try await node.untilOthers("good")
            try await self.wait(for: problems, at: node)
        }
        await web.close()
        await deaf.close()
    }

    @Test("seeds that send packets are diagnosed from those packets")
    func classifiedByPackets() async throws {
        let directory = try TestStateDirectory()
        let key = try directory.writeKeys(1)
        let own = ClusterSettings.Seed(host: Loopback.host(), port: try await Loopback.freePort())
        let foreignNode = try TestNode("stranger", seeds: [own], security: directory.writeKeys(2, name: "other.key"))
        let foreigner = try TestNode("foreigner", seeds: [own], security: key, cluster: "other")
        let careless = try TestNode("careless", seeds: [own])
        let problems = [
            (try await foreignNode.start(), "other_key"), (try await foreigner.start(), "other_cluster"),
            (try await careless.start(), "other_key"),
        ]
        let node = try TestNode(
            "node",
            seeds: problems.map(\.0),
            security: key,
            bind: SocketAddress(ipAddress: own.host, port: own.port),
            lookup: Self.lookup
        )
        try await node.start()
        try await withNodes([foreignNode, foreigner, careless, node]) { try await self.wait(for: problems, at: node) }
    }

    @Test("stopped instances on the same host are not reported")
    func spare() async throws {
        let foreignNode = try TestNode("stranger", cluster: "other")
        let problems = [(try await foreignNode.start(), "unanswered")]
        let spare = ClusterSettings.Seed(host: "127.0.0.1", port: 1)
        let node = try TestNode("node", seeds: [spare] + problems.map(\.0), lookup: Self.lookup)
        node.service.setMetadata(MemberMetadata(host: "host", instance: 1))
        try await node.start()
        try await withNodes([foreignNode, node]) {
            try await self.wait(for: problems, at: node)
            // The stopped instance has been tried just as often.
            #expect(await node.service.report().failingSeeds.count == 1)
        }
    }
}
