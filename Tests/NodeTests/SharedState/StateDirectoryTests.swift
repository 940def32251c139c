import ApusConfiguration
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
        let path = try self.directory.write(name, text)
        let date = Date(timeIntervalSinceNow: -86_400 * Double(daysAgo))
        try FileManager.default.setAttributes([.modificationDate: date], ofItemAtPath: path)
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
        for path in paths("b") + ["sticky-b.bin", "rollouts-b/00ff"] {
            unlink("\(self.directory.path)/\(path)")
            try self.write(path, "current")
        }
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

    @Test("a table that cannot be copied is linked, and never written through that link")
    func fullDisk() throws {
        try self.write("bans-a.bin", "old")
        mkdir(self.directory.path + "/bans-new.bin.new", 0o700)
        try self.open("new")
        let file = SharedTableStateFile(path: self.directory.path + "/bans-new.bin")
        #expect(self.warnings.now.isEmpty && self.text("bans-new.bin") == "old")
        #expect(throws: (any Error).self) { try file.append([1], expectedSize: 3) }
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
