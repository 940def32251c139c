package import ApusConfiguration

/// The compiled retry settings of a pool or route.
package final class RetryPolicy: Sendable {
    /// The conditions under which a failed attempt is retried.
    package let rules: RetryRules
    /// Nanoseconds to wait for a response to start when another attempt is possible; nil for no limit.
    package let perTryTimeout: UInt64?
    /// Whether an attempt that exceeds `perTryTimeout` keeps running alongside the next one (hedging).
    package let isHedgingEnabled: Bool
    /// Nanoseconds that a request waits for a backend to come back when none can be reached.
    package let backendWaitTimeout: UInt64
    /// The default time that a request waits for a reachable backend, in nanoseconds.
    package static let defaultBackendWaitTimeout = RetrySettings.defaults.wait.nanoseconds
    private let retriableStatuses: [Int]

    package init(_ retries: RetrySettings) {
        var rules = RetryRules()
        rules.maxAttempts = retries.attempts
        rules.onConnectFailure = retries.onConnectFailure
        rules.onReset = retries.onReset
        rules.retriesNonIdempotent = retries.includesNonIdempotent
        rules.retriesOnStatusOrTimeout = !retries.statuses.isEmpty || retries.perTryTimeout != nil
        self.rules = rules
        self.perTryTimeout = retries.perTryTimeout?.nanoseconds
        self.isHedgingEnabled = retries.hedges
        self.backendWaitTimeout = retries.wait.nanoseconds
        self.retriableStatuses = retries.statuses
    }

    /// Whether this response status triggers a retry on another backend.
    package func isRetriable(status: Int) -> Bool { status >= 400 && self.retriableStatuses.contains(status) }
}

/// The conditions for retrying a request on another backend.
///
/// The default is to retry whenever it is safe.
package struct RetryRules: Equatable, BitwiseCopyable {
    /// The maximum number of attempts, including the first.
    package var maxAttempts: Int
    /// Whether to retry after a connect failure.
    package var onConnectFailure: Bool
    /// Whether to retry when the connection closes before the response.
    package var onReset: Bool
    /// Whether a non-idempotent request may be sent to more than one backend.
    package var retriesNonIdempotent: Bool
    /// Whether a response status or a per-try timeout can trigger a retry.
    package var retriesOnStatusOrTimeout: Bool

    /// Creates the default rules.
    package init() {
        self.maxAttempts = Self.defaultAttempts
        self.onConnectFailure = true
        self.onReset = true
        self.retriesNonIdempotent = false
        self.retriesOnStatusOrTimeout = false
    }

    /// The default number of attempts: the first plus three retries.
    package static var defaultAttempts: Int { 4 }
}
