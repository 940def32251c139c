import ApusConfiguration
import Health

/// Slow start, which ramps up the weight of backends that have just come up.
extension PoolSupervisor {
    /// How far the start time of a slow start may shift before a new pool snapshot is published.
    ///
    /// Members report slightly different times because of network delays.
    private static let slowStartTimeTolerance = Duration.milliseconds(250)

    /// The fraction of its weight that a backend gets during slow start.
    package func slowStartFactor(_ index: Int, now: Duration) -> Double {
        self.slowStart?.factor(upSince: self.backends[index].upSince, now: now) ?? 1
    }

    /// The pool's slow start ramp, if configured.
    var slowStart: SlowStartRamp? { self.shared.pool.slowStart.map { SlowStartRamp(window: $0.window) } }

    /// Whether a backend's slow start began, shifted or ended since the last pool snapshot.
    ///
    /// Health reports can cause that without a state change.
    var hasSlowStartChanged: Bool {
        guard self.slowStart != nil else { return false }
        return self.backends.contains { backend in
            switch (backend.upSince, backend.slowStartBeganAt) {
            case (nil, nil): false
            case (let new?, let old?): max(new - old, old - new) > Self.slowStartTimeTolerance
            default: true
            }
        }
    }
}
