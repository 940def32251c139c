/// Distinguishes an overloaded backend from a dead one when its health checks time out.
///
/// An overloaded backend still completes requests. If no backend of the pool is up, using it is better than responding 503.
package struct BackendOverloadDetector: Sendable {
    /// The phase in which a health check timed out.
    package enum CheckTimeoutPhase: Sendable {
        case connect
        case response
    }

    /// The number of consecutive failed requests after which a backend is considered dead rather than overloaded.
    package static let maxConsecutiveFailures = 5
    /// The range of the backoff, counted in health checks, during which a failing backend is considered dead, not overloaded.
    private static let backoffRangeInHealthChecks: ClosedRange<UInt8> = 2...16

    private var hasEverSucceeded = false
    private var didRequestSucceedSinceLastCheck = false
    private var consecutiveFailures: UInt8 = 0
    /// The number of health checks until a backend whose requests kept failing may again count as overloaded rather than dead.
    private var healthChecksUntilBackoffEnds: UInt8 = 0
    private var nextBackoffInHealthChecks = Self.backoffRangeInHealthChecks.lowerBound

    /// Whether the last health check timed out although the backend completes requests.
    package private(set) var isOverloaded = false

    package init() {}

    package mutating func requestSucceeded() {
        self.hasEverSucceeded = true
        self.didRequestSucceedSinceLastCheck = true
    }

    /// Updates ``isOverloaded`` after a health check.
    ///
    /// - Parameters:
    ///   - timeoutPhase: Nil if the check passed or failed for another reason.
    ///   - failedRequests: The number of requests since the previous check that got no complete response.
    package mutating func healthCheckEnded(timedOutIn timeoutPhase: CheckTimeoutPhase?, failedRequests: Int) {
        self.updateBackoff(failedRequests: failedRequests)
        self.isOverloaded =
            switch timeoutPhase {
            // A connect timeout may mean a powered-off host or a full accept queue, so only a recent successful request
            // indicates overload.
            case .connect: self.didRequestSucceedSinceLastCheck
            // For a response timeout, any earlier successful request suggests overload, since requests may take longer
            // than the check interval.
            case .response: self.hasEverSucceeded && self.healthChecksUntilBackoffEnds == 0
            case nil: false
            }
        self.didRequestSucceedSinceLastCheck = false
    }

    /// Updates the backoff during which a backend whose requests keep failing is considered dead rather than overloaded.
    ///
    /// The backoff is finite so that the backend gets requests again: while its health checks time out, only a request
    /// can show that it has recovered.
    private mutating func updateBackoff(failedRequests: Int) {
        if self.didRequestSucceedSinceLastCheck {
            (self.consecutiveFailures, self.healthChecksUntilBackoffEnds, self.nextBackoffInHealthChecks) = (
                0, 0, Self.backoffRangeInHealthChecks.lowerBound
            )
        } else if self.healthChecksUntilBackoffEnds > 0 {
            self.healthChecksUntilBackoffEnds -= 1
        } else if failedRequests > 0 {
            self.consecutiveFailures = UInt8(clamping: Int(self.consecutiveFailures) + failedRequests)
            guard self.consecutiveFailures >= Self.maxConsecutiveFailures else { return }
            self.healthChecksUntilBackoffEnds = self.nextBackoffInHealthChecks
            self.nextBackoffInHealthChecks = min(
                2 * self.nextBackoffInHealthChecks,
                Self.backoffRangeInHealthChecks.upperBound
            )
        }
    }
}
