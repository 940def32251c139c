import Base
import Health

/// One node's health checks of one server in an ``ActiveNetwork``.
struct SimulatedChecker {
    /// The settings of `health_check`, with times in ticks.
    struct Timing {
        /// The settings of the manual's recipes.
        static let recipe = Timing(interval: 10, timeout: 10, threshold: 3)
        static let defaults = Timing(interval: 50, timeout: 10, threshold: 3)
        static let fast = Timing(interval: 2, timeout: 2, threshold: 2)

        let interval: Int
        let timeout: Int
        let threshold: Int
    }

    var failures = 0
    var latest: ActiveStateMachine.LatestCheck?
    private var startsAt: Int?
    private var timesOutAt: Int?

    /// Returns whether the server responded if a check ends in this tick, and otherwise nil.
    mutating func step(_ timing: Timing?, tick: Int, responds: Bool, isDue: Bool, _ random: inout FastRandomGenerator)
        -> Bool?
    {
        guard let timing else { return random.nextIntBelow(4) == 0 || tick.isMultiple(of: 10) ? responds : nil }
        let start = startsAt ?? tick + random.nextIntBelow(min(10, timing.interval))
        startsAt = start
        if timesOutAt == nil {
            guard isDue || tick >= start else { return nil }
            if !responds { timesOutAt = tick + timing.timeout }
        }
        guard tick >= timesOutAt ?? tick else { return nil }
        let jitter = timing.interval / 10
        startsAt = tick + timing.interval - jitter + random.nextIntBelow(2 * jitter + 1)
        return timesOutAt.take() == nil
    }
}
