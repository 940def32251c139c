import ApusConfiguration
import Base
import ConfigurationReader
import Control
import Logging
import NIOPosix
import Node
import ServiceLifecycle
import TestSupport

/// A node that runs in the test's process.
struct RunningNode: Sendable {
    let node: Node
    /// The configuration that a reload reads; nil stands for an invalid file.
    private let file: Monitor<Configuration?>
    /// Whether the last reload read the file outside any task or event loop; nil before the first reload.
    let didReadOnBlockingThread: Monitor<Bool?>
    /// The warnings and errors logged so far.
    let warnings: Monitor<[String]>
    private let group: ServiceGroup
    private let end: Monitor<End>

    /// How the node's run ended.
    enum End: Sendable {
        case running
        case ended
        case failed(String)
    }

    /// Creates a node without running it.
    fileprivate init(
        _ configuration: Configuration,
        hosts: HostsFile? = nil,
        containers: @escaping ContainerConfigurationSource = Node.emptyContainerUpdates,
        rollouts: RolloutConfigurationLoader.LoadFunction? = nil
    ) throws {
        // A restarted node needs the ports and the directory lock that its predecessor released.
        ProcessSpawner.waitForPendingSpawn()
        let warnings = Monitor<[String]>([])
        self.warnings = warnings
        var logger = Logger(label: "test") { _ in RecordingWarningHandler(warnings) }
        if rollouts != nil { logger.logLevel = .notice }
        let directory = StateDirectory(configuration, instance: nil, logger: logger)
        let shared = rollouts.map { RolloutConfigurationLoader(configuration, instance: nil, load: $0) }
        let file = Monitor<Configuration?>(configuration)
        self.file = file
        let didReadOnBlockingThread = Monitor<Bool?>(nil)
        self.didReadOnBlockingThread = didReadOnBlockingThread
        node = try Node(
            configuration: shared?.initialConfiguration ?? configuration,
            instance: nil,
            directory: directory,
            logger: logger,
            lookingUp: hosts,
            watching: containers,
            sharing: shared,
            reading: { () throws(InvalidConfigurationError) in
                if let shared { return try shared.configurationForReload() }
                let isTask = withUnsafeCurrentTask { $0 != nil }
                didReadOnBlockingThread.update { $0 = !isTask && MultiThreadedEventLoopGroup.currentEventLoop == nil }
                guard let configuration = file.now else {
                    throw InvalidConfigurationError(["test.yaml:1:1: error: bad"])
                }
                return configuration
            }
        )
        group = ServiceGroup(services: [NodeService(node: node)], logger: logger)
        end = Monitor(.running)
    }

    /// Starts a node, which runs until it is stopped.
    static func start(_ configuration: Configuration, hosts: HostsFile? = nil) async throws -> RunningNode {
        let running = try RunningNode(configuration, hosts: hosts)
        Task { await running.run() }
        try await running.untilListening(configuration.listeners.count)
        return running
    }

    /// Starts a node that takes part in rollouts, as `apus run` does; its ``warnings`` include notices.
    static func start(loading load: @escaping RolloutConfigurationLoader.LoadFunction) async throws -> RunningNode {
        let running = try RunningNode(try load(nil, LocalMachineInfo()), rollouts: load)
        Task { await running.run() }
        try await running.untilListening(1)
        return running
    }

    /// Runs the node, and records how that ended.
    fileprivate func run() async {
        do {
            try await group.run()
            end.update { $0 = .ended }
        } catch {
            end.update { $0 = .failed("\(error)") }
        }
    }

