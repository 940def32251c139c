/// A weight multiplier derived from a backend's success rate.
///
/// A backend that fails fast always looks idle, so least connections would favour it. If a fraction `f` of its
/// exchanges fails immediately, it gets `1 / (1 - f)` times the work at equal counts. The factor is therefore the
/// success rate squared: once to compensate, and once to penalize the failures.
///
/// It is updated every 250 ms, and older outcomes decay by 10 % each time. With little traffic it stays near 1.
package struct SuccessRateWeightFactor: Sendable, Equatable {
    /// The minimum weight factor, which leaves a failing backend enough traffic to detect its recovery.
    package static let minFactor: Float = 0.05
    /// A constant added to every backend's success count, so that a few failures have little effect on its weight.
    private static let priorSuccesses: Float = 20
    /// The decay factor applied to the success and failure counts on each update.
    private static let decayPerInterval: Float = 0.9
    /// The granularity of the weight factor, so that not every failure rebuilds the ``BackendSelectionTable``.
    private static let roundingStep: Float = 0.05

    private var successes: Float = 0
    private var failures: Float = 0

    /// The request successes and failures that other nodes have reported since the last update.
    private var peerSuccessAndFailureCounts: SIMD2<Float> = .zero

    package init() {}

    /// Whether any node saw this backend fail in the last few seconds, in which case request outcomes are shared with
    /// peers.
    package var hasRecentFailures: Bool { failures > 0.25 }

    /// Adds another node's request successes and failures to the next success rate update.
    package mutating func recordPeerOutcomes(successes: Int, failures: Int) {
        peerSuccessAndFailureCounts += SIMD2(Float(successes), Float(failures))
    }

    /// Records the successes and backend failures of the last 250 ms, and returns whether ``factor`` changed.
    @discardableResult
    package mutating func recordInterval(successes: Int, failures: Int) -> Bool {
        let before = factor
        self.successes =
            self.successes * Self.decayPerInterval + Float(max(0, successes)) + peerSuccessAndFailureCounts.x
        self.failures = self.failures * Self.decayPerInterval + Float(max(0, failures)) + peerSuccessAndFailureCounts.y
        peerSuccessAndFailureCounts = .zero
        return factor != before
    }

    /// The backend's weight multiplier, from 0.05 to 1 in steps of 0.05.
    package var factor: Float {
        let rate = (successes + Self.priorSuccesses) / (successes + failures + Self.priorSuccesses)
        return max(Self.minFactor, (rate * rate / Self.roundingStep).rounded() * Self.roundingStep)
    }
}
