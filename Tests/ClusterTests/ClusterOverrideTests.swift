import Gossip
import TestTraits
import Testing

@testable import Cluster

@Suite("Backend overrides in a cluster", .gossip, .timeLimit(.minutes(3)))
struct ClusterOverrideTests {
    private let weight = BackendOverride.Subject(pool: "api", backend: "10.0.0.1:80", property: .weight)
    private let drain = BackendOverride.Subject(pool: "api", backend: "10.0.0.1:80", property: .drain)

    @Test("an override applies locally at once and then on all nodes")
    func reachAll() async throws {
        let one = try TestNode("one")
        let seed = try await one.start()
        let two = try TestNode("two", seeds: [seed])
        let three = try TestNode("three", seeds: [seed])
        try await two.start()
        try await three.start()
        try await withNodes([one, two, three]) {
            try await one.untilOthers("two", "three")
            try await two.untilOthers("one", "three")
            #expect(await two.service.setOverride(self.weight, value: 7))
            #expect(two.observed.value.view?.overrides.first?.value == 7)
            for node in [one, three] { try await node.untilOverridden(self.weight, 7) }
            #expect(await three.service.setOverride(self.weight, value: nil))
            for node in [one, two] { try await node.untilOverridden(self.weight, nil) }
        }
    }

    @Test("a node keeps its overrides across a restart")
    func outliveRestart() async throws {
        let directory = try TestStateDirectory()
        let before = try TestNode("one", stateDirectory: directory.path)
        try await before.start()
        await before.service.setOverride(self.weight, value: 3)
        await before.service.setOverride(self.drain, value: 1)
        await before.service.setOverride(self.weight, value: 4)
        try await before.stop()
        #expect(directory.names == ["overrides-one.txt"])
        let after = try TestNode("one", epoch: 2_000, stateDirectory: directory.path)
        try await after.start()
        try await withNodes([after]) {
            try await after.untilOverridden(self.weight, 4)
            try await after.untilOverridden(self.drain, 1)
        }
    }

    @Test("after a full restart, one node's saved overrides reach all nodes")
    func outliveAll() async throws {
        let directory = try TestStateDirectory()
        let before = try TestNode("one", stateDirectory: directory.path)
        try await before.start()
        await before.service.setOverride(self.drain, value: 1)
        try await before.kill()
        let two = try TestNode("two")
        let seed = try await two.start()
        let one = try TestNode("one", epoch: 2_000, seeds: [seed], stateDirectory: directory.path)
        try await one.start()
        try await withNodes([one, two]) { try await two.untilOverridden(self.drain, 1) }
    }

    @Test("a corrupt file is moved aside and logged, and the node runs without it")
    func surviveDamage() async throws {
        let directory = try TestStateDirectory()
        try directory.write("overrides-one.txt", "apus overrides 1\ndrain 1 5.0 - one api b\nend 1 0\n")
        let node = try TestNode("one", stateDirectory: directory.path)
        try await node.start()
        try await withNodes([node]) {
            try await node.log.until("moved aside")
            #expect(directory.names == ["overrides-one.txt.damaged"])
            await node.service.setOverride(self.weight, value: 9)
        }
        #expect(directory.names == ["overrides-one.txt", "overrides-one.txt.damaged"])
    }

    @Test("an override expires")
    func expire() async throws {
        let clock = Watched<UInt64>(1_700_000_000_000)
        let node = try TestNode("one", wallClock: { clock.value })
        try await node.start()
        try await withNodes([node]) {
            await node.service.setOverride(self.drain, value: 1, expiry: 1_700_000_005_000)
            try await node.untilOverridden(self.drain, 1)
            clock.change { $0 += 5_001 }
            try await node.untilOverridden(self.drain, nil)
        }
    }

    @Test("an override that cannot be saved is logged and still applies")
    func appliesWhenUnsaved() async throws {
        let node = try TestNode("one", stateDirectory: "/nonexistent")
        try await node.start()
        try await withNodes([node]) {
            #expect(await node.service.setOverride(self.weight, value: 9))
            try await node.log.until("cannot save overrides")
        }
    }

    @Test("a stopped service rejects overrides")
    func rejectWhenStopped() async throws {
        let node = try TestNode("one")
        #expect(await node.service.setOverride(self.weight, value: 9) == false)
        try await node.start()
        try await node.stop()
        #expect(await node.service.setOverride(self.weight, value: 9) == false)
    }
}
