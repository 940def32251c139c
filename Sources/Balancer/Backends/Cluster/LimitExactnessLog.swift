import Base
import ClusterLimits
import Logging

/// Logs when `max_connections` limits become approximate, and when they are exact again.
///
/// A busy host can switch back and forth many times a minute, so each reason is logged at most once a minute.
struct LimitExactnessLog {
    private let metadata: Logger.Metadata
    private var loggedReason: InexactConnectionLimitReason?
    private var throttle: LogThrottle<InexactConnectionLimitReason> = LogThrottle()

    init(metadata: Logger.Metadata = [:]) { self.metadata = metadata }

    /// Logs a change; call it repeatedly, so that a throttled warning follows if its reason lasts.
    mutating func update(reason: InexactConnectionLimitReason?, at now: Duration, to logger: Logger) {
        guard reason != self.loggedReason else { return }
        if let reason {
            guard self.throttle.allow(reason, at: now) else { return }
            logger.warning(
                "max_connections limits are approximate, so backends may receive more requests than their limit",
                metadata: self.metadata.merging(["reason": "\(reason.rawValue)"]) { $1 }
            )
        } else {
            logger.notice("max_connections limits are exact again", metadata: self.metadata)
        }
        self.loggedReason = reason
    }
}
