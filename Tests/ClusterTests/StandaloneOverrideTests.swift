import Gossip
import TestTraits
import Testing

@testable import Cluster

@Suite("Overrides on a standalone node", .gossip, .timeLimit(.minutes(3)))
struct StandaloneOverrideTests {
    private let weight = BackendOverride.Subject(pool: "api", backend: "10.0.0.1:80", property: .weight)
    private let drain = BackendOverride.Subject(pool: "api", backend: "10.0.0.1:80", property: .drain)
    private let clock = Watched<UInt64>(1_700_000_000_000)

    /// A node that has started.
    private func started(_ directory: String?, _ name: String = "one", adopting files: [String] = []) async throws
        -> TestNode
    {
        let clock = self.clock
        let node = try TestNode(
            name,
            isAlone: true,
            stateDirectory: directory,
            adopting: files,
            wallClock: { clock.value }
        )
        await node.service.startStandalone()
        return node
    }

    private func active(_ node: TestNode) -> [BackendOverride.Subject: UInt32?] {
        Dictionary(uniqueKeysWithValues: (node.observed.value.view?.overrides ?? []).map { ($0.subject, $0.value) })
    }

    @Test("an override applies immediately and until it is cleared")
    func setAndClear() async throws {
        let node = try await self.started(nil)
        #expect(self.active(node).isEmpty)
        #expect(await node.service.setOverride(self.weight, value: 7))
        #expect(await node.service.setOverride(self.drain, value: 1))
        #expect(self.active(node) == [self.weight: 7, self.drain: 1])
        #expect(await node.service.setOverride(self.weight, value: nil))
        #expect(self.active(node) == [self.drain: 1])
        await node.service.close()
        #expect(await node.service.setOverride(self.weight, value: 8) == false)
    }

    @Test("set and cleared overrides survive a restart, and a cluster node reads the same file")
    func outlive() async throws {
        let directory = try TestStateDirectory()
        let before = try await self.started(directory.path)
        _ = await before.service.setOverride(self.weight, value: 3)
        _ = await before.service.setOverride(self.drain, value: 1)
        _ = await before.service.setOverride(self.weight, value: 4)
        _ = await before.service.setOverride(self.drain, value: nil)
        await before.service.close()
        #expect(directory.names == ["overrides-one.txt"])
        let after = try await self.started(directory.path)
        #expect(self.active(after) == [self.weight: 4])
        // A new override wins even if the clock went back.
        self.clock.change { $0 -= 3_600_000 }
        #expect(await after.service.setOverride(self.weight, value: 5))
        await after.service.close()
        let member = try TestNode("one", stateDirectory: directory.path)
        try await member.start()
        try await withNodes([member]) {
            try await member.untilOverridden(self.weight, 5)
            #expect(member.observed.value.view?.overrides.count == 1)
            _ = await member.service.setOverride(self.drain, value: 1)
        }
        let again = try await self.started(directory.path)
        #expect(self.active(again) == [self.weight: 5, self.drain: 1])
        await again.service.close()
    }

    @Test("an expired override does not return after a restart")
    func expire() async throws {
        let directory = try TestStateDirectory()
        let before = try await self.started(directory.path)
        _ = await before.service.setOverride(self.drain, value: 1, expiry: 1_700_000_000_100)
        #expect(self.active(before) == [self.drain: 1])
        self.clock.change { $0 += 101 }
        try await before.observed.until { $0.view?.overrides == [] }
        await before.service.close()
        let after = try await self.started(directory.path)
        #expect(self.active(after).isEmpty)
        await after.service.close()
    }

    @Test("a corrupt file is moved aside and logged")
    func surviveDamage() async throws {
        let directory = try TestStateDirectory()
        try directory.write("overrides-one.txt", "apus overrides 1\ndrain 1 5.0 - one api b\nend 1 0\n")
        let node = try await self.started(directory.path)
        try await node.log.until("moved aside")
        #expect(self.active(node).isEmpty)
        #expect(await node.service.setOverride(self.weight, value: 9))
        await node.service.close()
        #expect(directory.names == ["overrides-one.txt", "overrides-one.txt.damaged"])
    }

    @Test("an unreadable file is logged and left untouched, and new overrides are reported as unsaved")
    func leaveUnreadable() async throws {
        let directory = try TestStateDirectory()
        try directory.makeDirectory("overrides-one.txt")
        let node = try await self.started(directory.path)
        try await node.log.until("cannot read the overrides file", "it is a directory")
        #expect(await node.service.setOverride(self.weight, value: 9))
        #expect(await node.service.waitUntilOverridesSaved(.override)?.contains("not overwriting") == true)
        await node.service.close()
        #expect(directory.names == ["overrides-one.txt"])
    }

    @Test("rewriting the file preserves lines from a newer release")
    func rewriteLaterLines() async throws {
        let directory = try TestStateDirectory()
        let lines = [Array("max_connections 5 5.0 - one api b".utf8)]
        let text = BackendOverrideFileContents(unknownLines: lines).serialized(as: .override)
        try directory.write("overrides-one.txt", String(decoding: text, as: UTF8.self))
        let node = try await self.started(directory.path)
        #expect(await node.service.setOverride(self.drain, value: 1))
        await node.service.close()
        let found = BackendOverrideFile(.override, in: directory.path, nodeName: "one").read()
        #expect(found.contents.unknownLines == lines)
        #expect(found.contents.overrides.map(\.subject) == [self.drain])
    }

    @Test("a renamed node adopts its predecessor's overrides")
    func inherit() async throws {
        let directory = try TestStateDirectory()
        let before = try await self.started(directory.path)
        #expect(await before.service.setOverride(self.drain, value: 1))
        #expect(await before.service.waitUntilOverridesSaved(.override) == nil)
        await before.service.close()
        let after = try await self.started(directory.path, "two", adopting: directory.names)
        #expect(self.active(after) == [self.drain: 1])
        #expect(await after.service.setOverride(self.drain, value: nil))
        await after.service.close()
        let last = try await self.started(directory.path, "three", adopting: directory.names)
        #expect(self.active(last).isEmpty)
        await last.service.close()
    }

    @Test("overrides that cannot be saved are logged once and still apply")
    func appliesWhenUnsaved() async throws {
        let node = try await self.started("/nonexistent")
        for value in 1...20 as ClosedRange<UInt32> {
            #expect(await node.service.setOverride(self.weight, value: value))
        }
        #expect(self.active(node) == [self.weight: 20])
        #expect(
            await node.service.waitUntilOverridesSaved(.override)
                == "/nonexistent/overrides-one.txt: open: No such file or directory"
        )
        await node.service.close()
        #expect(node.log.lines.filter { $0.contains("cannot save overrides") }.count == 1)
        #expect(node.log.lines.contains { $0.contains("/nonexistent/overrides-one.txt: open: No such file") })
    }
}
