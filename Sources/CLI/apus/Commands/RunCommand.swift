import ApusConfiguration
import ArgumentParser
import Logging
import Node

/// `apus run`: runs one node until it is signaled to stop.
struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(commandName: "run", abstract: "Run one node.")

    @OptionGroup var file: ConfigurationFileArguments

    @Option(help: "The node's instance number on this host, from 1.")
    var instance: Int?

    func validate() throws { try Self.validateInstanceNumber(instance) }

    /// Throws if the instance number is out of range.
    static func validateInstanceNumber(_ instance: Int?) throws {
        if let instance, !(1...1_000).contains(instance) {
            throw ValidationError("--instance must be 1 to 1000, got \(instance)")
        }
    }

    func run() async throws {
        let backlogRejector = ListenBacklogRejector()
        do {
            try await startNode(backlogRejector)
        } catch {
            backlogRejector.rejectQueuedClients()
            throw error
        }
    }

    private func startNode(_ backlogRejector: ListenBacklogRejector) async throws {
        let configuration = try file.load()
        if let instance, let max = configuration.maxInstanceNumberWithValidPorts, instance > max {
            throw ValidationError("--instance \(instance) would move the admin or metrics port beyond 65535")
        }
        if let instance, let max = configuration.cluster?.maxInstanceNumber, instance > max {
            throw ValidationError("--instance \(instance) would move the cluster's port beyond 65535")
        }
        try await Self.runNode(
            configuration,
            instance: instance,
            file: file,
            onStarted: { backlogRejector.releaseSockets() }
        )
    }

    /// Runs a node until it stops.
    ///
    /// On failure, prints the error and exits with 1.
    ///
    /// `onPrepared` is called just before the node runs, and `onStarted` once startup completes.
    static func runNode(
        _ configuration: Configuration,
        instance: Int?,
        file: ConfigurationFileArguments,
        onPrepared: (Node) -> Void = { _ in },
        onStarted: @escaping @Sendable () -> Void = {}
    ) async throws {
        LoggingSystem.bootstrap { Node.logHandler(label: $0) }
        Node.applyLogSettings(of: configuration)
        let logger = Logger(label: "apus")
        let shared = RolloutConfigurationLoader(configuration, instance: instance) {
            [path = file.path, logger] part, host throws(InvalidConfigurationError) in
            try ConfigurationFileArguments.load(path: path, hostContext: host, adding: part) { logger.warning("\($0)") }
        }
        for error in shared.restoreErrors { logger.error("\(error)") }
        let containers = await Node.initialContainers(for: shared.initialConfiguration, of: Node.containerUpdates)
        if containers == nil, shared.initialConfiguration.docker != nil {
            logger.warning(
                "timed out waiting for the Docker engine; starting without container routes",
                metadata: ["remedy": "check the engine at docker.socket or docker.url"]
            )
        }
        do {
            let node = try Node(
                configuration: shared.initialConfiguration,
                instance: instance,
                logger: logger,
                adding: containers,
                watching: Node.containerUpdates,
                sharing: shared,
                reading: shared.configurationForReload
            )
            onPrepared(node)
            let start = Task { if (try? await node.waitUntilStarted()) != nil { onStarted() } }
            defer { start.cancel() }
            try await node.run()
            await Node.flushLog()
        } catch {
            await Node.flushLog(finalMessage: "apus: \(error)")
            throw ExitStatus.failed
        }
    }
}
