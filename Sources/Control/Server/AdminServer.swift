package import ApusConfiguration
package import Logging
package import NIOCore
import ServiceLifecycle

/// The admin endpoint: `/metrics`, `/v1/status`, `/v1/members`, `/v1/pools`, commands and the probes, for operators of this node.
///
/// It serves from ``run()`` until the graceful shutdown of the task that runs it, or ``stop()``, whichever comes first. A
/// `ServiceGroup` shuts its services down in reverse order, one after the other: put first in the group it answers until the
/// node's other services have ended.
package final class AdminServer: Service {
    /// One for each address.
    private let servers: [ControlServer]

    /// Describes a server; nothing is opened before ``run()``.
    ///
    /// - Parameters:
    ///   - endpoint: Where it listens, besides the other addresses in `access`.
    ///   - access: Who may use it.
    ///   - tokens: What clients on TCP need; nil for nothing.
    ///   - rolloutTokens: What they need for rollouts; nil where they can make none.
    ///   - sources: Give its reports and carry out its commands.
    ///   - group: Where it runs.
    ///   - logger: For what operators can act on.
    package init(
        endpoint: Endpoint,
        access: Configuration.AdminAccess = .init(),
        tokens: AdminTokens? = nil,
        rolloutTokens: AdminTokens? = nil,
        sources: ControlSources,
        group: any EventLoopGroup,
        logger: Logger
    ) {
        let routes = ControlRoutes.admin(sources)
        servers = ([endpoint] + access.otherAddresses).map { endpoint in
            ControlServer(
                name: "admin",
                endpoint: endpoint,
                routes: routes,
                admission: AdminAdmission(at: endpoint, access: access, tokens: tokens, rolloutTokens: rolloutTokens),
                group: group,
                logger: logger
            )
        }
    }

    /// The first address, with the port that the kernel chose; waits until the server listens on all.
    ///
    /// Throws ``ControlError`` when it could not listen. Whoever waits must see to it that ``run()`` is called.
    package var boundAddress: Endpoint {
        get async throws {
            var stopped: ControlError?
            for server in servers.dropFirst() {
                do {
                    _ = try await server.boundAddress
                } catch let error as ControlError where error.reason == .stopped {
                    // A server that cannot listen stops the others, and its error is reported.
                    stopped = error
                }
            }
            let first = try await servers[0].boundAddress
            if let stopped { throw stopped }
            return first
        }
    }

    /// Serves; throws ``ControlError`` when it cannot listen on all addresses.
    package func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for server in servers { group.addTask { try await server.run() } }
            // The first that fails ends the others.
            for try await _ in group {}
        }
    }

    /// Ends ``run()`` after the answers in progress; safe to call at any time and more than once.
    package func stop() async {
        for server in servers { await server.stop() }
    }
}
