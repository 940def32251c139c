package import ApusConfiguration
package import Base
package import Logging
package import NIOCore
import ServiceLifecycle
import Synchronization

/// The admin API server, which serves metrics, reports, commands and probes.
///
/// It serves from ``run()`` until graceful shutdown or ``stop()``. A `ServiceGroup` shuts services down in reverse
/// order, so when listed first, this server stays up until the node's other services have stopped.
package final class AdminServer: Service {
    /// How often the server looks for token files that a cleanup of `/tmp` has deleted.
    private static let tokenCheckInterval: Duration = .seconds(5)

    /// One HTTP server for each admin listen address.
    private let servers: [ControlServer]
    /// The content of each server's ``OwnerToken`` file, if it has one.
    private let ownerTokens: [String?]
    /// The files of those tokens; nil until they are written.
    private let tokenFiles: Mutex<[OwnerToken]?> = Mutex(nil)
    private let logger: Logger

    /// Creates a server, which does not listen until ``run()``.
    ///
    /// - Parameters:
    ///   - endpoint: The primary listen address. `access` may list more.
    ///   - access: The access settings.
    ///   - tokens: The tokens required over TCP, or nil if none is required.
    ///   - rolloutTokens: The tokens required for rollouts over TCP, or nil to disallow them.
    ///   - sources: The handlers for reports and commands.
    ///   - group: The event loop group to run on.
    ///   - logger: Receives actionable errors.
    package init(
        endpoint: Endpoint,
        access: Configuration.AdminAccess = .init(),
        tokens: AdminTokens? = nil,
        rolloutTokens: AdminTokens? = nil,
        sources: AdminHandlers,
        group: any EventLoopGroup,
        logger: Logger
    ) {
        let routes = ControlRoutes.adminRoutes(sources)
        let endpoints: [Endpoint] = [endpoint] + access.additionalListenAddresses
        let policies: [AdminAccessPolicy] = endpoints.map {
            AdminAccessPolicy(at: $0, accessSettings: access, tokens: tokens, rolloutTokens: rolloutTokens)
        }
        servers = zip(endpoints, policies).map {
            ControlServer(name: "admin", endpoint: $0, routes: routes, accessPolicy: $1, group: group, logger: logger)
        }
        ownerTokens = policies.map(\.ownerToken)
        self.logger = logger
    }

    /// The bound primary address, available once the server listens on all addresses and its owner can command it.
    ///
    /// Throws ``ControlServerError`` if it cannot listen. The caller must ensure that ``run()`` is called.
    package var boundAddress: Endpoint {
        get async throws {
            var stopped: ControlServerError?
            for server in servers.dropFirst() {
                do {
                    _ = try await server.boundAddress
                } catch let error as ControlServerError where error.reason == .stopped {
                    // This server may have been stopped because another one failed to bind. Keep looking, so that the
                    // bind error is thrown instead.
                    stopped = error
                }
            }
            let first = try await servers[0].boundAddress
            if let stopped { throw stopped }
            await writeOwnerTokens()
            return first
        }
    }

    /// Runs the admin API until shutdown.
    ///
    /// Throws ``ControlServerError`` if any address cannot be bound.
    package func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for server in servers { group.addTask { try await server.run() } }
            await writeOwnerTokens()
            let restorer: Task<Void, Never> = Task {
                while await Ticker.wait(every: Self.tokenCheckInterval) { await writeOwnerTokens() }
            }
            defer {
                restorer.cancel()
                tokenFiles.withLock { $0 = [] }
            }
            // The first failure cancels the other servers.
            for try await _ in group {}
        }
    }

    /// Writes the token files, unless that has been done and none was deleted since.
    private func writeOwnerTokens() async {
        var ports: [(token: String, address: Endpoint)] = []
        for (server, token) in zip(servers, ownerTokens) {
            if let token, let address = try? await server.boundAddress { ports.append((token, address)) }
        }
        tokenFiles.withLock { files in
            guard files?.contains(where: \.isDeleted) ?? true else { return }
            files = ports.flatMap { writeOwnerToken($0.token, for: $0.address) }
        }
    }

    private func writeOwnerToken(_ token: String, for address: Endpoint) -> [OwnerToken] {
        let files: [OwnerToken] = OwnerToken.directories().compactMap {
            OwnerToken.write(token, for: address, preferring: $0)
        }
        if files.isEmpty {
            logger.notice(
                "cannot write a private token file; commands need a Unix socket or admin.token_file",
                metadata: ["directory": "\(OwnerToken.directories().joined(separator: ", "))"]
            )
        }
        return files
    }

    /// Stops the server after in-flight responses complete.
    ///
    /// Safe to call at any time and more than once.
    package func stop() async {
        for server in servers { await server.stop() }
    }
}
