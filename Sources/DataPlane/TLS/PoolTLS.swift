package import ApusConfiguration
package import Logging

/// The loaded TLS settings of a pool and of its health check.
package struct PoolTLS: Sendable {
    /// The pool's `tls`.
    package private(set) var traffic: BackendTLS?
    /// The health check's `tls`.
    package private(set) var checks: BackendTLS?

    package var contexts: [BackendTLS] { [self.traffic, self.checks].compactMap(\.self) }

    /// Creates the settings of a pool without TLS.
    package init() {}

    /// Loads a pool's TLS files, blocking the thread.
    package init(for pool: Pool, logger: Logger) throws {
        self.traffic = try BackendTLS.make(for: pool, logger: logger)
        self.checks = try pool.healthCheck?.tls.map { try BackendTLS($0) }
    }
}
