import ApusConfiguration
import ArgumentParser
import Base
import CCrash
import Glibc
import Logging
import Node
import Terminal

/// `apus run`: runs one node until it is signaled to stop.
struct RunCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run",
        abstract: "Run one node.",
        discussion: """
            Without a file, the node balances HTTP requests by least connections, and checks that its backends accept \
            connections:

              apus run --listen :8080 --to 127.0.0.1:8001 --to 127.0.0.1:8002
            """
    )

    @OptionGroup var file: ConfigurationFileArguments

    @OptionGroup(title: "Without a file") var inline: InlineConfigurationOptions

    @Option(help: "The node's instance number on this host, from 1.")
    var instance: Int?

    func validate() throws {
        try Self.validateInstanceNumber(instance)
        if inline.isGiven, let path = file.file ?? file.option {
            throw ValidationError("cannot combine the file '\(path)' with --listen; repeat --to for each backend")
        }
    }

    static let instanceNumbers: ClosedRange<Int> = 1...1_000

    /// Throws if the instance number is out of range.
    static func validateInstanceNumber(_ instance: Int?) throws {
        if let instance, !instanceNumbers.contains(instance) {
            throw ValidationError("--instance must be 1 to 1000, got \(instance)")
        }
    }

    /// Returns the error for a command line that names nothing to run, unless the default file exists.
    static func missingFileError(at path: String) -> String? {
        guard access(path, F_OK) != 0, errno == ENOENT else { return nil }
        return "\(path): error: does not exist; name a configuration file, or run without one, as in "
            + "`apus run --listen :8080 --to 127.0.0.1:8001`"
    }

    func run() async throws {
        if inline.printConfig { return Console.write(inline.yaml) }
        let backlogRejector = ListenBacklogRejector()
        do {
            try await startNode(backlogRejector)
        } catch {
            backlogRejector.rejectQueuedClients()
            throw error
        }
    }

    private func startNode(_ backlogRejector: ListenBacklogRejector) async throws {
        guard inline.isGiven else {
            if file.file ?? file.option == nil, let error = Self.missingFileError(at: file.path) {
                Console.printErrors([error])
                throw ExitStatus.badConfiguration
            }
            return try await startNode(with: file.load(), backlogRejector)
        }
        var configuration: Configuration = try inline.load()
        // In the default directory, unrelated command lines would inherit each other's drains and added backends.
        guard let state = PrivateTemporaryDirectory() else {
            // Without a writable temporary directory, run without saving state.
            configuration.node.stateDirectory = "/nonexistent"
            return try await startNode(with: configuration, backlogRejector)
        }
        configuration.node.stateDirectory = state.path
        try await startNode(with: configuration, backlogRejector)
        _ = consume state
    }

    private func startNode(with configuration: Configuration, _ backlogRejector: ListenBacklogRejector) async throws {
        if let instance, let max = configuration.maxInstanceNumberWithValidPorts, instance > max {
            throw ValidationError("--instance \(instance) would move the admin or metrics port beyond 65535")
        }
        if let instance, let max = configuration.cluster?.maxInstanceNumber, instance > max {
            throw ValidationError("--instance \(instance) would move the cluster's port beyond 65535")
        }
        try await Self.runNode(
            configuration,
            instance: instance,
            path: inline.isGiven ? nil : file.path,
            onStarted: { backlogRejector.releaseSockets() }
        )
    }

    /// Gives the configuration of a file that names no state directory the default one, which reloads must keep.
    private static func chooseStateDirectory(_ configuration: Configuration, path: String?, logger: Logger)
        -> (Configuration, default: String?)
    {
        let fallback: DefaultStateDirectory? =
            configuration.node.isStateDirectoryDefault ? path.map { DefaultStateDirectory(file: $0) } : nil
        let isNewBesideOtherState: Bool = fallback?.isNewBesideOtherState == true
        let chosen: String? = fallback?.create()
        let directory: String = chosen ?? configuration.node.stateDirectory
        if access(directory, X_OK) != 0, errno == EACCES {
            logger.warning(
                "cannot access the state directory",
                metadata: ["remedy": "set node.state_directory to a directory of this user"]
            )
        } else if isNewBesideOtherState {
            logger.notice(
                "starting with empty state beside that of another configuration file",
                metadata: [
                    "directory": "\(directory)",
                    "remedy": "if this file has moved, set node.state_directory to its former directory",
                ]
            )
        } else if directory != configuration.node.stateDirectory {
            logger.info("using a separate state directory", metadata: ["directory": "\(directory)"])
        }
        return (configuration.withStateDirectory(default: directory), chosen)
    }

    /// Runs a node until it stops.
    ///
    /// On failure, prints the error and exits with 1.
    ///
    /// A reload reads the file at `path`, if there is one. `onPrepared` is called just before the node runs, and
    /// `onStarted` once startup completes.
    static func runNode(
        _ configuration: Configuration,
        instance: Int?,
        path: String?,
        onPrepared: (Node) -> Void = { _ in },
        onStarted: @escaping @Sendable () -> Void = {}
    ) async throws {
        apus_start_standby_threads()
        BlockingQueue.computation.startThread()
        LoggingSystem.bootstrap { Node.logHandler(label: $0) }
        Node.applyLogSettings(of: configuration)
        let logger = Logger(label: "apus")
        let (configuration, defaultDirectory) = Self.chooseStateDirectory(configuration, path: path, logger: logger)
        let directory: StateDirectory = StateDirectory(configuration, instance: instance, logger: logger)
        let shared = RolloutConfigurationLoader(configuration, instance: instance) {
            part,
            host throws(InvalidConfigurationError) in
            guard let path else { return configuration }
            return try ConfigurationFileArguments.load(path: path, hostContext: host, adding: part) {
                logger.warning("\($0)")
            }
            .withStateDirectory(default: defaultDirectory ?? DefaultStateDirectory(file: path).find())
        }
        for error in shared.restoreErrors { logger.error("\(error)") }
        await configuration.cluster.flatMap { GossipAddressSelector($0) }?.waitForAddress(logger: logger)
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
                directory: directory,
                logger: logger,
                adding: containers,
                watching: Node.containerUpdates,
                sharing: shared,
                reading: shared.configurationForReload
            )
            onPrepared(node)
            let start = Task {
                guard (try? await node.waitUntilStarted()) != nil else { return }
                apus_end_startup()
                onStarted()
            }
            defer { start.cancel() }
            try await node.run()
            await Node.flushLog()
        } catch {
            await Node.flushLog(finalMessage: "apus: \(error)")
            throw ExitStatus.failed
        }
    }
}
