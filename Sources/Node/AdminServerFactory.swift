import ApusConfiguration
import Control
import Glibc
import Logging
import NIOCore

/// Builds the admin and metrics servers from the configuration, and holds their tokens.
struct AdminServerFactory {
    private let configuration: Configuration
    private let instance: Int?
    /// The bearer tokens from `admin.token_file`, or nil if the admin API requires none.
    private let tokens: AdminTokens?
    private let rolloutTokens: AdminTokens?

    /// Loads the token files, and throws if one is invalid.
    ///
    /// `instance` is the node's instance number on its host.
    init(_ configuration: Configuration, instance: Int?) throws {
        self.configuration = configuration
        self.instance = instance
        self.tokens = try configuration.adminAccess.tokenFile.map { try AdminTokens(path: $0) }
        self.rolloutTokens = try configuration.rollouts?.tokenFile.map { try AdminTokens(path: $0) }
    }

    /// Reads the token files again, and returns a closure that calls `use` and then activates the tokens.
    func prepareTokenReload(after use: (@Sendable () -> Void)?) throws -> @Sendable () -> Void {
        let (useTokens, useRolloutTokens) = (try self.tokens?.prepareReload(), try self.rolloutTokens?.prepareReload())
        return {
            use?()
            useTokens?()
            useRolloutTokens?()
        }
    }

    /// Creates the admin and metrics servers.
    ///
    /// Each is nil if it has no address.
    func makeServers(
        _ sources: AdminHandlers,
        _ group: any EventLoopGroup,
        _ logger: Logger
    ) -> (admin: AdminServer?, metrics: MetricsServer?) {
        (self.makeAdminServer(sources, group, logger), self.makeMetricsServer(sources, group, logger))
    }

    private func makeAdminServer(_ sources: AdminHandlers, _ group: any EventLoopGroup, _ logger: Logger)
        -> AdminServer?
    {
        guard let endpoint = self.configuration.admin else { return nil }
        var access = self.configuration.adminAccess
        access.otherAddresses = access.otherAddresses.map { $0.forInstance(self.instance) }
        return AdminServer(
            endpoint: endpoint.forInstance(self.instance),
            access: access,
            tokens: self.tokens,
            rolloutTokens: self.rolloutTokens,
            sources: sources,
            group: group,
            logger: logger
        )
    }

    private func makeMetricsServer(_ sources: AdminHandlers, _ group: any EventLoopGroup, _ logger: Logger)
        -> MetricsServer?
    {
        self.configuration.metrics.map {
            MetricsServer(endpoint: $0.forInstance(self.instance), sources: sources, group: group, logger: logger)
        }
    }

    static func problems(ofTokens path: String) -> [FileProblem] {
        do throws(TokenFile.LoadError) {
            _ = try TokenFile.read(at: path)
        } catch {
            return [FileProblem(error.description)]
        }
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return [] }
        return [FileProblem("\(path): the token file is world-readable; run chmod o-r on it", isWarning: true)]
    }
}
