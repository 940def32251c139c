import ApusConfiguration
package import Base
package import Logging
package import NIOCore
import ServiceLifecycle

/// Serves only `/metrics`, so Prometheus needs no access to the admin API.
///
/// It runs as long as ``AdminServer``.
package final class MetricsServer: Service {
    private let server: ControlServer

    /// Creates a server, which does not listen until ``run()``.
    package init(endpoint: Endpoint, sources: AdminHandlers, group: any EventLoopGroup, logger: Logger) {
        server = ControlServer(
            name: "metrics",
            endpoint: endpoint,
            routes: [ControlRoutes.metricsRoute(sources)],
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

    /// Runs the metrics server until shutdown.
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
