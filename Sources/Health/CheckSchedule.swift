/// Schedules a backend's health checks soon after startup and then at a jittered interval.
package struct CheckSchedule: Sendable, Equatable {
    /// The maximum deviation from the interval, as a fraction of it.
    package static let jitter = 0.1
    /// The cap on the window over which first checks are spread, since a node is not ready until they complete.
    package static let maxFirstDelay = Duration.seconds(1)

    /// The minimum fast recheck delay, unless the interval is shorter.
    ///
    /// All nodes may be rechecking a struggling backend at once.
    private static let minFastDelay = Duration.milliseconds(100)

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
        min(interval, Self.maxFirstDelay) * Self.uniform(&random)
    }

    /// The delay before the next check, from 0.9 to 1.1 intervals.
    package func nextDelay(using random: inout some RandomNumberGenerator) -> Duration {
        interval * (1 - Self.jitter + 2 * Self.jitter * Self.uniform(&random))
    }

    /// The shortened delay used while peers report the backend down but the local failure `threshold` is not reached.
    ///
    /// It is the normal delay divided by the threshold, so that one interval settles the state, but at least
    /// ``minFastDelay``.
    package func fastRecheckDelay(threshold: Int, using random: inout some RandomNumberGenerator) -> Duration {
        let whole = nextDelay(using: &random)
        return min(whole, max(whole / threshold, Self.minFastDelay))
    }

    private static func uniform(_ random: inout some RandomNumberGenerator) -> Double {
        let bits: UInt64 = random.next()
        return Double(bits &>> 11) * 0x1p-53
    }
}
