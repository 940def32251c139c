import Base
import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Seeds by name", .gossip, .timeLimit(.minutes(3)))
struct LookupTests {
    /// Creates a node whose DNS results the test controls.
    private func node(
        _ name: String,
        seeds: [ClusterSettings.Seed],
        resolving names: Watched<[String: PeerAddress]>
    ) throws -> TestNode {
        var lookup = SeedResolver.Options()
        lookup.interval = .milliseconds(100)
        lookup.retryInterval = .milliseconds(100)
        lookup.resolve = { seeds in
            SeedAddressTable.LookupResult(
                addresses: seeds.map { seed in
                    names.value[seed.host].map { .success([$0]) } ?? .failure(.init(message: "unknown"))
                },
                hostAddresses: []
            )
        }
        return try TestNode(name, seeds: seeds, lookup: lookup)
    }

    @Test("a seed name is resolved repeatedly, before and after it leads to a member")
    func lookUpAgain() async throws {
        let one = try TestNode("one")
        let address = try await one.start()
        let nobody = try await RecordingUDPRelay.open()
        let names = Watched<[String: PeerAddress]>([:])
        let seeds = [ClusterSettings.Seed(host: "seed.example", port: 7_946)]
        let two = try self.node("two", seeds: seeds, resolving: names)
        try await two.start()
        try await withNodes([one, two]) {
            try await two.log.until("cannot resolve cluster seed", "seed.example", "unknown")
            // The name resolves to a socket that never responds.
            let wrong = PeerAddress(nobody.address)
            names.change { $0["seed.example"] = wrong }
            try await two.observed.until { $0.view != nil }
            try await nobody.received.until { !$0.isEmpty }
            #expect(two.observed.value.joins == 0)
            let right = PeerAddress(try SocketAddress(ipAddress: address.host, port: address.port))
            names.change { $0["seed.example"] = right }
            try await two.observed.until { $0.joins == 1 }
            try await two.untilOthers("one")
            try await one.untilOthers("two")
            // The member stops, and the DNS name moves to another member's address.
            try await one.kill()
            try await two.observed.until { $0.state(of: "one") == .dead }
            let three = try TestNode("three")
            let next = try await three.start()
            try await withNodes([three]) {
                names.change {
                    $0["seed.example"] = try? PeerAddress(SocketAddress(ipAddress: next.host, port: next.port))
                }
                try await two.untilOthers("three")
                try await three.untilOthers("two")
            }
        }
        try await nobody.close()
    }

    @Test("a seed with a local host name resolves", arguments: ["localhost", "127.0.0.1"])
    func realName(host: String) async throws {
        let one = try TestNode("one")
        let port = try await one.start().port
        let two = try TestNode("two", seeds: [ClusterSettings.Seed(host: host, port: port)])
        try await two.start()
        try await withNodes([one, two]) {
            try await two.observed.until { $0.joins == 1 }
            try await one.untilOthers("two")
        }
    }
}
