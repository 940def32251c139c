import ApusConfiguration
import Base
import FoundationEssentials
import Glibc
import Rollouts
import TestTraits
import Testing

@testable import Harness
@testable import Node

@Suite("State files that cannot be saved or are damaged", .sockets)
final class StateFileProblemTests {
    private static let metric = #"apus_problems{kind="state_file",level="warning",pool=""}"#
    private let root: PrivateDirectory
    private var state: String { self.root.path + "/state" }

    init() throws { self.root = try PrivateDirectory() }

    deinit { try? FileManager.default.removeItem(atPath: self.root.path) }

    private func yaml(pool: String = "") -> String {
        """
        listeners: {web: {address: "127.0.0.1:0", pool: main}}
        node: {name: one, host: one, threads: 1, state_directory: \(self.state)}
        admin: {address: "127.0.0.1:0"}
        pools: {main: {backends: ["127.0.0.1:1"], \(pool)}}
        """
    }

    private func makeDirectory(_ path: String) throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    private func untilProblem(_ text: String, at node: RunningNode) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while try await !node.admin("/v1/cluster").text.contains(text) {
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for the problem \(text)") }
            try await Task.sleep(for: .milliseconds(50))
        }
        try await node.until(Self.metric, isAtLeast: 1)
    }

    /// Returns the name of a file with the prefix; a node uses a blocklist before it has saved it.
    private func untilFile(_ prefix: String, in directory: String) async throws -> String {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            if let name = FileOperations.entryNames(in: directory).first(where: { $0.hasPrefix(prefix) }) {
                return name
            }
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for the file \(prefix)*") }
            try await Task.sleep(for: .milliseconds(10))
        }
    }

    @Test("every kind of shared state is a problem until it is saved")
    func sharedState() async throws {
        try await TestFleet.run { fleet in
            let first = try await fleet.start("first")
            try await first.node.untilReady()
            _ = try await fleet.probe.changeAll(round: 1, at: first)
            let list = try await self.untilFile("blocklist-", in: first.directory).split(separator: "-")
            let names: [String] = SharedStateKind.allCases.compactMap { kind in
                switch kind.declaration.storage {
                case .none: nil
                case .merged, .table: "\(kind.prefixes[0])-second\(kind.suffix)"
                case .snapshots(let prefix): "\(prefix)-\(list[1])-second\(kind.suffix)"
                case .directory(let prefix, let indexes): "\(prefix)-second/\(indexes[0])"
                }
            }
            // A directory at its temporary path keeps a file from being written.
            let obstacles = (names + ["node-second.txt"]).map { "\(self.state)/\($0).new" }
            for path in obstacles { try self.makeDirectory(path) }
            let second = try await fleet.start("second", seeds: [first.address], directory: self.state)
            for path in obstacles {
                try await self.untilProblem("cannot save \(path.dropLast(4)): open: Is a directory", at: second.node)
            }
            #expect(try await first.node.metric(Self.metric) == 0)
            for path in obstacles { rmdir(path) }
            try await second.node.until(Self.metric, is: 0)
            for path in obstacles { #expect(access(String(path.dropLast(4)), F_OK) == 0, "\(path)") }
        }
    }

    @Test("a missing directory is no problem until there is state, and a failed drain is not repeated")
    func hostDrain() async throws {
        try await serve(yaml: self.yaml()) { node in
            try await node.untilReady()
            #expect(try await node.metric(Self.metric) == 0)
            #expect(try await node.put("/v1/node", #"{"drain": true, "host": true}"#).status == 503)
            try await self.untilProblem("cannot save \(self.state)/drained-one: open: No such file", at: node)
            try self.makeDirectory(self.state)
            try await node.until(Self.metric, is: 0)
            #expect(FileOperations.entryNames(in: self.state).allSatisfy { !$0.contains("drained") })
        }
    }

    @Test("a cookie key that could not be saved is saved later, so its cookies survive a restart")
    func unsavedKey() async throws {
        let sticky = try StickyBackends(2)
        let yaml = self.yaml(pool: "sticky: {cookie: {}}").replacing("\"127.0.0.1:1\"", with: sticky.list())
        let first = try await serve(yaml: yaml) { node in
            try await self.untilProblem("cannot save \(self.state)/sticky.key: cannot be created: No such", at: node)
            let response = try node.get()
            try self.makeDirectory(self.state)
            try await node.until(Self.metric, is: 0)
            return response
        }
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            let response = try node.client().get("/", "Cookie: \(try #require(first.cookie()))")
            #expect(response.text == first.text && response.cookie() == nil)
        }
    }

    @Test("a damaged generated key is moved aside", arguments: ["", "# Signs sticky cookies.\nAAEC", "\0\0\0\0"])
    func damagedKey(text: String) async throws {
        try self.makeDirectory(self.state)
        let path = try self.root.write("state/sticky.key", text)
        try await serve(yaml: self.yaml(pool: "sticky: {cookie: {}}")) { node in
            #expect(node.warnings.now.contains { $0.contains("moved aside") && $0.contains(path) })
            let count = try await node.metric(Self.metric)
            #expect(count == 0)
        }
        #expect(try self.root.text(of: "state/sticky.key.damaged") == text)
        #expect(Node.validateKeyFile(at: path).isEmpty)
    }

    @Test("an operator's damaged key file prevents the start and stays", arguments: [false, true])
    func operatorKey(isLinked: Bool) async throws {
        try self.makeDirectory(self.state)
        let path = try self.root.write(isLinked ? "keys" : "state/sticky.key", "no key\n")
        if isLinked { try #require(symlink(path, self.state + "/sticky.key") == 0) }
        let yaml = self.yaml(pool: isLinked ? "sticky: {cookie: {}}" : "sticky: {cookie: {}, key_file: \(path)}")
        let error = await #expect(throws: (any Error).self) { try await serve(yaml: yaml) { _ in } }
        #expect(error.map { "\($0)" }?.contains("sticky.key:1") == true)
        #expect(try self.root.text(of: "state/sticky.key") == "no key\n")
    }

    @Test("a bundle that could not be stored is a problem until it or the next history is", arguments: [false, true])
    func rolloutBundle(isStoredLater: Bool) throws {
        let problems = StateFileProblems()
        let settings = try configuration(self.yaml() + "\ncluster: {key_file: /cluster.key}\nrollout: true")
        let store = try #require(RolloutStore(of: settings, node: "one", problems: problems))
        let file = try self.root.write("shared.yaml", "pools: {}")
        let packed = BinaryPacker.encode(try ConfigurationBundle(path: file, in: DiskEnvironment()))
        #expect(throws: (any Error).self) { try store.unpackBundle(packed, hash: "00ff") }
        #expect(problems.errors == ["\(self.state)/rollouts-one/00ff: mkdir: No such file or directory"])
        try self.makeDirectory(self.state)
        if isStoredLater {
            _ = try store.unpackBundle(packed, hash: "00ff")
        } else {
            try store.write(RolloutCheckpoint(), serving: nil)
        }
        #expect(problems.errors == [])
    }
}
