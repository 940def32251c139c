import Base
import Glibc
import Gossip
import NIOCore
import NIOPosix
import Testing

@testable import Cluster

@Suite("Files of decisions")
struct DecisionFileTests {
    private func decision(_ backend: String, value: UInt32? = 1, time: UInt64 = 5) -> Decision {
        Decision(
            subject: Decision.Subject(pool: "api", backend: backend, property: .drain),
            value: value,
            time: HybridTime(milliseconds: time),
            origin: "one"
        )
    }

    private func file(_ folder: Folder, _ name: String = "one") -> DecisionFile {
        DecisionFile(.override, in: folder.path, nodeName: name)
    }

    /// A text with a checksum that is right.
    private func whole(_ heading: String, _ lines: String...) -> String {
        let body = ([heading] + lines).map { $0 + "\n" }.joined()
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in body.utf8 { hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01B3 }
        return body + "end \(lines.count) \(String(hash, radix: 16))\n"
    }

    @Test("lines of a later release stay where they are, and all others count")
    func laterLines() throws {
        let folder = try Folder()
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
        let folder = try Folder()
        let path = try folder.write("overrides-one.txt", text)
        #expect(self.file(folder).read(isHeir: true).own == .damaged(movedTo: path + ".damaged"))
        #expect(folder.names == ["overrides-one.txt.damaged"])
    }

    @Test("a file of a form that only a later release knows is left alone, and not replaced while it is there")
    func laterForm() throws {
        let folder = try Folder()
        let text = self.whole("apus overrides 2", "drain 1 5.0 - one api b")
        let path = try folder.write("overrides-one.txt", text)
        let file = self.file(folder)
        #expect(file.read(isHeir: true).own == .unreadable("only a later release understands it"))
        let trouble = file.write(DecisionText([self.decision("a")]), isGuarded: true)
        #expect(trouble?.hasPrefix("\(path): it could not be read, and is left alone") == true)
        #expect(try NamedFile(path: path, sizeMax: 1_000).bytes == Array(text.utf8))
        try #require(unlink(path) == 0)
        #expect(file.write(DecisionText([self.decision("a")]), isGuarded: true) == nil)
        #expect(file.read(isHeir: true).text.decisions == [self.decision("a")])
    }

    @Test("what is no file is left alone")
    func noFile() throws {
        let folder = try Folder()
        try folder.makeFolder("overrides-one.txt")
        #expect(self.file(folder).read(isHeir: true).own == .unreadable("it is a directory"))
        #expect(folder.names == ["overrides-one.txt"])
    }

    @Test("a node of a new name finds what others left, but for what cannot be read, and leaves their files alone")
    func newName() throws {
        let folder = try Folder()
        #expect(self.file(folder, "a").write(DecisionText([self.decision("a")]), isGuarded: false) == nil)
        #expect(self.file(folder, "b").write(DecisionText([self.decision("b")]), isGuarded: false) == nil)
        try folder.write("overrides-c.txt", "nonsense")
        try folder.write("other.txt", self.whole("apus overrides 1", "drain 1 5.0 - one api other"))
        let names = folder.names
        let found = self.file(folder, "new").read(isHeir: true)
        // The newer file comes first if a second has begun between the two writes.
        let others = ["overrides-a.txt", "overrides-b.txt"]
        #expect([.missing(others: others), .missing(others: others.reversed())].contains(found.own))
        #expect(Set(found.text.decisions) == [self.decision("a"), self.decision("b")])
        #expect(folder.names == names)
        // Who has a file of its own needs no others.
        #expect(self.file(folder, "a").read(isHeir: true).text.decisions == [self.decision("a")])
    }

    @Test("a file that is older than the memory of what was taken back is left out beside a later one")
    func longAgo() throws {
        let folder = try Folder()
        let old = self.file(folder, "old")
        #expect(old.write(DecisionText([self.decision("a")]), isGuarded: false) == nil)
        let age = Int(GossipSettings().tombstoneMemory / .seconds(1)) + 1
        var times = [timespec(tv_sec: time(nil) - age, tv_nsec: 0), timespec(tv_sec: time(nil) - age, tv_nsec: 0)]
        try #require(utimensat(AT_FDCWD, old.path, &times, 0) == 0)
        // The only one there is counts, however old it is.
        #expect(self.file(folder, "new").read(isHeir: true).text.decisions == [self.decision("a")])
        #expect(self.file(folder, "b").write(DecisionText([self.decision("b")]), isGuarded: false) == nil)
        #expect(self.file(folder, "new").read(isHeir: true).text.decisions == [self.decision("b")])
    }

    @Test("without a cluster a node takes over what is left when no other node uses the folder")
    func sharedFolder() async throws {
        let folder = try Folder()
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        func keeper(_ name: String, _ heritage: DecisionKeeper.Heritage = .formerNodes) -> DecisionKeeper {
            DecisionKeeper(in: folder.path, nodeName: name, heritage: heritage, eventLoop: loop)
        }
        func found(_ keeper: DecisionKeeper) async throws -> [Decision] {
            try await keeper.find().flatMap(\.text.decisions)
        }
        let (first, second) = (keeper("first"), keeper("second"))
        #expect(try await found(first) == [])
        #expect(self.file(folder, "first").write(DecisionText([self.decision("a")]), isGuarded: false) == nil)
        #expect(try await found(second) == [])
        for keeper in [second, first] { try await loop.flatSubmit { keeper.close() }.get() }
        #expect(try await found(keeper("third")) == [self.decision("a")])
        #expect(try await found(keeper("fourth", .nobody)) == [])
    }
}
