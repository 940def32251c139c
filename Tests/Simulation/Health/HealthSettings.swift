import Health

/// The configuration of nodes that check backends.
struct HealthSettings: Sendable {
    /// Backends by pool.
    var pools = [2]
    var interval = Duration.seconds(1)
    var timeout = Duration.milliseconds(300)
    var healthyThreshold = 1
    var unhealthyThreshold = 3
    /// The number of consecutive failed requests that triggers a check.
    var maxFailures = 5

    /// Creates a check history in the given state.
    func history(_ state: HealthCheckHistory.State) -> HealthCheckHistory {
        HealthCheckHistory(state: state, healthyThreshold: healthyThreshold, unhealthyThreshold: unhealthyThreshold)
    }

    var timing: BackendHealthConsensus.Timing { .init(interval: interval, timeout: timeout) }

    /// The longest time from the end of one check to that of the next.
    var longestRound: Duration { interval * (1 + HealthCheckSchedule.jitterFraction) + timeout }

    /// The worst-case time for a standalone node to detect a dead backend, when a check has just passed.
    var window: Duration { longestRound * Double(unhealthyThreshold) }
}
