import ApusConfiguration
import Base
import ConfigurationReader
import FoundationEssentials
import Node

@testable import Harness

/// A host with one node and its state directory.
struct TestHost: Sendable {
    let node: RunningNode
    let name: String
    let directory: String
    /// The gossip address.
    let address: String
    let admin: Endpoint

    func stop() async throws {
        await self.node.beginShutdown()
        try self.node.untilEnded()
    }
}

extension RunningNode {
    /// Whether the node has logged that it stopped waiting for something, as it may on a busy machine.
    var hasGivenUp: Bool {
        let signs = ["this node is alone", "not all seeds have responded", "before all IP blocklists"]
        return self.warnings.now.contains { line in signs.contains { line.contains($0) } }
    }
}

/// Reads the files of a rollout.
struct DiskEnvironment: ConfigurationEnvironment {
    func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8] {
        guard let text = try? PrivateDirectory.text(at: path) else { throw .failure("cannot be read") }
        return Array(text.utf8)
    }

    func paths(matching pattern: String) -> [String] { [] }
    func canonicalPath(of path: String) -> String { path }
    func environmentVariable(_ name: String) -> String? { nil }
}

/// In-process hosts that share a cluster key and take part in rollouts.
final class TestFleet: Sendable {
    let probe: StateProbe
    private let root: PrivateDirectory
    private let keyFile: String
    private let hosts = Monitor<[TestHost]>([])
    private let pathCount = Monitor(0)

    private init() throws {
        self.root = try PrivateDirectory()
        self.keyFile = try self.root.write("cluster.key", OIDCTestSite.key)
        self.probe = try StateProbe(root: self.root)
    }

    /// Runs `body`, which may block, and then stops all hosts.
    static func run(_ body: (TestFleet) async throws -> Void) async throws {
        let fleet = try TestFleet()
        fleet.probe.fleet.update { $0 = fleet }
        await TestNodeSemaphore.nodes.enter()
        let failure: (any Error)? = await withTaskExecutorPreference(ThreadExecutor.shared) {
            var failure: (any Error)?
            do { try await body(fleet) } catch { failure = error }
            for host in fleet.hosts.now { try? await host.stop() }
            return failure
        }
        await TestNodeSemaphore.nodes.leave()
        fleet.probe.end()
        try? FileManager.default.removeItem(atPath: fleet.root.path)
        if let failure { throw failure }
    }

    /// Returns an unused path.
    func makePath() -> String {
        let number = self.pathCount.update { count in
            count += 1
            return count
        }
        return "\(self.root.path)/\(number)"
    }

    /// Starts a host, by default with an empty disk, and waits until it gossips.
    func start(_ name: String, seeds: [String] = [], directory: String? = nil) async throws -> TestHost {
        let (directory, socket) = (directory ?? self.makePath(), self.makePath() + ".sock")
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        // A node without seeds has nobody to wait for.
        let join = seeds.isEmpty ? "join_timeout: 100ms" : "join: \(seeds), join_timeout: 10m"
        let yaml = """
            node: {name: \(name), host: \(name), threads: 1, state_directory: \(directory)}
            admin: {address: ["127.0.0.1:0", "unix:\(socket)"]}
            cluster: {address: "127.0.0.1:0", key_file: \(self.keyFile), \(join)}
            drain: {notice: 0s, deadline: 10s}
            rollout: true
            \(self.probe.localSections)
            """
        let node = try await RunningNode.start { files, host throws(InvalidConfigurationError) in
            do throws(ConfigurationErrors) {
                return try Configuration.load(
                    bytes: Array(yaml.utf8),
                    file: "apus.yaml",
                    environment: DiskEnvironment(),
                    host: host,
                    shared: files,
                    checkRegex: Node.regularExpressionError
                )
            } catch {
                throw InvalidConfigurationError(error.errors.map(\.description))
            }
        }
        let address = try await node.untilGossiping()
        let host = TestHost(node: node, name: name, directory: directory, address: address, admin: .unix(socket))
        self.hosts.update { $0.append(host) }
        return host
    }
}
