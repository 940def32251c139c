import Base

/// Why and since when a backend is down, for status reports.
///
/// If there are several causes, an unresolved host name takes precedence over a failed check, and that over an
/// ejection.
package struct BackendDownReasons: Sendable, Equatable {
    package struct Cause: Sendable, Equatable {
        package var message: String
        /// The monotonic time at which the backend went down.
        package var since: Duration

        package init(message: String, since: Duration) {
            self.message = String(message.prefix(BackendDownReasons.maxMessageLength))
            self.since = since
        }
    }

    /// The maximum length of a message, which may contain text from the backend.
    private static let maxMessageLength = 200

    @Boxed private var unresolvedHostCause: Cause?
    @Boxed private var healthCheckCause: Cause?
    @Boxed private var ejectionCause: Cause?

    package init() {}

    /// The cause to report; nil for a backend that is not down.
    package var primaryCause: Cause? { unresolvedHostCause ?? healthCheckCause ?? ejectionCause }

    /// Sets whether the backend's host name has no address.
    package mutating func setHostUnresolved(_ isUnresolved: Bool, now: Duration) {
        unresolvedHostCause =
            isUnresolved ? unresolvedHostCause ?? Cause(message: "its host name has no address", since: now) : nil
    }

    /// Records that local or peer health checks marked the backend down.
    package mutating func recordCheckFailure(_ message: String, now: Duration) {
        healthCheckCause = Cause(message: message, since: now)
    }

    /// Updates the down reason after another failed health check, keeping the time at which the backend went down.
    package mutating func updateCheckFailure(_ message: String) {
        healthCheckCause = healthCheckCause.map { Cause(message: message, since: $0.since) }
    }

    /// Clears the recorded health check failure as a reason why the backend is down.
    package mutating func clearCheckFailure() { healthCheckCause = nil }

    /// Records that the backend was ejected because requests to it failed.
    package mutating func recordEjection(_ message: String, now: Duration) {
        ejectionCause = Cause(message: message, since: now)
    }

    package mutating func clearEjection() { ejectionCause = nil }
}
