import Glibc
import Gossip
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Cluster

@Suite("Backends added and removed by operators", .gossip, .timeLimit(.minutes(3)))
struct BackendListEntryTests {
    private let one = BackendOverride.Subject(pool: "web", backend: "10.0.0.1:80", property: .presence)
    private let two = BackendOverride.Subject(pool: "web", backend: "[fd00::2]:80", property: .presence)
    private let drain = BackendOverride.Subject(pool: "web", backend: "b", property: .drain)

    @Test("a change applies locally at once, then on all nodes, and on new nodes as they join")
    func reachAll() async throws {
        let first = try TestNode("one")
        let seed = try await first.start()
        let second = try TestNode("two", seeds: [seed])
        try await second.start()
        let late = try TestNode("late", seeds: [seed])
        try await withNodes([first, second, late]) {
            try await first.untilOthers("two")
            #expect(await second.service.setOverride(self.one, value: 7))
            #expect(second.observed.value.additions.map(\.value) == [7])
            #expect(await second.service.overrides().map(\.subject) == [self.one])
            try await first.untilListed([self.one: 7])
            #expect(await first.service.setOverride(self.two, value: BackendOverride.removedFromPoolValue))
            #expect(await first.service.setOverride(self.one, value: nil))
            try await second.untilListed([self.two: BackendOverride.removedFromPoolValue])
            try await late.start()
            try await late.observed.until { $0.joins == 1 }
            #expect(late.observed.value.overridesWhenJoined.map(\.subject) == [self.two])
        }
        #expect(await first.service.setOverride(self.one, value: BackendOverride.removedFromPoolValue) == false)
    }

    @Test("additions survive a restart in a separate file")
    func outliveRestart() async throws {
        let directory = try TestStateDirectory()
        let before = try TestNode("one", stateDirectory: directory.path)
        try await before.start()
        #expect(await before.service.setOverride(self.one, value: 3))
        #expect(await before.service.setOverride(self.two, value: BackendOverride.removedFromPoolValue))
        #expect(await before.service.waitUntilOverridesSaved(.addition) == nil)
        #expect(directory.names == ["additions-one.txt"])
        _ = await before.service.setOverride(self.drain, value: 1)
        try await before.stop()
        #expect(directory.names == ["additions-one.txt", "overrides-one.txt"])
        let lines = String(decoding: try self.bytes(directory), as: UTF8.self).split(separator: "\n")
        #expect(lines[0] == "apus additions 1")
        #expect(lines[1] == "add 3 1700000000000.0 - one web 10.0.0.1:80")
        #expect(lines[2] == "remove 1 1700000000000.1 - one web [fd00::2]:80")
        let after = try TestNode("one", epoch: 2_000, stateDirectory: directory.path)
        try await after.start()
        try await withNodes([after]) {
            try await after.untilListed([self.one: 3, self.two: BackendOverride.removedFromPoolValue])
            try await after.untilOverridden(self.drain, 1)
        }
    }

