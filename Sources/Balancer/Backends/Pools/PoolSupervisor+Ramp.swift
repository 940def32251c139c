import ApusConfiguration
import Health

/// Slow start, which ramps up the weight of backends that have just come up.
extension PoolSupervisor {
    /// How much the time at which a backend came up may change before its slow start is recomputed.
    ///
    /// Members report slightly different times because of network delays.
    private static let slowStartTimeTolerance = Duration.milliseconds(250)

    /// The fraction of its weight that a backend gets during slow start.
    package func slowStartFactor(ofBackend index: Int, now: Duration) -> Double {
        self.slowStart?.weightFactor(upSince: self.backends[index].upSince, now: now) ?? 1
    }

    /// The pool's slow start ramp, if configured.
    var slowStart: SlowStartRamp? { self.sharedPool.configuration.slowStart.map { SlowStartRamp(window: $0.window) } }

    /// Whether any backend's slow start began, ended or got a different start time since the last pool snapshot.
    ///
    /// Another member's health report can cause that even if the backend stays up.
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
