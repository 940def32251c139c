import Gossip
import NIOConcurrencyHelpers
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Membership changes", .gossip, .timeLimit(.minutes(3)))
struct MembershipTests {
    @Test("a node that shuts down is marked as left, not dead")
    func leave() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        try await withNodes([one]) {
            try await one.untilOthers("two")
            try await two.untilOthers("one")
            let identity = two.identity
            try await two.stop()
            try await one.observed.until { $0.state(of: "two") == .left && $0.gone == [identity] }
            #expect(!one.observed.value.views.contains { $0.members.contains { $0.state == .dead } })
        }
    }

    @Test("a node that restarts while all seeds are down is found by its former peers")
    func restartWithoutSeeds() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let first = try SocketAddress(ipAddress: Loopback.host(), port: 0)
        let two = try TestNode("two", seeds: [seed], security: security, bind: first)
        let address = try await two.start()
        let three = try TestNode("three", seeds: [seed], security: security)
        try await three.start()
        try await two.untilOthers("one", "three")
        try await three.untilOthers("one", "two")
        try await one.stop()
        try await two.stop()
        try await three.observed.until { $0.state(of: "two") == .left }
        let bind = try SocketAddress(ipAddress: address.host, port: address.port)
        let again = try TestNode("two", epoch: 2_000, seeds: [seed], security: security, bind: bind)
        try await again.start()
        try await withNodes([three, again]) {
            try await again.untilOthers("three")
            try await three.untilOthers("two")
        }
    }

    @Test("a crashed node is declared dead and its counts are dropped")
    func vanish() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        two.load.withLockedValue { $0 = LoadReport(inFlight: 5) }
        try await two.start()
        try await withNodes([one]) {
            try await one.observed.until { $0.loads.values.contains { $0.contains { $0.inFlight == 5 } } }
            let identity = two.identity
            try await two.kill()
            try await one.observed.until { $0.state(of: "two") == .dead && $0.gone == [identity] }
            let member = await one.service.report().members.first { $0.identity.name == "two" }
            #expect(member?.state == .dead && member?.inFlight == 0)
        }
    }

    @Test("a restarted node replaces its previous epoch, whose load is dropped")
    func restart() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let before = try TestNode("two", epoch: 1_000, seeds: [seed], security: security)
        try await before.start()
        try await one.untilOthers("two")
        let identity = before.identity
        try await before.kill()
        let after = try TestNode("two", epoch: 2_000, seeds: [seed], security: security)
        try await after.start()
        try await withNodes([one, after]) {
            try await one.observed.until { observations in
                observations.view?.liveMembers.contains { $0.identity == MemberIdentity(name: "two", epoch: 2_000) }
                    ?? false
            }
            #expect(one.observed.value.gone == [identity])
            try await after.untilOthers("one")
        }
    }

    @Test("a node's metadata reaches the other members")
    func propagatesMetadata() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        try await withNodes([one, two]) {
            try await one.untilOthers("two")
            two.service.setMetadata(
                MemberMetadata(host: "host", zone: "here", version: "1", isReady: true, isDraining: true)
            )
            try await one.observed.until { observations in
                observations.view?.members.contains {
                    $0.identity.name == "two" && $0.metadata.isReady && $0.metadata.isDraining
                }
                    ?? false
            }
        }
    }

    @Test("in a name conflict, the oldest node keeps the name and the others are renamed")
    func shareName() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let older = try TestNode("two", epoch: 1_000, seeds: [seed], security: security)
        try await older.start()
        try await one.untilOthers("two")
        let clones = try [1_003, 20_001].map { try TestNode("two", epoch: $0, seeds: [seed], security: security) }
        for clone in clones {
            try await clone.start()
            try await clone.observed.until { $0.names.count == 1 }
        }
        try await withNodes([one, older] + clones) {
            try await one.untilOthers("two", "two~2", "two~3")
            try await older.untilOthers("one", "two~2", "two~3")
            try await older.log.until("error: another node started with this node's name: keeping the name")
            #expect(older.observed.value.names.isEmpty)
            for clone in clones {
                try await clone.log.until("error: node name already in use: joining under a different name")
            }
            #expect(Set(clones.flatMap(\.observed.value.names)) == ["two~2", "two~3"])
        }
    }

    @Test("of two nodes with the same name and epoch, one keeps the name")
    func beginTogether() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let twins = try (0..<2).map { _ in try TestNode("two", epoch: 1_003, seeds: [seed], security: security) }
        for twin in twins { try await twin.start() }
        try await withNodes([one] + twins) {
            try await one.untilOthers("two", "two~2")
            #expect(twins.flatMap(\.observed.value.names) == ["two~2"])
        }
    }

    @Test("a node whose clock went back between starts takes a new epoch")
    func clockWentBack() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let before = try TestNode("two", epoch: 2_000, seeds: [seed], security: security)
        try await before.start()
        try await one.untilOthers("two")
        try await before.kill()
        try await one.observed.until { $0.state(of: "two") == .dead }
        let after = try TestNode("two", epoch: 1_000, seeds: [seed], security: security, wallClock: { 1_500 })
        try await after.start()
        try await withNodes([one, after]) {
            try await after.log.until("rejoining with a new epoch")
            try await one.observed.until { observations in
                observations.view?.liveMembers.contains { $0.identity == MemberIdentity(name: "two", epoch: 2_001) }
                    ?? false
            }
            try await after.untilOthers("one")
            #expect(after.observed.value.names.isEmpty)
        }
    }

    @Test("a purged node whose clock went back also takes a new epoch")
    func clockWentBackLater() async throws {
        let directory = try TestStateDirectory()
        let security = try directory.writeKeys(1)
        var settings = TestNode.gossip
        settings.deadMemberRetention = .milliseconds(200)
        let one = try TestNode("one", security: security, gossip: settings)
        let seed = try await one.start()
        let before = try TestNode("two", epoch: 2_000, seeds: [seed], security: security)
        try await before.start()
        try await one.untilOthers("two")
        try await before.kill()
        try await one.observed.until { $0.view?.members.count == 1 }
        let after = try TestNode("two", epoch: 1_000, seeds: [seed], security: security, wallClock: { 1_500 })
        try await after.start()
        try await withNodes([one, after]) {
            try await one.observed.until { observations in
                observations.view?.liveMembers.contains { $0.identity == MemberIdentity(name: "two", epoch: 2_001) }
                    ?? false
            }
            try await after.untilOthers("one")
        }
    }

    @Test("a failed socket is reopened on the same port")
    func reopen() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        try await withNodes([one, two]) {
            try await two.untilOthers("one")
            let runner = one.service.gossipDriver
            try await runner.eventLoop.submit { runner.transport.socket?.close() }.get()
            try await one.log.until("cluster UDP socket failed")
            let views = two.observed.value.loads.values.map(\.count).reduce(0, +)
            try await two.observed.until { $0.loads.values.map(\.count).reduce(0, +) > views + 5 }
        }
    }

    @Test("a member reachable only over TCP stays alive and is flagged")
    func blockedUDP() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        let address = try await two.start()
        try await one.untilOthers("two")
        // From now on its datagrams go elsewhere, and it cannot open its socket again.
        let runner = two.service.gossipDriver
        try await runner.eventLoop.submit { runner.transport.socket?.close() }.get()
        let wire = try await RecordingUDPRelay.open(port: address.port)
        try await withNodes([one, two]) {
            try await one.observed.until { observations in
                observations.view?.members.contains { $0.identity.name == "two" && $0.isTCPOnly && $0.state == .alive }
                    ?? false
            }
            try await one.log.until("member is reachable over TCP but not UDP")
            #expect(one.observed.value.gone.isEmpty)
            let taken = await two.service.report().traffic
                .first { $0.direction == .in && $0.transport == .tcp && $0.outcome == "taken" }
            #expect(taken.map { $0.packets > 0 } ?? false)
        }
        try await wire.close()
    }
}
