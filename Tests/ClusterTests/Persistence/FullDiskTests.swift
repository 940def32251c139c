import Base
import Glibc
import Gossip
import NIOCore
import TestTraits
import Testing

@testable import Cluster

@Suite("Full disk", .gossip, .timeLimit(.minutes(3)))
struct FullDiskTests {
    private let weight = BackendOverride.Subject(pool: "api", backend: "10.0.0.1:80", property: .weight)

    @Test("an unsaved override is logged and applies, the old file survives, and the next save works")
    func recover() async throws {
        let directory = try TestStateDirectory()
        let node = try TestNode("one", stateDirectory: directory.path)
        try await node.start()
        try await withNodes([node]) {
            #expect(await node.service.setOverride(self.weight, value: 1))
            #expect(await node.service.waitUntilOverridesSaved(.override) == nil)
            let path = "\(directory.path)/overrides-one.txt"
            let old = try FileContents(path: path, maxSize: 10_000).bytes
            // Make writes to the temporary file fail with ENOSPC.
            try #require(symlink("/dev/full", path + ".new") == 0)
            #expect(await node.service.setOverride(self.weight, value: 2))
            try await node.log.until("cannot save overrides", "write: No space left on device")
            #expect(await node.service.waitUntilOverridesSaved(.override) == "\(path): write: No space left on device")
            #expect(try FileContents(path: path, maxSize: 10_000).bytes == old)
            try await node.untilOverridden(self.weight, 2)
            // There is room again.
            #expect(await node.service.setOverride(self.weight, value: 3))
            #expect(await node.service.waitUntilOverridesSaved(.override) == nil)
        }
        #expect(directory.names == ["overrides-one.txt"])
        let after = try TestNode("one", epoch: 2_000, stateDirectory: directory.path)
        try await after.start()
        try await withNodes([after]) { try await after.untilOverridden(self.weight, 3) }
    }
}