    /// Waits until this many listeners are open.
    fileprivate func untilListening(_ count: Int) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while node.listeners.count < count {
            if case .failed(let text) = end.now { throw StartFailure(text: text) }
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for the listeners") }
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    /// The address of the first listener.
    var endpoint: Endpoint { endpoint("web") }

    func endpoint(_ listener: String) -> Endpoint {
        node.listeners.first { $0.name == listener }?.address ?? .unix("/nonexistent")
    }

    /// The port that the kernel chose for the first listener.
    var port: Int { if case .ip(_, let port) = endpoint { port } else { 0 } }

    /// A new connection to the first listener.
    func client() throws -> Client { try Client(endpoint) }

    /// Sends a request over a new connection.
    func exchange(_ request: String) throws -> Message { try client().exchange(request) }

    /// Sends a GET over a new connection.
    func get(_ path: String = "/") throws -> Message { try exchange(Request.get(path)) }

    /// Waits until the node is ready.
    func untilReady() async throws { try await node.waitUntilReady() }

    var isReady: Bool { node.isReady }

    /// Starts a graceful shutdown without waiting for it.
    func beginShutdown() async { await group.triggerGracefulShutdown() }

    /// Waits for the node to exit.
    func untilEnded() throws {
        try end.wait("the node's end") { if case .running = $0 { false } else { true } }
    }

    /// Reloads with another configuration, or with an invalid file.
    func reload(_ yaml: String?) async throws {
        try setFile(yaml)
        await node.reloadConfiguration()
    }

    /// Changes the configuration that the next reload reads; nil for an invalid file.
    func setFile(_ yaml: String?) throws {
        let configuration = try yaml.map(configuration(_:))
        file.update { $0 = configuration }
    }

    /// Reloads over the admin API.
    func postReload() async throws -> Message { try await send("POST", "/v1/reload", "{}") }

    /// Reloads the same configuration, as after changing a file that it references.
    func reloadUnchanged() async { await node.reloadConfiguration() }

    /// Sends JSON to the admin API, as the node's owner.
    func put(_ path: String, _ json: String) async throws -> Message { try await send("PUT", path, json) }

    /// Sends a GET to the admin API, as the node's owner.
    func adminAsOwner(_ path: String) async throws -> Message { try await send("GET", path, "") }

    /// Sends a DELETE to the admin API over a Unix socket.
    func delete(_ path: String, over socket: Endpoint) async throws -> Message {
        try await send("DELETE", path, "{}", over: socket)
    }

    private func send(
        _ method: String,
        _ path: String,
        _ json: String,
        over socket: Endpoint? = nil
    ) async throws -> Message {
        let address = try await node.adminAddress
        guard let admin = socket ?? address else { throw WireError.malformed("no admin") }
        let head =
            "\(method) \(path) HTTP/1.1\r\nHost: admin\r\nContent-Type: application/json\r\nConnection: close\r\n"
        let token = OwnerToken.read(for: admin).map { "Authorization: Bearer \($0)\r\n" } ?? ""
        return try Client(admin).exchange("\(head)\(token)Content-Length: \(json.utf8.count)\r\n\r\n\(json)")
    }

    /// Sends a GET to the admin API.
    func admin(_ path: String) async throws -> Message {
        guard let admin = try await node.adminAddress else { throw WireError.malformed("no admin") }
        return try Client(admin).exchange("GET \(path) HTTP/1.1\r\nHost: admin\r\nConnection: close\r\n\r\n")
    }

    /// The value of a metric with these labels.
    func metric(_ name: String) async throws -> Int {
        guard let admin = try await node.adminAddress else { throw WireError.malformed("no admin") }
        let response = try Client(admin).exchange("GET /metrics HTTP/1.1\r\nHost: admin\r\nConnection: close\r\n\r\n")
        let line = response.text.split(separator: "\n").first { $0.hasPrefix("\(name) ") }
        return line.flatMap { Int($0.split(separator: " ").last ?? "") } ?? 0
    }

    /// Waits until a metric has a value.
    func until(_ name: String, is value: Int) async throws {
        try await until(name, "\(value)") { $0 == value }
    }

    /// Waits until a metric has this value or a higher one.
    func until(_ name: String, isAtLeast value: Int) async throws {
        try await until(name, "at least \(value)") { $0 >= value }
    }

    private func until(_ name: String, _ wanted: String, _ isWanted: (Int) -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while try await !isWanted(metric(name)) {
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for \(name) to be \(wanted)") }
        }
    }
}

/// Why a node did not start.
struct StartFailure: Error { var text: String }

/// Runs `body` against a node with one listener `web` and one pool `main`.
///
/// `listener` and `pool` take extra YAML lines, and `rest` takes extra sections.
func serve<Result>(
    _ backends: Backend...,
    host: String = "127.0.0.1",
    listener: String = "",
    pool: String = "",
    rest: String = "",
    _ body: (RunningNode) async throws -> Result
) async throws -> Result {
    func indented(_ text: String) -> String {
        text.split(separator: "\n").map { "    \($0)\n" }.joined()
    }
    let list = backends.map { "\"\($0.address)\"" }.joined(separator: ", ")
    let yaml = """
        listeners:
          web:
            address: "\(host):0"
            pool: main
        \(indented(listener))
        pools:
          main:
            backends: [\(list)]
        \(indented(pool))
        \(rest)
        """
    return try await serve(yaml: yaml, stopping: backends, body)
}

/// Runs `body`, which may block, against a node and then stops the node.
///
/// The sections `node`, `drain` and `admin: off` are added if missing. `hosts` replaces the system resolver, and
/// `containers` fakes the Docker engine.
func serve<Result>(
    yaml: String,
    stopping backends: [Backend] = [],
    hosts: HostsFile? = nil,
    containers: @escaping ContainerConfigurationSource = Node.emptyContainerUpdates,
    _ body: (RunningNode) async throws -> Result
) async throws -> Result {
    defer { for backend in backends { backend.stop() } }
    let configuration = try configuration(yaml)
    await TestNodeSemaphore.nodes.enter()
    do {
        let result = try await withTaskExecutorPreference(ThreadExecutor.shared) {
            try await run(configuration, hosts: hosts, containers: containers, body)
        }
        await TestNodeSemaphore.nodes.leave()
        return result
    } catch {
        await TestNodeSemaphore.nodes.leave()
        throw error
    }
}

/// Parses a configuration, after adding the settings that all tests share.
func configuration(_ yaml: String) throws -> Configuration {
    var text = yaml
    if !text.contains("\nnode:") { text += "\nnode: {name: test-node, threads: 1, state_directory: /nonexistent}" }
    if !text.contains("\ndrain:") { text += "\ndrain: {notice: 0s, deadline: 10s}" }
    if !text.contains("\nadmin:") { text += "\nadmin: off" }
    var configuration = try Configuration.load(
        yaml: text,
        file: "test.yaml",
        checkRegex: Node.regularExpressionError
    )
    // Tests must neither read nor write the machine's state.
    if configuration.node.isStateDirectoryDefault {
        (configuration.node.stateDirectory, configuration.node.isStateDirectoryDefault) = ("/nonexistent", false)
    }
    // When suites share a CPU, a peer can be starved for over a minute. Timeout tests set their own values.
    if !text.contains("timeouts") {
        for index in configuration.listeners.indices {
            configuration.listeners[index].timeouts.requestHead = .seconds(600)
            configuration.listeners[index].timeouts.idle = .seconds(600)
        }
        for index in configuration.pools.indices {
            configuration.pools[index].timeouts.connect = .seconds(60)
            configuration.pools[index].timeouts.response = .seconds(120)
        }
    }
    // The same goes for requests that a test keeps in a pool's queue.
    for index in configuration.pools.indices
    where configuration.pools[index].queue.timeout == Pool.Queue.defaults.timeout {
        configuration.pools[index].queue.timeout = .seconds(600)
    }
    return configuration
}

private func run<Result>(
    _ configuration: Configuration,
    hosts: HostsFile?,
    containers: @escaping ContainerConfigurationSource,
    _ body: (RunningNode) async throws -> Result
) async throws -> Result {
    let running = try RunningNode(configuration, hosts: hosts, containers: containers)
    // Use an unstructured task, which has no executor preference. A task with one can hang if cancelled inside `merge`
    // (swift-async-algorithms 1.1), which switches executors under a lock.
    let task = Task { await running.run() }
    let result: Swift.Result<Result, any Error>
    do {
        try await running.untilListening(configuration.listeners.count)
        result = .success(try await body(running))
    } catch {
        result = .failure(error)
    }
    task.cancel()
    await task.value
    return try result.get()
}

/// Wraps a node as a service so that a service group can shut it down gracefully.
private struct NodeService: Service {
    let node: Node

    func run() async throws { try await node.run(handlesSignals: false) }
}
