import ApusConfiguration
import Base
import Cluster
import FoundationEssentials
import Glibc
import Gossip
import Logging
import TestSupport
import TestTraits
import Testing

@testable import Harness
@testable import Node

@Suite("Adopting the files of earlier node names", .sockets)
final class StateDirectoryTests {
    private static let otherKey = "HxAREhMUFRYXGBkaGxwdHgABAgMEBQYHCAkKCwwNDg8=\n"
    private let directory: PrivateDirectory
    private let warnings = Monitor<[String]>([])

    init() throws { self.directory = try PrivateDirectory() }

    deinit { try? FileManager.default.removeItem(atPath: self.directory.path) }

    /// Opens the directory as a node does; `cluster` is nil for a standalone node.
    @discardableResult
    private func open(_ name: String, cluster: String? = "apus", keys: String = OIDCTestSite.key, instance: Int? = nil)
        throws -> StateDirectory
    {
        let file = try self.directory.write("cluster.key", keys)
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", routes: [{respond: {status: 200}}]}}
            node: {name: \(name), state_directory: \(self.directory.path)}
            \(cluster.map { "cluster: {name: \($0), key_file: \(file)}" } ?? "")
            """
        let logger = Logger(label: "test") { [warnings] _ in RecordingWarningHandler(warnings) }
        ProcessSpawner.waitForPendingSpawn()
        return StateDirectory(try configuration(yaml), instance: instance, logger: logger)
    }

    private func write(_ name: String, _ text: String = "x", daysAgo: Int = 0) throws {
        // Like a node, never write through a link.
        unlink("\(self.directory.path)/\(name)")
        try self.touch(try self.directory.write(name, text), daysAgo: daysAgo)
    }

    private func touch(_ path: String, daysAgo: Int) throws {
        let date = Date(timeIntervalSinceNow: -86_400 * Double(daysAgo))
        try FileManager.default.setAttributes([.modificationDate: date], ofItemAtPath: path)
    }

    /// Gives all files new times, in or against the order of their names.
    private func restore(isReversed: Bool) throws {
        for (index, name) in try FileManager.default.contentsOfDirectory(atPath: self.directory.path).sorted()
            .enumerated()
        {
            try self.touch("\(self.directory.path)/\(name)", daysAgo: isReversed ? index + 1 : -index - 1)
        }
    }

    /// Writes the record of a standalone node without the lines `current` and `written`.
    private func writeOldRecord(of name: String, adoptedAt time: UInt64) throws {
        let framing = LineFraming(header: "apus node 1") {
            String(HashMixer.hash(String(decoding: $0, as: UTF8.self)), radix: 16)
        }
        let bytes = framing.encode([Array("adopted \(time)".utf8)])
        try self.write("node-\(name).txt", String(decoding: bytes, as: UTF8.self))
    }

    private func text(_ name: String) -> String? { try? self.directory.text(of: name) }

    @Test("a new name copies the newest file of each kind, and changes no other name's files")
    func newest() throws {
        mkdir(self.directory.path + "/rollouts-b", 0o700)
        let files = ["bans-b.bin", "sticky-a.bin", "blocklist-1f-a-1.bin", "rollouts-b/book", "rollouts-b/00ff"]
        for name in files { try self.write(name, name) }
        try self.write("bans-a.bin", daysAgo: 1)
        for name in ["sessions-a.bin.damaged", "active-a.bin.new", "drained-a"] { try self.write(name) }
        try self.open("new")
        let copies = [
            "bans-new.bin", "sticky-new.bin", "blocklist-1f-new.bin", "rollouts-new/book", "rollouts-new/00ff",
        ]
        #expect(copies.map(self.text) == files && files.map(self.text) == files)
        #expect(["sessions-new.bin", "active-new.bin", "drained-new"].allSatisfy { self.text($0) == nil })
    }

    @Test("a name that has run before adopts nothing")
    func restart() throws {
        try self.write("bans-a.bin")
        try self.write("overrides-upgraded.txt")
        try self.open("upgraded")
        try self.open("new")
        try #require(unlink(self.directory.path + "/bans-new.bin") == 0)
        try self.open("new")
        #expect(self.text("bans-upgraded.bin") == nil && self.text("bans-new.bin") == nil)
    }

    @Test("a failed adoption is logged, and completed at the next start")
    func interrupted() throws {
        for name in ["bans-a.bin", "sticky-a.bin"] { try self.write(name, "old", daysAgo: 1) }
        let obstacle = self.directory.path + "/sticky-new.bin"
        mkdir(obstacle, 0o700)
        try self.open("new")
        #expect(self.warnings.now.contains { $0.contains("cannot adopt") && $0.contains("sticky-a.bin") })
        rmdir(obstacle)
        try self.write("bans-new.bin", "later")
        try self.open("new")
        #expect(self.text("sticky-new.bin") == "old" && self.text("bans-new.bin") == "later")
    }

    @Test("a name that returns takes over what its successor has changed")
    func formerNameReturns() throws {
        let files = ["bans-NAME.bin", "overrides-NAME.txt", "rollouts-NAME/book"]
        func paths(_ name: String) -> [String] { files.map { $0.replacing("NAME", with: name) } }
        try self.open("a")
        mkdir(self.directory.path + "/rollouts-a", 0o700)
        for path in paths("a") { try self.write(path, "lifted", daysAgo: 1) }
        try self.open("b")
        for path in paths("b") + ["sticky-b.bin", "rollouts-b/00ff"] { try self.write(path, "current") }
        try self.open("a")
        #expect((paths("a") + ["sticky-a.bin", "rollouts-a/00ff"]).allSatisfy { self.text($0) == "current" })
    }

    @Test("a node that ran beside another does not replace its files with the other's")
    func siblings() throws {
        let first = try self.open("a")
        try self.write("bans-a.bin", "own", daysAgo: 1)
        try self.open("b")
        try self.write("bans-b.bin", "other")
        first.unlock()
        try self.open("a")
        #expect(self.text("bans-a.bin") == "own")
    }

    @Test(
        "a restored directory gives the last name's state, whatever its times",
        arguments: [true, false],
        [true, false]
    )
    func restored(isReversed: Bool, overlaps: Bool) throws {
        try self.write("bans-old.bin", "old")
        var running: StateDirectory?
        for name in ["c", "a", "z", "m"] {
            if !overlaps { running?.unlock() }
            running = try self.open(name)
            try self.write("bans-\(name).bin", name)
        }
        running?.unlock()
        try self.restore(isReversed: isReversed)
        try self.open("new")
        try self.open("a")
        #expect(self.text("bans-new.bin") == "m" && self.text("bans-a.bin") == "m")
    }

    @Test("names keep their order when the clock steps back")
    func clockStep() throws {
        try self.open("a")
        try self.write("bans-a.bin", "lifted", daysAgo: -2)
        try self.open("b")
        try self.write("bans-b.bin", "current")
        try self.open("c")
        try self.open("a")
        #expect(self.text("bans-c.bin") == "current" && self.text("bans-a.bin") == "current")
    }

    @Test("of nodes that ran side by side, the one that wrote last counts, not the one that started last")
    func lastWriter() throws {
        let first = try self.open("a")
        try self.write("bans-a.bin", "lifted")
        try self.open("b")
        try self.write("bans-a.bin", "current", daysAgo: -1)
        first.unlock()
        try self.open("b")
        try self.open("c")
        #expect(self.text("bans-c.bin") == "current")
    }

    @Test("a name whose record has no times is ordered by its files", arguments: [true, false])
    func downgrade(isRestored: Bool) throws {
        try self.open("a", cluster: nil)
        try self.write("bans-a.bin", "lifted")
        try self.writeOldRecord(of: "b", adoptedAt: WallClock.unixMilliseconds + 60_000)
        try self.write("bans-b.bin", "current", daysAgo: -1)
        if isRestored { try self.restore(isReversed: true) }
        try self.open("c", cluster: nil)
        #expect(self.text("bans-c.bin") == "current")
    }

    @Test("standalone names that fail to start beside their successor neither outrank it nor miss its state")
    func failedStarts() throws {
        try self.open("a", cluster: nil)
        try self.write("bans-a.bin", "lifted", daysAgo: 1)
        let running = try self.open("b", cluster: nil)
        for name in ["bans-b.bin", "certificates-b.txt"] { try self.write(name, "current") }
        for name in ["a", "c"] { try self.open(name, cluster: nil) }
        running.unlock()
        try self.open("c", cluster: nil)
        #expect(self.text("bans-c.bin") == "current")
    }

    @Test("a table that cannot be linked is copied")
    func withoutLinks() throws {
        try self.write("bans-a.bin", "old")
        mkdir(self.directory.path + "/bans-new.bin.link", 0o700)
        try self.open("new")
        try SharedTableStateFile(path: self.directory.path + "/bans-new.bin").append([[0x21]], expectedSize: 3)
        #expect(self.text("bans-a.bin") == "old" && self.text("bans-new.bin") == "old!")
    }

    @Test("a table is linked, so that it takes no space, and never written through that link")
    func linked() throws {
        try self.write("bans-a.bin", "old")
        try self.open("new")
        let file = SharedTableStateFile(path: self.directory.path + "/bans-new.bin")
        #expect(self.warnings.now.isEmpty && self.text("bans-new.bin") == "old")
        #expect(throws: (any Error).self) { try file.append([[1]], expectedSize: 3) }
    }

    @Test("the files of another cluster are not adopted")
    func otherCluster() throws {
        try self.open("a")
        for name in ["bans-a.bin", "overrides-a.txt", "certificates-a.txt"] { try self.write(name) }
        let named = try self.open("named", cluster: "staging")
        #expect(named.adoptedFiles(of: .overrides) + named.adoptedFiles(of: .certificates) == [])
        let keyed = try self.open("keyed", keys: Self.otherKey)
        #expect(keyed.adoptedFiles(of: .overrides) == ["overrides-a.txt"])
        #expect(self.text("bans-named.bin") == nil && self.text("bans-keyed.bin") == nil)
        // The operator corrects the mistake.
        try self.open("keyed")
        #expect(self.text("bans-keyed.bin") != nil)
    }

    @Test("files are still adopted after a key rotation by reloads")
    func rotation() async throws {
        let running = try self.open("a")
        try self.write("bans-a.bin")
        let before = self.text("node-a.txt")
        running.recordKeys(try ClusterKeyFile.read(at: try self.directory.write("new.key", Self.otherKey)))
        for _ in 0..<6_000 where self.text("node-a.txt") == before { try await Task.sleep(for: .milliseconds(10)) }
        try self.open("new", keys: Self.otherKey)
        #expect(self.text("bans-new.bin") != nil)
    }

    @Test("a standalone node adopts only certificates while another node runs, or if it is an instance")
    func standalone() throws {
        let first = try self.open("a", cluster: nil)
        for name in ["bans-a.bin", "overrides-a.txt", "certificates-a.txt"] { try self.write(name) }
        for cluster in [nil, "apus"] { try self.open("beside-\(cluster ?? "alone")", cluster: cluster) }
        first.unlock()
        let instance = try self.open("b", cluster: nil, instance: 2)
        #expect(instance.adoptedFiles(of: .overrides) == [] && instance.adoptedFiles(of: .certificates).count == 1)
        #expect(["beside-alone", "beside-apus", "b-2"].allSatisfy { self.text("bans-\($0).bin") == nil })
        instance.unlock()
        #expect(try self.open("next", cluster: nil).adoptedFiles(of: .overrides) == ["overrides-a.txt"])
        #expect(self.text("bans-next.bin") != nil)
    }

    @Test("the newest hundred files are merged, but none that could restore a cleared override")
    func merged() throws {
        try self.write("overrides-ancient.txt", daysAgo: 400)
        #expect(try self.open("a").adoptedFiles(of: .overrides) == ["overrides-ancient.txt"])
        try self.write("overrides-recent.txt")
        #expect(try self.open("b").adoptedFiles(of: .overrides) == ["overrides-recent.txt"])
        for index in 0..<120 { try self.write("certificates-\(100 + index).txt", daysAgo: 120 - index) }
        let files = try self.open("c").adoptedFiles(of: .certificates)
        #expect(files.count == 100 && files.first == "certificates-219.txt")
    }
}
