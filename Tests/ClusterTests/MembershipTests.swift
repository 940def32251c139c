import Gossip
import NIOConcurrencyHelpers
import NIOCore
import Testing

@testable import Cluster

@Suite("Members that come and go", .timeLimit(.minutes(3)))
struct MembershipTests {
    @Test("a node that shuts down is seen to have left, not to have died")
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
            try await one.told.until { $0.state(of: "two") == .left && $0.gone == [identity] }
            #expect(!one.told.value.views.contains { $0.members.contains { $0.state == .dead } })
        }
    }

    @Test("a node that restarts while all seeds are down is found by those who knew it")
    func restartWithoutSeeds() async throws {
        let folder = try Folder()
        let security = try folder.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let first = try SocketAddress(ipAddress: Loopback.host(), port: 0)
        let two = try TestNode("two", seeds: [seed], security: security, bind: first)
        let place = try await two.start()
        let three = try TestNode("three", seeds: [seed], security: security)
        try await three.start()
        try await two.untilOthers("one", "three")
        try await three.untilOthers("one", "two")
        try await one.stop()
        try await two.stop()
        try await three.told.until { $0.state(of: "two") == .left }
        let bind = try SocketAddress(ipAddress: place.host, port: place.port)
        let again = try TestNode("two", epoch: 2_000, seeds: [seed], security: security, bind: bind)
        try await again.start()
        try await withNodes([three, again]) {
            try await again.untilOthers("three")
            try await three.untilOthers("two")
        }
    }

    @Test("a node that vanishes is given up, and its counts with it")
    func vanish() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        two.load.withLockedValue { $0 = LoadReport(inFlight: 5) }
        try await two.start()
        try await withNodes([one]) {
            try await one.told.until { $0.loads.values.contains { $0.contains { $0.inFlight == 5 } } }
            let identity = two.identity
            try await two.kill()
            try await one.told.until { $0.state(of: "two") == .dead && $0.gone == [identity] }
            let member = await one.service.report().members.first { $0.identity.name == "two" }
            #expect(member?.state == .dead && member?.inFlight == 0)
        }
    }

    @Test("a node that restarts replaces its earlier self, whose load is void")
    func restart() async throws {
        let folder = try Folder()
        let security = try folder.writeKeys(1)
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
            try await one.told.until { told in
                told.view?.living.contains { $0.identity == MemberIdentity(name: "two", epoch: 2_000) } ?? false
            }
            #expect(one.told.value.gone == [identity])
            try await after.untilOthers("one")
        }
    }

    @Test("what a node says of itself reaches the others")
    func tellFacts() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        try await withNodes([one, two]) {
            try await one.untilOthers("two")
            two.service.setFacts(NodeFacts(host: "host", zone: "here", version: "1", isReady: true, isDraining: true))
            try await one.told.until { told in
                told.view?.members.contains { $0.identity.name == "two" && $0.facts.isReady && $0.facts.isDraining }
                    ?? false
            }
        }
    }

    @Test("of nodes with one name the oldest keeps it, however soon the others came, and they take others")
    func shareName() async throws {
        let folder = try Folder()
        let security = try folder.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let older = try TestNode("two", epoch: 1_000, seeds: [seed], security: security)
        try await older.start()
        try await one.untilOthers("two")
        let clones = try [1_003, 20_001].map { try TestNode("two", epoch: $0, seeds: [seed], security: security) }
        for clone in clones {
            try await clone.start()
            try await clone.told.until { $0.names.count == 1 }
        }
        try await withNodes([one, older] + clones) {
            try await one.untilOthers("two", "two~2", "two~3")
            try await older.untilOthers("one", "two~2", "two~3")
            try await older.log.until("error: another node has begun with this node's name: this one keeps it")
            #expect(older.told.value.names.isEmpty)
            for clone in clones {
                try await clone.log.until("error: another node has this node's name: this one takes part under another")
            }
            #expect(Set(clones.flatMap(\.told.value.names)) == ["two~2", "two~3"])
        }
    }

    @Test("of two that began in the same millisecond one keeps the name")
    func beginTogether() async throws {
        let folder = try Folder()
        let security = try folder.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let twins = try (0..<2).map { _ in try TestNode("two", epoch: 1_003, seeds: [seed], security: security) }
        for twin in twins { try await twin.start() }
        try await withNodes([one] + twins) {
            try await one.untilOthers("two", "two~2")
            #expect(twins.flatMap(\.told.value.names) == ["two~2"])
        }
    }

    @Test("a node whose clock went back between two starts begins anew")
    func clockWentBack() async throws {
        let folder = try Folder()
        let security = try folder.writeKeys(1)
        let one = try TestNode("one", security: security)
        let seed = try await one.start()
        let before = try TestNode("two", epoch: 2_000, seeds: [seed], security: security)
        try await before.start()
        try await one.untilOthers("two")
        try await before.kill()
        try await one.told.until { $0.state(of: "two") == .dead }
        let after = try TestNode("two", epoch: 1_000, seeds: [seed], security: security, wallClock: { 1_500 })
        try await after.start()
        try await withNodes([one, after]) {
            try await after.log.until("begins anew")
            try await one.told.until { told in
                told.view?.living.contains { $0.identity == MemberIdentity(name: "two", epoch: 2_001) } ?? false
            }
            try await after.untilOthers("one")
            #expect(after.told.value.names.isEmpty)
        }
    }

    @Test("so does one that the others have forgotten since")
    func clockWentBackLater() async throws {
        let folder = try Folder()
        let security = try folder.writeKeys(1)
        var settings = TestNode.gossip
        settings.deadMemory = .milliseconds(200)
        let one = try TestNode("one", security: security, gossip: settings)
        let seed = try await one.start()
        let before = try TestNode("two", epoch: 2_000, seeds: [seed], security: security)
        try await before.start()
        try await one.untilOthers("two")
        try await before.kill()
        try await one.told.until { $0.view?.members.count == 1 }
        let after = try TestNode("two", epoch: 1_000, seeds: [seed], security: security, wallClock: { 1_500 })
        try await after.start()
        try await withNodes([one, after]) {
            try await one.told.until { told in
                told.view?.living.contains { $0.identity == MemberIdentity(name: "two", epoch: 2_001) } ?? false
            }
            try await after.untilOthers("one")
        }
    }

    @Test("a socket that breaks is opened again at the same port")
    func reopen() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        try await two.start()
        try await withNodes([one, two]) {
            try await two.untilOthers("one")
            let runner = one.service.runner
            try await runner.eventLoop.submit { runner.socket?.close() }.get()
            try await one.log.until("the UDP socket broke")
            let views = two.told.value.loads.values.map(\.count).reduce(0, +)
            try await two.told.until { $0.loads.values.map(\.count).reduce(0, +) > views + 5 }
        }
    }

    @Test("a member that only TCP reaches is not given up, and shown as such")
    func blockedUDP() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        let place = try await two.start()
        try await one.untilOthers("two")
        // From now on its datagrams go elsewhere, and it cannot open its socket again.
        let runner = two.service.runner
        try await runner.eventLoop.submit { runner.socket?.close() }.get()
        let wire = try await Wire.open(port: place.port)
        try await withNodes([one, two]) {
            try await one.told.until { told in
                told.view?.members.contains { $0.identity.name == "two" && $0.isTCPOnly && $0.state == .alive } ?? false
            }
            try await one.log.until("UDP does not reach a member")
            #expect(one.told.value.gone.isEmpty)
            let taken = await two.service.report().traffic
                .first { $0.direction == .in && $0.transport == .tcp && $0.outcome == "taken" }
            #expect(taken.map { $0.packets > 0 } ?? false)
        }
        try await wire.close()
    }
}
