import ApusConfiguration
package import Base
package import Logging
package import NIOCore
import ServiceLifecycle

/// Serves the liveness and readiness probes of the layer 4 load balancer in front of Apus.
///
/// It keeps running during shutdown, because it must respond with 503 while the node drains.
package final class HealthServer: Service {
    private let server: ControlServer

    /// Creates a server, which does not listen until ``run()``.
    ///
    /// - Parameters:
    ///   - endpoint: The listen address. With inherited sockets it is only used in messages.
    ///   - inherited: Listening sockets shared by all instances of the host. They take precedence over `endpoint`, stay
    ///     open, and report the readiness of the whole host.
    ///   - waitForSiblings: Returns once the state of the other instances is known. Until then, this node does not
    ///     accept on inherited sockets.
    ///   - shouldAccept: Returns false while probes are better left to another instance.
    ///   - onProbe: Called with the peer's IP address and the probed pool, if any, for each readiness probe.
    ///   - sources: The handlers for reports.
    ///   - group: The event loop group to run on.
    ///   - logger: Receives actionable errors.
    package init(
        endpoint: Endpoint,
        inherited: [CInt] = [],
        waitForSiblings: @escaping @Sendable () async throws -> Void = {},
        shouldAccept: @escaping @Sendable () -> Bool = { true },
        onProbe: @escaping @Sendable (_ address: String?, _ pool: String?) -> Void = { _, _ in },
        sources: AdminHandlers,
        group: any EventLoopGroup,
        logger: Logger
    ) {
        server = ControlServer(
            name: "health",
            endpoint: endpoint,
            inheritedSockets: .init(
                descriptors: inherited,
                waitUntilReady: waitForSiblings,
                shouldAccept: shouldAccept
            ),
            routes: ProbeRoutes.routes(sources, isSharedSocket: !inherited.isEmpty, onProbe: onProbe),
            skipsProxyHeader: true,
            servesProbes: true,
            maxConnections: ControlServerLimits.maxHealthConnections,
            idle: ControlServerLimits.healthIdleTimeout,
            group: group,
            logger: logger
        )
    }

    /// The bound address, available once the server is listening.
    ///
    /// Throws ``ControlServerError`` if it cannot listen. The caller must ensure that ``run()`` is called.
    package var boundAddress: Endpoint {
        get async throws { try await server.boundAddress }
    }

    /// Runs the health server until shutdown.
    ///
    /// Throws ``ControlServerError`` if it cannot listen.
    package func run() async throws {
        try await server.run()
    }

    /// Stops the server after in-flight responses complete.
    ///
    /// Safe to call at any time and more than once.
    package func stop() async {
        await server.stop()
    }
}
