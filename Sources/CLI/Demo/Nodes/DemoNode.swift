import ApusConfiguration
import Base
import Control
import Glibc
import Statistics

/// A named demo node, whose process can be restarted.
final class DemoNode {
    let name: String
    private let demoDirectory: DemoDirectory
    private(set) var process: ChildProcess?
    /// The listener's port, or 0 until the node is ready.
    private(set) var port = 0
    /// The URL of the node's dashboard, or nil until the node is ready.
    private(set) var dashboardURL: String?
    private var stdoutReader: LineReader?
    private var configuration: DemoNodeConfiguration?
    /// The node's gossip address, or nil if it is standalone or has not started yet.
    private(set) var gossipAddress: String?

    init(name: String, files: DemoDirectory) {
        self.name = name
        self.demoDirectory = files
    }

    /// A client for the node's admin API.
    var adminClient: AdminClient { AdminClient(endpoint: .unix(adminSocket), timeout: .seconds(15)) }
    private var adminSocket: String { demoDirectory.path(ofFileNamed: "\(name).sock") }

    /// Whether the node is running and has become ready.
    var isServing: Bool { process != nil && port > 0 }

    /// Starts the node's process.
    ///
    /// Poll ``isReady()`` to learn when it serves.
    func start(_ backends: [(kind: DemoBackendKind, port: Int)], cluster: DemoNodeConfiguration.ClusterSection?) throws
    {
        let configuration = DemoNodeConfiguration(
            nodeName: name,
            backends: backends,
            adminSocket: adminSocket,
            stateDirectory: demoDirectory.directory,
            cluster: cluster
        )
        (port, dashboardURL, gossipAddress) = (0, nil, nil)
        // Remove the stale socket of a killed process.
        unlink(adminSocket)
        let file = try writeConfigurationFile(configuration)
        let arguments = ["demo-node", "--config", file]
        let process = try ChildProcess(name: name, arguments: arguments, log: demoDirectory.logFile(of: name))
        (self.process, stdoutReader) = (process, LineReader(process.stdoutDescriptor))
    }

    /// Reloads the demo node with the backend weights and `max_connections` that match the backends' simulation mode.
    func reload(for mode: DemoBackendMode) throws {
        guard var configuration, configuration.backendMode != mode else { return }
        configuration.backendMode = mode
        _ = try writeConfigurationFile(configuration)
        if case .rejected(let reasons) = try adminClient.reload() {
            throw DemoError.commandRejected(name, reasons.joined(separator: "; "))
        }
    }

    /// Writes the configuration file, and returns its path.
    private func writeConfigurationFile(_ configuration: DemoNodeConfiguration) throws -> String {
        self.configuration = configuration
        return try demoDirectory.write(configuration.yaml, toFileNamed: "\(name).yaml")
    }

    /// Returns whether the node is gossiping, and records its gossip address.
    func isGossiping() -> Bool {
        guard gossipAddress == nil else { return true }
        gossipAddress = (try? adminClient.members())?.first(where: \.isLocal)?.address
        return gossipAddress != nil
    }

    /// Returns whether the node is ready, and records its port.
    func isReady() -> Bool {
        if dashboardURL == nil {
            dashboardURL = stdoutReader?.readLines(timeoutMilliseconds: 0).first.map { "http://127.0.0.1:\($0)/" }
        }
        guard dashboardURL != nil, let status = try? adminClient.status(), status.ready,
            let listener = status.listeners.first,
            case .ip(_, let port)? = Endpoint(text: listener.address)
        else { return false }
        self.port = port
        return true
    }

    /// Kills the process with SIGKILL.
    func kill() {
        process?.send(signal: SIGKILL)
        if let process { _ = process.waitForExit(until: .now + .seconds(5)) }
        (process, stdoutReader) = (nil, nil)
        (port, dashboardURL, gossipAddress) = (0, nil, nil)
    }

    /// The node's view of the backends, or nil if it does not respond.
    func fetchBackends() -> [BackendReport]? {
        guard process != nil else { return nil }
        return (try? adminClient.pools())?.first?.backends
    }

    /// The node's member list, which is empty if it does not respond.
    func fetchMembers() -> [MemberReport] {
        guard process != nil else { return [] }
        return (try? adminClient.members()) ?? []
    }
}
