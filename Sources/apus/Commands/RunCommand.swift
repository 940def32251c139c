import ApusConfiguration
import ArgumentParser
import Logging
import Node

/// `apus run`: runs one node until it is signaled to stop.
struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "run", abstract: "Run one node.")

    @OptionGroup var file: ConfigurationFile

    @Option(help: "The node's instance number on this host, from 1.")
    var instance: Int?

    func validate() throws { try Self.checkInstance(instance) }

    /// Throws if the instance number is out of range.
    static func checkInstance(_ instance: Int?) throws {
        if let instance, !(1...1_000).contains(instance) {
            throw ValidationError("--instance must be 1 to 1000, got \(instance)")
        }
    }

    func run() async throws {
        let clients = BacklogRejector()
        do {
            try await start(clients)
        } catch {
            clients.rejectAll()
            throw error
        }
    }

    private func start(_ clients: BacklogRejector) async throws {
        let configuration = try file.load()
        if let instance, let max = configuration.maxAdminInstance, instance > max {
            throw ValidationError("--instance \(instance) would move the port of admin or metrics beyond 65535")
        }
        if let instance, let max = configuration.cluster?.maxInstanceNumber, instance > max {
            throw ValidationError("--instance \(instance) would move the cluster's port beyond 65535")
        }
        try await Self.run(configuration, instance: instance, file: file, started: { clients.releaseSockets() })
    }

    /// Runs a node until it stops.
    ///
    /// On failure, prints the error and exits with 1.
    ///
    /// `prepared` is called just before the node runs, and `started` once startup completes.
    static func run(
        _ configuration: Configuration,
        instance: Int?,
        file: ConfigurationFile,
        prepared: (Node) -> Void = { _ in },
        started: @escaping @Sendable () -> Void = {}
    ) async throws {
        LoggingSystem.bootstrap { Node.logHandler(label: $0) }
        Node.apply(configuration.log)
        let logger = Logger(label: "apus")
        let shared = SharedConfiguration(configuration, instance: instance) {
            [path = file.path, logger] part, host throws(InvalidConfigurationError) in
            try ConfigurationFile.load(path: path, on: host, adding: part) { logger.warning("\($0)") }
        }
        for error in shared.restoreErrors { logger.error("\(error)") }
        let containers = await Node.initialContainers(for: shared.initialConfiguration, of: Node.containers)
        do {
            let node = try Node(
                configuration: shared.initialConfiguration,
                instance: instance,
                logger: logger,
                adding: containers,
                watching: Node.containers,
                sharing: shared,
                reading: shared.read
            )
            prepared(node)
            let start = Task { if (try? await node.waitUntilStarted()) != nil { started() } }
            defer { start.cancel() }
            try await node.run()
            await Node.flushLog()
        } catch {
            await Node.flushLog("apus: \(error)")
            throw ExitStatus.failed
        }
    }
}
