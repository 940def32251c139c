import ApusConfiguration
import Base
import Glibc
import Logging
import NIOCore
import ServiceLifecycle
import Synchronization
import Systemd

/// The HTTP server underlying the admin, health and metrics endpoints, listening on one address.
final class ControlServer: Sendable {
    /// Listening sockets that were passed to the process.
    struct InheritedSockets: Sendable {
        /// The inherited listening socket descriptors, which stay open for the host's other instances.
        var descriptors: [CInt] = []
        /// Waits until this node may accept connections on the shared listening sockets.
        ///
        /// Until then, the host's other Apus instances accept them.
        var waitUntilReady: @Sendable () async throws -> Void = {}
        /// Whether this node should accept connections normally.
        ///
        /// If not, it takes only those that other instances leave in the accept queue.
        var shouldAccept: @Sendable () -> Bool = { true }
    }

    private struct State {
        var group: ServiceGroup?
        var isStopped = false
    }

    private let name: String
    private let endpoint: Endpoint
    /// Inherited listening sockets, which are used instead of binding `endpoint`.
    private let inheritedSockets: InheritedSockets
    private let connectionTracker: ControlConnectionTracker
    private let descriptorUse: DescriptorBudget.Use
    private let logger: Logger
    /// Logs warnings aimed at operators at the configured log level, whereas `logger` logs only errors.
    private let warningLogger: Logger
    private let boundEndpoint = FutureValue<Endpoint>()
    private let state = Mutex(State())

    convenience init(
        name: String,
        endpoint: Endpoint,
        inheritedSockets: InheritedSockets = InheritedSockets(),
        routes: [ControlServerRouter.Entry],
        accessPolicy: AdminAccessPolicy? = nil,
        skipsProxyHeader: Bool = false,
        servesProbes: Bool = false,
        maxConnections: Int = ControlServerLimits.maxConnections,
        idle: TimeAmount = ControlServerLimits.idleTimeout,
        group: any EventLoopGroup,
        logger: Logger
    ) {
        let table = ControlServerRouter(routes: routes, accessPolicy: accessPolicy, logger: logger)
        self.init(
            name: name,
            endpoint: endpoint,
            inheritedSockets: inheritedSockets,
            skipsProxyHeader: skipsProxyHeader,
            servesProbes: servesProbes,
            maxConnections: maxConnections,
            idle: idle,
            group: group,
            logger: logger
        ) { await table.respond(to: $0) }
    }

    /// Creates a server with a single request handler.
    init(
        name: String,
        endpoint: Endpoint,
        inheritedSockets: InheritedSockets = InheritedSockets(),
        skipsProxyHeader: Bool = false,
        servesProbes: Bool = false,
        maxConnections: Int = ControlServerLimits.maxConnections,
        idle: TimeAmount = ControlServerLimits.idleTimeout,
        group: any EventLoopGroup,
        logger: Logger,
        respond: @escaping @Sendable (ControlRequest) async -> ControlResponse
    ) {
        self.name = name
        self.endpoint = endpoint
        self.inheritedSockets = inheritedSockets
        self.descriptorUse = servesProbes ? .background : .control
        warningLogger = logger
        // The service group's own messages are for developers, so only its errors are logged.
        var logger = logger
        logger.logLevel = max(logger.logLevel, .error)
        self.logger = logger
        self.connectionTracker = ControlConnectionTracker(
            // Under a low open file limit, idle clients must not take the descriptors that traffic needs.
            maxConnections: min(maxConnections, max(8, DescriptorBudget.ceiling(for: .traffic) / 4)),
            limits: .init(
                idleTimeout: idle,
                transferTimeout: min(idle, ControlServerLimits.bodyTimeout),
                maxBodySize: ControlServerLimits.maxBodySize,
                // A probe on a reused connection fails if it meets the idle timeout or a restart.
                keepsAlive: !servesProbes
            ),
            skipsProxyHeader: skipsProxyHeader,
            group: group,
            respond: respond
        )
    }

    var boundAddress: Endpoint {
        get async throws { try await boundEndpoint.value() }
    }

    /// Serves until the task's graceful shutdown or ``stop()``.
    func run() async throws {
        defer { boundEndpoint.resolve(.failure(makeError(.stopped))) }
        do {
            try await serve()
            boundEndpoint.resolve(.failure(makeError(.stopped)))
        } catch let error as ControlServerError {
            boundEndpoint.resolve(.failure(error))
            throw error
        }
    }

