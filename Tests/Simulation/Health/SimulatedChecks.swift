import Base
import Health

@testable import Gossip

/// One node's checks of one backend, with the real schedule and thresholds and simulated responses.
struct SimulatedChecks {
    private let settings: HealthSettings
    private(set) var history: HealthCheckHistory
    private var due: Duration?
    private var underWay: (endsAt: Duration, isSuccess: Bool)?
    /// When the state last changed.
    private(set) var changedAt = Duration.zero

    /// Starts checking from the given state after a random delay.
    init(
        _ settings: HealthSettings,
        state: HealthCheckHistory.State,
        now: Duration,
        using random: inout SeededRandomGenerator
    ) {
        self.settings = settings
        history = settings.history(state)
        changedAt = now
        due = now + HealthCheckSchedule(interval: settings.interval).firstDelay(using: &random)
    }

    /// Schedules an immediate check unless one is running.
    mutating func checkNow(_ now: Duration) {
        if underWay == nil { due = now }
    }

    /// Checks sooner than an interval after the last check.
    mutating func checkSoon(_ now: Duration, using random: inout SeededRandomGenerator) {
        guard let due else { return }
        let delay = HealthCheckSchedule(interval: settings.interval)
            .fastRecheckDelay(unhealthyThreshold: settings.unhealthyThreshold, using: &random)
        self.due = min(due, now + delay)
    }

    /// Advances to `now` and returns whether a check completed.
    ///
    /// Calls `probe` for the response when a check starts.
    mutating func pass(
        _ now: Duration,
        using random: inout SeededRandomGenerator,
        probe: (inout SeededRandomGenerator) -> BackendGroundTruth.Response
    ) -> Bool {
        if let due, due <= now {
            self.due = nil
            let response = probe(&random)
            underWay = (now + (response == .none ? settings.timeout : .zero), response == .good)
        }
        guard let ended = underWay, ended.endsAt <= now else { return false }
        underWay = nil
        due = now + HealthCheckSchedule(interval: settings.interval).nextDelay(using: &random)
        if history.record(isSuccess: ended.isSuccess) != .unchanged { changedAt = now }
        return true
    }
}
