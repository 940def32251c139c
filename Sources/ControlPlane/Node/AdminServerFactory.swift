import ApusConfiguration
import Control
import Glibc
import Logging
import NIOCore

/// Builds the admin and metrics servers from the configuration, and holds their tokens.
struct AdminServerFactory {
    private let configuration: Configuration
    private let instanceNumber: Int?
    /// The bearer tokens from `admin.token_file`, or nil if the admin API requires none.
    private let adminTokens: AdminTokens?
    private let rolloutTokens: AdminTokens?

    /// Loads the token files, and throws if one is invalid.
    ///
    /// `instance` is the node's instance number on its host.
    init(_ configuration: Configuration, instance: Int?) throws {
        self.configuration = configuration
        self.instanceNumber = instance
        self.adminTokens = try configuration.adminAccess.tokenFile.map { try AdminTokens(tokenFilePath: $0) }
        self.rolloutTokens = try configuration.rollouts?.tokenFile.map { try AdminTokens(tokenFilePath: $0) }
    }

    /// Rereads the admin and rollout token files, and returns a closure that activates the new tokens.
    ///
    /// The returned closure first calls the given one, so that other reloaded secrets are activated together with the
    /// tokens.
    func prepareTokenReload(beforeActivation: (@Sendable () -> Void)?) throws -> @Sendable () -> Void {
        let (useTokens, useRolloutTokens) = (
            try self.adminTokens?.prepareReload(), try self.rolloutTokens?.prepareReload()
        )
        return {
            beforeActivation?()
            useTokens?()
            useRolloutTokens?()
        }
    }

    /// Creates the admin and metrics servers.
    ///
    /// Each is nil if it has no address.
    func makeServers(
        _ handlers: AdminHandlers,
        _ group: any EventLoopGroup,
        _ logger: Logger
    ) -> (admin: AdminServer?, metrics: MetricsServer?) {
        (self.makeAdminServer(handlers, group, logger), self.makeMetricsServer(handlers, group, logger))
    }

    private func makeAdminServer(_ handlers: AdminHandlers, _ group: any EventLoopGroup, _ logger: Logger)
        -> AdminServer?
    {
        guard let endpoint = self.configuration.adminAddress else { return nil }
        var access = self.configuration.adminAccess
        access.additionalListenAddresses = access.additionalListenAddresses.map { $0.forInstance(self.instanceNumber) }
        return AdminServer(
            endpoint: endpoint.forInstance(self.instanceNumber),
            access: access,
            tokens: self.adminTokens,
            rolloutTokens: self.rolloutTokens,
            sources: handlers,
            group: group,
            logger: logger
        )
    }

    private func makeMetricsServer(_ handlers: AdminHandlers, _ group: any EventLoopGroup, _ logger: Logger)
        -> MetricsServer?
    {
        self.configuration.metricsAddress.map {
            MetricsServer(
                endpoint: $0.forInstance(self.instanceNumber),
                sources: handlers,
                group: group,
                logger: logger
            )
        }
    }

    static func validateTokenFile(at path: String) -> [ReferencedFileDiagnostic] {
        do throws(TokenFile.LoadError) {
            _ = try TokenFile.read(at: path)
        } catch {
            return [ReferencedFileDiagnostic(error.description)]
        }
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return [] }
        return [
            ReferencedFileDiagnostic("\(path): the token file is world-readable; run chmod o-r on it", isWarning: true)
        ]
    }
}
