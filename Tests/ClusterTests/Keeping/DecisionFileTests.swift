import Base
import Glibc
import Gossip
import NIOCore
import NIOPosix
import Testing

@testable import Cluster

@Suite("Override files")
struct OverrideFileTests {
    private func decision(_ backend: String, value: UInt32? = 1, time: UInt64 = 5) -> BackendOverride {
        BackendOverride(
            subject: BackendOverride.Subject(pool: "api", backend: backend, property: .drain),
            value: value,
            time: HybridTime(milliseconds: time),
            origin: "one"
        )
    }

    private func file(_ folder: TestStateDirectory, _ name: String = "one") -> OverrideFile {
        OverrideFile(.override, in: folder.path, nodeName: name)
    }

    /// File contents with a valid checksum.
    private func whole(_ heading: String, _ lines: String...) -> String {
        let body = ([heading] + lines).map { $0 + "\n" }.joined()
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in body.utf8 { hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01B3 }
        return body + "end \(lines.count) \(String(hash, radix: 16))\n"
    }

    @Test("lines from a newer release are preserved, and the rest apply")
    func laterLines() throws {
        let folder = try TestStateDirectory()
        let others = [
            "max_connections 5 5.0 - one api b", "drain 1 5.0 - one api b soon", "weight 4294967296 5.0 - one api b",
        ]
        let text = self.whole("apus overrides 1", others[0], "drain 1 5.0 - one api b", others[1], others[2])
        try folder.write("overrides-one.txt", text)
        var found = self.file(folder).read(isHeir: true)
        #expect(found.own == .read)
        #expect(found.text.decisions == [self.decision("b")])
        #expect(found.text.otherLines == others.map { Array($0.utf8) })
        found.text.decisions = []
        #expect(self.file(folder).write(found.text, isGuarded: false) == nil)
        #expect(self.file(folder).read(isHeir: true) == found)
    }

    @Test(
        "only a file whose checksum fails is moved aside",
        arguments: ["", "nonsense", "apus overrides 1\nend 0 0\n"]
    )
    func damaged(text: String) throws {
        let folder = try TestStateDirectory()
        let path = try folder.write("overrides-one.txt", text)
        #expect(self.file(folder).read(isHeir: true).own == .damaged(movedTo: path + ".damaged"))
        #expect(folder.names == ["overrides-one.txt.damaged"])
    }

    @Test("a file in a newer format is never overwritten")
    func laterForm() throws {
        let folder = try TestStateDirectory()
        let text = self.whole("apus overrides 2", "drain 1 5.0 - one api b")
        let path = try folder.write("overrides-one.txt", text)
        let file = self.file(folder)
        #expect(file.read(isHeir: true).own == .unreadable("written by a newer release"))
        let trouble = file.write(OverrideFileContents([self.decision("a")]), isGuarded: true)
        #expect(trouble?.hasPrefix("\(path): not overwriting an unreadable file") == true)
        #expect(try FileContents(path: path, sizeMax: 1_000).bytes == Array(text.utf8))
        try #require(unlink(path) == 0)
        #expect(file.write(OverrideFileContents([self.decision("a")]), isGuarded: true) == nil)
        #expect(file.read(isHeir: true).text.decisions == [self.decision("a")])
    }

    @Test("a directory at the file's path is left untouched")
    func noFile() throws {
        let folder = try TestStateDirectory()
        try folder.makeFolder("overrides-one.txt")
        #expect(self.file(folder).read(isHeir: true).own == .unreadable("it is a directory"))
        #expect(folder.names == ["overrides-one.txt"])
    }

    @Test("a renamed node adopts other nodes' readable files without changing them")
    func newName() throws {
        let folder = try TestStateDirectory()
        #expect(self.file(folder, "a").write(OverrideFileContents([self.decision("a")]), isGuarded: false) == nil)
        #expect(self.file(folder, "b").write(OverrideFileContents([self.decision("b")]), isGuarded: false) == nil)
        try folder.write("overrides-c.txt", "nonsense")
        try folder.write("other.txt", self.whole("apus overrides 1", "drain 1 5.0 - one api other"))
        let names = folder.names
        let found = self.file(folder, "new").read(isHeir: true)
        // The order depends on whether both writes fell in the same second.
        let others = ["overrides-a.txt", "overrides-b.txt"]
        #expect([.missing(others: others), .missing(others: others.reversed())].contains(found.own))
        #expect(Set(found.text.decisions) == [self.decision("a"), self.decision("b")])
        #expect(folder.names == names)
        // A node with its own file ignores the others.
        #expect(self.file(folder, "a").read(isHeir: true).text.decisions == [self.decision("a")])
    }

    @Test("a file that trails the newest by more than the tombstone retention is skipped")
    func longAgo() throws {
        let folder = try TestStateDirectory()
        let old = self.file(folder, "old")
        #expect(old.write(OverrideFileContents([self.decision("a")]), isGuarded: false) == nil)
        let age = Int(GossipSettings().tombstoneMemory / .seconds(1)) + 1
        var times = [timespec(tv_sec: time(nil) - age, tv_nsec: 0), timespec(tv_sec: time(nil) - age, tv_nsec: 0)]
        try #require(utimensat(AT_FDCWD, old.path, &times, 0) == 0)
        // A sole file is used regardless of age.
        #expect(self.file(folder, "new").read(isHeir: true).text.decisions == [self.decision("a")])
        #expect(self.file(folder, "b").write(OverrideFileContents([self.decision("b")]), isGuarded: false) == nil)
        #expect(self.file(folder, "new").read(isHeir: true).text.decisions == [self.decision("b")])
    }

    @Test("a standalone node adopts files only if no other node uses the directory")
    func sharedFolder() async throws {
        let folder = try TestStateDirectory()
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        func keeper(_ name: String, _ heritage: OverridePersister.AdoptionPolicy = .formerNodes) -> OverridePersister {
            OverridePersister(in: folder.path, nodeName: name, heritage: heritage, eventLoop: loop)
        }
        func found(_ keeper: OverridePersister) async throws -> [BackendOverride] {
            try await keeper.find().flatMap(\.text.decisions)
        }
        let (first, second) = (keeper("first"), keeper("second"))
        #expect(try await found(first) == [])
        #expect(self.file(folder, "first").write(OverrideFileContents([self.decision("a")]), isGuarded: false) == nil)
        #expect(try await found(second) == [])
        for keeper in [second, first] { try await loop.flatSubmit { keeper.close() }.get() }
        #expect(try await found(keeper("third")) == [self.decision("a")])
        #expect(try await found(keeper("fourth", .nobody)) == [])
    }
}
