import Base
import Glibc
import Gossip
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Cluster

@Suite("Override files", .gossip)
struct BackendOverrideFileTests {
    private func backendOverride(_ backend: String, value: UInt32? = 1, time: UInt64 = 5) -> BackendOverride {
        BackendOverride(
            subject: BackendOverride.Subject(pool: "api", backend: backend, property: .drain),
            value: value,
            time: HybridTime(milliseconds: time),
            originNodeName: "one"
        )
    }

    private func file(_ directory: TestStateDirectory, _ name: String = "one") -> BackendOverrideFile {
        BackendOverrideFile(.override, in: directory.path, nodeName: name)
    }

    /// File contents with a valid checksum.
    private func withChecksum(_ heading: String, _ lines: String...) -> String {
        let body = ([heading] + lines).map { $0 + "\n" }.joined()
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in body.utf8 { hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01B3 }
        return body + "end \(lines.count) \(String(hash, radix: 16))\n"
    }

    @Test("lines from a newer release are preserved, and the rest apply")
    func laterLines() throws {
        let directory = try TestStateDirectory()
        let others = [
            "max_connections 5 5.0 - one api b", "drain 1 5.0 - one api b soon", "weight 4294967296 5.0 - one api b",
        ]
        let text = self.withChecksum("apus overrides 1", others[0], "drain 1 5.0 - one api b", others[1], others[2])
        try directory.write("overrides-one.txt", text)
        var found = self.file(directory).read()
        #expect(found.status == .read)
        #expect(found.contents.overrides == [self.backendOverride("b")])
        #expect(found.contents.unknownLines == others.map { Array($0.utf8) })
        found.contents.overrides = []
        #expect(self.file(directory).write(found.contents, isWriteProtected: false) == nil)
        #expect(self.file(directory).read() == found)
    }

    @Test(
        "only a file whose checksum fails is moved aside",
        arguments: ["", "nonsense", "apus overrides 1\nend 0 0\n"]
    )
    func damaged(text: String) throws {
        let directory = try TestStateDirectory()
        let path = try directory.write("overrides-one.txt", text)
        #expect(self.file(directory).read().status == .damaged(movedTo: path + ".damaged"))
        #expect(directory.names == ["overrides-one.txt.damaged"])
    }

    @Test("a file in a newer format is never overwritten")
    func laterForm() throws {
        let directory = try TestStateDirectory()
        let text = self.withChecksum("apus overrides 2", "drain 1 5.0 - one api b")
        let path = try directory.write("overrides-one.txt", text)
        let file = self.file(directory)
        #expect(file.read().status == .unreadable("written by a newer release"))
        let problem = file.write(BackendOverrideFileContents([self.backendOverride("a")]), isWriteProtected: true)
        #expect(problem?.hasPrefix("\(path): not overwriting an unreadable file") == true)
        #expect(try FileContents(path: path, maxSize: 1_000).bytes == Array(text.utf8))
        try #require(unlink(path) == 0)
        #expect(file.write(BackendOverrideFileContents([self.backendOverride("a")]), isWriteProtected: true) == nil)
        #expect(file.read().contents.overrides == [self.backendOverride("a")])
    }

    @Test("a directory at the file's path is left untouched")
    func noFile() throws {
        let directory = try TestStateDirectory()
        try directory.makeDirectory("overrides-one.txt")
        #expect(self.file(directory).read().status == .unreadable("it is a directory"))
        #expect(directory.names == ["overrides-one.txt"])
    }

    @Test("a renamed node adopts other nodes' readable files without changing them")
    func newName() throws {
        let directory = try TestStateDirectory()
        #expect(
            self.file(directory, "a").write(
                BackendOverrideFileContents([self.backendOverride("a")]),
                isWriteProtected: false
            )
                == nil
        )
        #expect(
            self.file(directory, "b").write(
                BackendOverrideFileContents([self.backendOverride("b")]),
                isWriteProtected: false
            )
                == nil
        )
        try directory.write("overrides-c.txt", "nonsense")
        try directory.write("other.txt", self.withChecksum("apus overrides 1", "drain 1 5.0 - one api other"))
        let names = directory.names
        let found = self.file(directory, "new").read(adopting: names)
        #expect(found.status == .missing(others: ["overrides-a.txt", "overrides-b.txt"]))
        #expect(Set(found.contents.overrides) == [self.backendOverride("a"), self.backendOverride("b")])
        #expect(directory.names == names)
        // A node with its own file ignores the others.
        #expect(
            self.file(directory, "a").read(adopting: names).contents.overrides == [
                self.backendOverride("a")
            ]
        )
    }
}
