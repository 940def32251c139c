import Base
import ClusterLimits
import Logging

/// Logs when `max_connections` limits become approximate, and when they are exact again.
///
/// A lossy network can make them switch back and forth many times a minute, so each reason is logged at most once a minute.
struct LimitExactnessLog {
    private var loggedReason: InexactConnectionLimitReason?
    private var throttle: LogThrottle<InexactConnectionLimitReason> = LogThrottle()

    /// Logs a change; call it repeatedly, so that a throttled warning follows if its reason lasts.
    mutating func update(reason: InexactConnectionLimitReason?, at now: Duration, to logger: Logger) {
        guard reason != self.loggedReason else { return }
        if let reason {
            guard self.throttle.allow(reason, at: now) else { return }
            logger.warning(
                "max_connections limits are approximate, so backends may receive more requests than their limit",
                metadata: ["reason": "\(reason.rawValue)"]
            )
        } else {
            logger.notice("max_connections limits are exact again")
        }
        self.loggedReason = reason
    }
}