    private func bytes(_ directory: TestStateDirectory) throws -> [UInt8] {
        let file = try #require(fopen("\(directory.path)/additions-one.txt", "r"))
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: 10_000)
        let count = fread(&bytes, 1, bytes.count, file)
        return Array(bytes[..<count])
    }

    @Test("on a full disk, the addition applies, the error is logged and the old file survives")
    func fullDisk() async throws {
        let directory = try TestStateDirectory()
        let node = try TestNode("one", stateDirectory: directory.path)
        try await node.start()
        try await withNodes([node]) {
            #expect(await node.service.setOverride(self.one, value: BackendOverride.removedFromPoolValue))
            #expect(await node.service.waitUntilOverridesSaved(.addition) == nil)
            let old = try self.bytes(directory)
            let path = "\(directory.path)/additions-one.txt"
            try #require(symlink("/dev/full", path + ".new") == 0)
            #expect(await node.service.setOverride(self.two, value: BackendOverride.removedFromPoolValue))
            #expect(await node.service.waitUntilOverridesSaved(.addition) == "\(path): write: No space left on device")
            #expect(try self.bytes(directory) == old)
            // Other overrides are still saved.
            _ = await node.service.setOverride(self.drain, value: 1)
            #expect(await node.service.waitUntilOverridesSaved(.override) == nil)
            #expect(node.observed.value.additions.count == 2)
        }
    }

    @Test("a corrupt file is moved aside and logged, and lines from a newer release are preserved")
    func otherFiles() async throws {
        let directory = try TestStateDirectory()
        try directory.write("additions-one.txt", "apus additions 1\nremove 1 5.0 - one web b\nend 1 0\n")
        let node = try TestNode("one", stateDirectory: directory.path)
        try await node.start()
        try await withNodes([node]) {
            try await node.log.until("moved aside")
            #expect(directory.names == ["additions-one.txt.damaged"])
        }
        let lines = [Array("pause 1 5.0 - one web 10.0.0.9:80".utf8)]
        let text = BackendOverrideFileContents(unknownLines: lines).serialized(as: .addition)
        try directory.write("additions-one.txt", String(decoding: text, as: UTF8.self))
        let later = try TestNode("one", epoch: 2_000, stateDirectory: directory.path)
        try await later.start()
        try await withNodes([later]) {
            #expect(await later.service.setOverride(self.one, value: BackendOverride.removedFromPoolValue))
            #expect(await later.service.waitUntilOverridesSaved(.addition) == nil)
        }
        let kept = try BackendOverrideFileContents(self.bytes(directory), .addition)
        #expect(kept.unknownLines == lines && kept.overrides.map(\.subject) == [self.one])
    }

    @Test("a standalone node saves additions too")
    func standalone() async throws {
        let directory = try TestStateDirectory()
        let before = try TestNode("one", isAlone: true, stateDirectory: directory.path)
        await before.service.startStandalone()
        #expect(await before.service.setOverride(self.one, value: 2))
        #expect(await before.service.setOverride(self.two, value: BackendOverride.removedFromPoolValue))
        #expect(await before.service.setOverride(self.two, value: nil))
        #expect(await before.service.setOverride(self.drain, value: 1))
        await before.service.close()
        #expect(directory.names == ["additions-one.txt", "overrides-one.txt"])
        #expect(before.observed.value.additions.map(\.value) == [2])
        let after = try TestNode("one", isAlone: true, stateDirectory: directory.path)
        await after.service.startStandalone()
        #expect(await after.service.overrides().map(\.subject) == [self.one, self.drain])
        await after.service.close()
    }

    @Test("a node resolves names through peers, and the freshest result wins")
    func names() async throws {
        let requester = try TestNode("one")
        let seed = try await requester.start()
        let others = try [TestNode("two", seeds: [seed]), TestNode("three", seeds: [seed])]
        for node in others { try await node.start() }
        let service = PeerServiceDiscoveryResult.SRVEntry(
            target: "a",
            port: 80,
            priority: 1,
            weight: 2,
            addresses: [[10, 0, 0, 1]]
        )
        let hosts = PeerServiceDiscoveryResult.Query(.addresses, of: "app")
        let services = PeerServiceDiscoveryResult.Query(.services, of: "_http._tcp.app")
        others[0].names.withLockedValue {
            $0[hosts] = PeerServiceDiscoveryResult(age: .seconds(60), addresses: [[10, 0, 0, 1]])
            $0[services] = PeerServiceDiscoveryResult(age: .seconds(1), services: [service])
        }
        others[1].names.withLockedValue {
            $0[hosts] = PeerServiceDiscoveryResult(age: .seconds(2), addresses: [[10, 0, 0, 2]])
        }
        try await withNodes([requester] + others) {
            try await requester.observed.until { observations in
                observations.view?.liveMembers.count == 3
                    && observations.view?.minProtocolVersion == GossipProtocolVersion.current
            }
            async let found = requester.service.resolveNameThroughPeers(hosts)
            async let serviceResult = requester.service.resolveNameThroughPeers(services)
            async let unknown = requester.service.resolveNameThroughPeers(
                PeerServiceDiscoveryResult.Query(.addresses, of: "_http._tcp.app")
            )
            var fresh = PeerServiceDiscoveryResult(age: .seconds(2), addresses: [[10, 0, 0, 2]])
            var only = PeerServiceDiscoveryResult(age: .seconds(1), services: [service])
            (fresh.memberName, only.memberName) = ("three", "two")
            #expect(await found == fresh)
            #expect(await serviceResult == only)
            #expect(await unknown == nil)
        }
        #expect(await requester.service.resolveNameThroughPeers(hosts) == nil)
    }
}
