import Gossip
import Testing

@testable import Cluster

@Suite("Overrides on a standalone node", .timeLimit(.minutes(3)))
struct StandaloneOverrideTests {
    private let weight = BackendOverride.Subject(pool: "api", backend: "10.0.0.1:80", property: .weight)
    private let drain = BackendOverride.Subject(pool: "api", backend: "10.0.0.1:80", property: .drain)
    private let clock = Watched<UInt64>(1_700_000_000_000)

    /// A node that has started.
    private func started(_ directory: String?, _ name: String = "one") async throws -> TestNode {
        let clock = self.clock
        let node = try TestNode(name, isAlone: true, stateDirectory: directory, wallClock: { clock.value })
        await node.service.startAlone()
        return node
    }

    private func inForce(_ node: TestNode) -> [BackendOverride.Subject: UInt32?] {
        Dictionary(uniqueKeysWithValues: (node.told.value.view?.decisions ?? []).map { ($0.subject, $0.value) })
    }

    @Test("an override applies immediately and until it is cleared")
    func decide() async throws {
        let node = try await self.started(nil)
        #expect(self.inForce(node).isEmpty)
        #expect(await node.service.decide(self.weight, value: 7))
        #expect(await node.service.decide(self.drain, value: 1))
        #expect(self.inForce(node) == [self.weight: 7, self.drain: 1])
        #expect(await node.service.decide(self.weight, value: nil))
        #expect(self.inForce(node) == [self.drain: 1])
        await node.service.close()
        #expect(await node.service.decide(self.weight, value: 8) == false)
    }

    @Test("set and cleared overrides survive a restart, and a cluster node reads the same file")
    func outlive() async throws {
        let folder = try TestStateDirectory()
        let before = try await self.started(folder.path)
        _ = await before.service.decide(self.weight, value: 3)
        _ = await before.service.decide(self.drain, value: 1)
        _ = await before.service.decide(self.weight, value: 4)
        _ = await before.service.decide(self.drain, value: nil)
        await before.service.close()
        #expect(folder.names == ["overrides-one.txt"])
        let after = try await self.started(folder.path)
        #expect(self.inForce(after) == [self.weight: 4])
        // A new override wins even if the clock went back.
        self.clock.change { $0 -= 3_600_000 }
        #expect(await after.service.decide(self.weight, value: 5))
        await after.service.close()
        let member = try TestNode("one", stateDirectory: folder.path)
        try await member.start()
        try await withNodes([member]) {
            try await member.untilDecided(self.weight, 5)
            #expect(member.told.value.view?.decisions.count == 1)
            _ = await member.service.decide(self.drain, value: 1)
        }
        let again = try await self.started(folder.path)
        #expect(self.inForce(again) == [self.weight: 5, self.drain: 1])
        await again.service.close()
    }

    @Test("an expired override does not return after a restart")
    func expire() async throws {
        let folder = try TestStateDirectory()
        let before = try await self.started(folder.path)
        _ = await before.service.decide(self.drain, value: 1, expiry: 1_700_000_000_100)
        #expect(self.inForce(before) == [self.drain: 1])
        self.clock.change { $0 += 101 }
        try await before.told.until { $0.view?.decisions == [] }
        await before.service.close()
        let after = try await self.started(folder.path)
        #expect(self.inForce(after).isEmpty)
        await after.service.close()
    }

    @Test("a corrupt file is moved aside and logged")
    func surviveDamage() async throws {
        let folder = try TestStateDirectory()
        try folder.write("overrides-one.txt", "apus overrides 1\ndrain 1 5.0 - one api b\nend 1 0\n")
        let node = try await self.started(folder.path)
        try await node.log.until("moved aside")
        #expect(self.inForce(node).isEmpty)
        #expect(await node.service.decide(self.weight, value: 9))
        await node.service.close()
        #expect(folder.names == ["overrides-one.txt", "overrides-one.txt.damaged"])
    }

    @Test("an unreadable file is logged and left untouched, and new overrides are reported as unsaved")
    func leaveUnreadable() async throws {
        let folder = try TestStateDirectory()
        try folder.makeFolder("overrides-one.txt")
        let node = try await self.started(folder.path)
        try await node.log.until("cannot read the overrides file", "it is a directory")
        #expect(await node.service.decide(self.weight, value: 9))
        #expect(await node.service.whenKept(.override)?.contains("not overwriting") == true)
        await node.service.close()
        #expect(folder.names == ["overrides-one.txt"])
    }

    @Test("rewriting the file preserves lines from a newer release")
    func rewriteLaterLines() async throws {
        let folder = try TestStateDirectory()
        let lines = [Array("max_connections 5 5.0 - one api b".utf8)]
        let text = OverrideFileContents(otherLines: lines).bytes(.override)
        try folder.write("overrides-one.txt", String(decoding: text, as: UTF8.self))
        let node = try await self.started(folder.path)
        #expect(await node.service.decide(self.drain, value: 1))
        await node.service.close()
        let found = OverrideFile(.override, in: folder.path, nodeName: "one").read(isHeir: false)
        #expect(found.text.otherLines == lines)
        #expect(found.text.decisions.map(\.subject) == [self.drain])
    }

    @Test("a renamed node adopts its predecessor's overrides")
    func inherit() async throws {
        let folder = try TestStateDirectory()
        let before = try await self.started(folder.path)
        #expect(await before.service.decide(self.drain, value: 1))
        #expect(await before.service.whenKept(.override) == nil)
        await before.service.close()
        let after = try await self.started(folder.path, "two")
        #expect(self.inForce(after) == [self.drain: 1])
        #expect(await after.service.decide(self.drain, value: nil))
        await after.service.close()
        let last = try await self.started(folder.path, "three")
        #expect(self.inForce(last).isEmpty)
        await last.service.close()
    }

    @Test("overrides that cannot be saved are logged once and still apply")
    func holdUnkept() async throws {
        let node = try await self.started("/nonexistent")
        for value in 1...20 as ClosedRange<UInt32> { #expect(await node.service.decide(self.weight, value: value)) }
        #expect(self.inForce(node) == [self.weight: 20])
        #expect(
            await node.service.whenKept(.override) == "/nonexistent/overrides-one.txt: open: No such file or directory"
        )
        await node.service.close()
        #expect(node.log.lines.filter { $0.contains("cannot save overrides") }.count == 1)
        #expect(node.log.lines.contains { $0.contains("/nonexistent/overrides-one.txt: open: No such file") })
    }
}
