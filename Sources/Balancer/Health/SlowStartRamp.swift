/// Computes how much of its weight a backend gets while it warms up, as Envoy's slow start with an aggression of 1.
///
/// The share grows in proportion to the time since the backend came up, from a tenth to the whole. That time is the same on all
/// nodes of the cluster (``BackendHealthConsensus/upSince``), so all give the backend the same share at the same time. Otherwise a node
/// that learned of it late, or joined, would send more or less than the others.
package struct SlowStartRamp: Sendable, Equatable {
    /// The minimum weight multiplier during slow start, which is enough traffic to warm up a backend and detect
    /// failures.
    package static let minWeightFactor = 0.1
    /// The maximum number of weight updates during slow start.
    ///
    /// Steps below 2 % would be lost in normal load imbalance.
    private static let maxWeightUpdates = 50
    /// The minimum interval between slow start weight updates, since each publishes a new table to all event loops.
    private static let minStepInterval = Duration.milliseconds(200)

    /// The duration of the slow start ramp; always positive.
    package var window: Duration

    package init(window: Duration) {
        self.window = window
    }

    /// The backend's weight multiplier, from ``minWeightFactor`` to 1.
    ///
    /// A nil `upSince` counts as warmed up, and one in the future counts as `now`.
    package func weightFactor(upSince: Duration?, now: Duration) -> Double {
        guard let upSince, window > .zero else { return 1 }
        return min(1, max(Self.minWeightFactor, (now - upSince) / window))
    }

    /// Returns when the slow start weight should next be recomputed, no later than the end of slow start.
    ///
    /// Nil once slow start is over.
    package func nextWeightUpdateAt(upSince: Duration?, now: Duration) -> Duration? {
        guard let upSince, window > .zero else { return nil }
        // `upSince` may be in the future if it came from another node's clock, so clamp it to let slow start finish.
        let start = min(upSince, now)
        let end = start + window
        guard now < end else { return nil }
        let flat = start + window * Self.minWeightFactor
        guard now >= flat else { return flat }
        return min(end, now + max(window / Self.maxWeightUpdates, Self.minStepInterval))
    }
}
