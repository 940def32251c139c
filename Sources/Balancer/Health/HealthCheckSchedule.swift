/// Schedules a backend's health checks soon after startup and then at a jittered interval.
package struct HealthCheckSchedule: Sendable, Equatable {
    /// The maximum random deviation from the health check interval, as a fraction of that interval.
    package static let jitterFraction = 0.1
    /// The maximum random delay before a backend's first health check.
    ///
    /// It is short because a node is not ready until its first checks complete.
    package static let maxFirstDelay = Duration.seconds(1)

    /// The minimum delay between the accelerated health checks that confirm peers' reports of a failed backend.
    ///
    /// It protects a struggling backend that all nodes recheck at once. A shorter configured interval takes precedence.
    private static let minFastRecheckDelay = Duration.milliseconds(100)

    /// The time between two checks of one backend.
    package let interval: Duration

    /// Creates a schedule.
    ///
    /// The positive `interval` runs from the end of one check to the start of the next.
    package init(interval: Duration) {
        self.interval = interval
    }

    /// A uniformly random delay before the first check, below both the interval and ``maxFirstDelay``.
    package func firstDelay(using random: inout some RandomNumberGenerator) -> Duration {
        min(interval, Self.maxFirstDelay) * Self.randomFraction(using: &random)
    }

    /// The delay before the next check, from 0.9 to 1.1 intervals.
    package func nextDelay(using random: inout some RandomNumberGenerator) -> Duration {
        interval * (1 - Self.jitterFraction + 2 * Self.jitterFraction * Self.randomFraction(using: &random))
    }

    /// Returns the shortened delay between health checks, used to confirm peers' reports that the backend is down.
    ///
    /// It is the normal delay divided by the failure `unhealthyThreshold`, so that the threshold can be reached within one
    /// interval, but at least ``minFastRecheckDelay``.
    package func fastRecheckDelay(unhealthyThreshold: Int, using random: inout some RandomNumberGenerator) -> Duration {
        let whole = nextDelay(using: &random)
        return min(whole, max(whole / unhealthyThreshold, Self.minFastRecheckDelay))
    }

    private static func randomFraction(using random: inout some RandomNumberGenerator) -> Double {
        let bits: UInt64 = random.next()
        return Double(bits &>> 11) * 0x1p-53
    }
}
