import Gossip
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import Cluster

@Suite("Seeds", .gossip, .timeLimit(.minutes(3)))
struct SeedTests {
    private let host = Loopback.host()

    @Test("all seeds may be down at first")
    func downAtFirst() async throws {
        let port = try await Loopback.freePort()
        let seed = ClusterSettings.Seed(host: self.host, port: port)
        let one = try TestNode("one", seeds: [seed])
        try await one.start()
        try await one.observed.until { $0.view != nil }
        #expect(one.observed.value.joins == 0)
        let two = try TestNode("two", bind: SocketAddress(ipAddress: self.host, port: port))
        try await two.start()
        try await withNodes([one, two]) {
            try await one.untilOthers("two")
            try await two.untilOthers("one")
            try await one.observed.until { $0.joins == 1 }
        }
    }

    @Test("a node with only unreachable seeds does not start a new cluster")
    func outOfReach() async throws {
        let seed = ClusterSettings.Seed(host: "::1", port: try await Loopback.freePort())
        let node = try TestNode("one", seeds: [seed])
        try await node.start()
        try await withNodes([node]) {
            try await node.log.until("error: cluster.address cannot reach any seed")
            #expect(node.observed.value.joins == 0)
        }
    }

    @Test("a node skips itself as a seed, and joins immediately if there is no other")
    func ownSeed() async throws {
        let port = try await Loopback.freePort()
        let own = ClusterSettings.Seed(host: self.host, port: port)
        let one = try TestNode("one", seeds: [own], bind: SocketAddress(ipAddress: self.host, port: port))
        try await one.start()
        let two = try TestNode("two", seeds: [ClusterSettings.Seed(host: self.host, port: port)])
        try await two.start()
        try await withNodes([one, two]) {
            try await one.observed.until { $0.joins == 1 }
            try await two.untilOthers("one")
            #expect(await one.service.report().traffic.allSatisfy { $0.outcome != "own" || $0.packets == 0 })
        }
    }

    @Test("a node detects that a seed address leads to itself")
    func ownSeedBehindTranslation() async throws {
        let port = try await Loopback.freePort()
        // The node binds to its seed address and advertises another.
        let secondHost = unusedLoopbackAddress()
        let bind = try SocketAddress(ipAddress: secondHost, port: port)
        let node = try TestNode(
            "one",
            seeds: [ClusterSettings.Seed(host: secondHost, port: port)],
            bind: bind,
            advertise: SocketAddress(ipAddress: "127.0.0.3", port: port)
        )
        try await node.start()
        try await withNodes([node]) { try await node.observed.until { $0.joins == 1 } }
    }

    @Test("a node with unresolved seeds does not start a new cluster")
    func unknownSeeds() async throws {
        let node = try TestNode("one", seeds: [ClusterSettings.Seed(host: "no.such.host.invalid", port: 7_946)])
        try await node.start()
        try await withNodes([node]) {
            try await node.log.until("cannot resolve cluster seed")
            try await node.observed.until { $0.view != nil }
            #expect(node.observed.value.joins == 0)
            let sent = await node.service.report().traffic.filter { $0.direction == .out }
            #expect(sent.allSatisfy { $0.packets == 0 })
        }
    }

    @Test("IPv6 and dual-stack sockets work")
    func addressFamilies() async throws {
        let one = try TestNode(
            "one",
            bind: SocketAddress(ipAddress: "::", port: 0),
            advertise: SocketAddress(ipAddress: "::1", port: 0)
        )
        let port = try await one.start().port
        let two = try TestNode(
            "two",
            seeds: [ClusterSettings.Seed(host: "::1", port: port)],
            bind: SocketAddress(ipAddress: "::1", port: 0)
        )
        // This node talks to the same dual-stack socket over IPv4.
        let three = try TestNode(
            "three",
            seeds: [ClusterSettings.Seed(host: "127.0.0.1", port: port)],
            bind: SocketAddress(ipAddress: "::", port: 0),
            advertise: SocketAddress(ipAddress: "127.0.0.1", port: 0)
        )
        try await two.start()
        try await three.start()
        try await withNodes([one, two, three]) {
            try await one.untilOthers("three", "two")
            try await three.observed.until { $0.others.contains("one") && $0.joins == 1 }
            let addresses = await one.service.report().members.map(\.address)
            #expect(addresses.contains { $0.hasPrefix("[::1]:") })
            #expect(addresses.contains { $0.hasPrefix("127.0.0.1:") })
        }
    }

    @Test("a wildcard address is never advertised")
    func wildcard() async throws {
        let node = try TestNode("one", bind: SocketAddress(ipAddress: "0.0.0.0", port: 0))
        try await node.start()
        try await withNodes([node]) {
            try await node.observed.until { $0.view != nil }
            let address = try #require(node.observed.value.view?.members.first?.address)
            #expect(!address.isUnspecified)
        }
    }

    @Test("a port that is in use gives a clear error")
    func takenPort() async throws {
        let one = try TestNode("one")
        let port = try await one.start().port
        try await withNodes([one]) {
            let two = try TestNode("two", bind: SocketAddress(ipAddress: "127.0.0.1", port: port))
            await #expect(throws: ClusterError.self) { try await two.start() }
        }
    }
}