    func stop() async {
        let group = state.withLock { state in
            state.isStopped = true
            return state.group
        }
        await group?.triggerGracefulShutdown()
    }

    /// Runs in a separate service group, so that ``stop()`` can shut it down.
    private func serve() async throws {
        let services = ServiceGroup(
            configuration: .init(services: [.init(service: AcceptLoopService(server: self))], logger: logger)
        )
        let isStopped = state.withLock { state in
            state.group = services
            return state.isStopped
        }
        guard !isStopped else { return }
        do {
            try await services.run()
        } catch let error as IOError {
            throw self.makeError(.cannotBind(errno: error.errnoCode))
        } catch UnixSocketFile.PrepareError.notASocket {
            throw makeError(.notASocket)
        } catch UnixSocketFile.PrepareError.inUse {
            throw makeError(.socketInUse)
        } catch {
            // If `stop()` was called concurrently, the service group was shut down before it could run.
            guard !state.withLock({ $0.isStopped }) else { return }
            if Task.isCancelled { throw CancellationError() }
            throw self.makeError(.ended("\(error)"))
        }
    }

    private struct AcceptLoopService: Service {
        let server: ControlServer

        func run() async throws {
            do {
                try await server.acceptUntilShutdown()
            } catch {
                await server.connectionTracker.shutDown()
                throw error
            }
            if !server.inheritedSockets.descriptors.isEmpty {
                await server.connectionTracker.waitForResponseOnEachConnection(
                    timeout: ControlServerLimits.healthProbeDrainTimeout
                )
            }
            await server.connectionTracker.shutDown()
        }
    }

    /// Accepts connections until the task's graceful shutdown.
    private func acceptUntilShutdown() async throws {
        let listener = inheritedSockets.descriptors.isEmpty ? try ControlListeningSocket(endpoint) : nil
        defer { listener?.close() }
        if listener?.usesFreeBind == true {
            let metadata: Logger.Metadata = ["endpoint": "\(name)", "address": "\(endpoint.text)"]
            warningLogger.warning("the host does not have this address yet; listening anyway", metadata: metadata)
        }
        let sockets = listener.map { [$0.descriptor] } ?? inheritedSockets.descriptors
        let address = sockets.first.flatMap { SocketAddressBytes(boundTo: $0) }
        boundEndpoint.resolve(.success(address?.numericHost.map { .ip($0.host, port: $0.port) } ?? endpoint))
        try? await cancelWhenGracefulShutdown { [inheritedSockets] in try await inheritedSockets.waitUntilReady() }
        guard !Task.isShuttingDownGracefully, !Task.isCancelled else { return }
        var acceptors: [SharedSocketAcceptor] = []
        defer {
            for acceptor in acceptors { acceptor.stop() }
        }
        for socket in sockets { acceptors.append(try makeAcceptor(for: socket)) }
        try? await gracefulShutdown()
    }

    /// Accepts on a duplicate of the descriptor, leaving the original open.
    private func makeAcceptor(for socket: CInt) throws -> SharedSocketAcceptor {
        let duplicate = fcntl(socket, F_DUPFD_CLOEXEC, 0)
        guard duplicate >= 0 else { throw IOError(errnoCode: errno, reason: "fcntl") }
        var hooks = SharedSocketAcceptor.Hooks { [connectionTracker] in connectionTracker.serveAcceptedSocket($0) }
        hooks.descriptorUse = descriptorUse
        hooks.shouldAccept = inheritedSockets.shouldAccept
        hooks.hasCapacity = { [connectionTracker] in connectionTracker.hasCapacity }
        hooks.onSocketFailure = { [logger] code in
            logger.error("listening socket failed", metadata: ["errno": "\(code)"])
        }
        do {
            return try SharedSocketAcceptor.start(
                duplicate,
                isShared: !inheritedSockets.descriptors.isEmpty,
                hooks: hooks
            )
        } catch {
            close(duplicate)
            throw IOError(errnoCode: error.errno, reason: error.systemCallName)
        }
    }

    private func makeError(_ reason: ControlServerError.Reason) -> ControlServerError {
        ControlServerError(serverName: name, address: endpoint, reason: reason)
    }
}
