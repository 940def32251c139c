import ApusConfiguration
import Control
import Glibc
import Logging
import NIOCore

/// What a configuration has for a node's operators: the admin API, its tokens and the address for metrics.
struct OperatorPart {
    private let configuration: Configuration
    private let instance: Int?
    /// nil if no token is needed.
    private let tokens: AdminTokens?
    private let rolloutTokens: AdminTokens?

    /// Reads the tokens, and throws what is wrong with their file.
    ///
    /// `instance`: The node's number among those on its host.
    init(_ configuration: Configuration, instance: Int?) throws {
        self.configuration = configuration
        self.instance = instance
        self.tokens = try configuration.adminAccess.tokenFile.map { try AdminTokens(path: $0) }
        self.rolloutTokens = try configuration.rollouts?.tokenFile.map { try AdminTokens(path: $0) }
    }

    /// Reads the tokens anew; the returned function calls `use`, and then puts them in force.
    func readTokens(after use: (@Sendable () -> Void)?) throws -> @Sendable () -> Void {
        let (useTokens, useRolloutTokens) = (try self.tokens?.readAnew(), try self.rolloutTokens?.readAnew())
        return {
            use?()
            useTokens?()
            useRolloutTokens?()
        }
    }

    /// The admin API, nil when it is off, and what answers `/metrics` alone, nil without an address.
    func servers(
        _ sources: ControlSources,
        _ group: any EventLoopGroup,
        _ logger: Logger
    ) -> (admin: AdminServer?, metrics: MetricsServer?) {
        (self.admin(sources, group, logger), self.metrics(sources, group, logger))
    }

    private func admin(_ sources: ControlSources, _ group: any EventLoopGroup, _ logger: Logger) -> AdminServer? {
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

    private func metrics(_ sources: ControlSources, _ group: any EventLoopGroup, _ logger: Logger) -> MetricsServer? {
        self.configuration.metrics.map {
            MetricsServer(endpoint: $0.forInstance(self.instance), sources: sources, group: group, logger: logger)
        }
    }

    static func problems(ofTokens path: String) -> [FileProblem] {
        do throws(TokenFile.Fault) {
            _ = try TokenFile.read(at: path)
        } catch {
            return [FileProblem(error.description)]
        }
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IROTH != 0 else { return [] }
        return [FileProblem("\(path): everybody may read these tokens; chmod o-r it", isWarning: true)]
    }
}
