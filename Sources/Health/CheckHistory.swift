/// Derives a backend's state from its check results; thresholds have the same meaning as Envoy's of the same name.
///
/// The first result decides at once. From then on only consecutive results count: `unhealthyThreshold` failures in a row
/// bring it down, `healthyThreshold` successes in a row bring it up again.
package struct CheckHistory: Sendable, Equatable {
    package enum State: Sendable, Equatable {
        /// No health check has completed yet.
        ///
        /// The first result marks the backend up or down.
        case unchecked
        /// The backend passes its health checks.
        case up
        /// The backend fails its health checks.
        case down
    }

    package enum Transition: Sendable, Equatable {
        case becameUp
        case becameDown
        case unchanged
    }

    /// The backend's health state according to the check results so far.
    package private(set) var state: State
    /// The number of consecutive results that contradict the state.
    package private(set) var contradictingResultCount = 0
    /// The number of consecutive results that confirm the state, or 0 if the latest contradicts it.
    package private(set) var confirmingResultCount = 0
    private let healthyThreshold: Int
    /// The number of consecutive failures that mark a backend down.
    package let unhealthyThreshold: Int

    /// Whether the latest result was a success; without results, whether the state is up.
    package var lastCheckPassed: Bool { (state == .up) == (contradictingResultCount == 0) }

    /// Creates an empty history, optionally continuing in the state from before a reload.
    ///
    /// Thresholds are at least 1.
    package init(state: State = .unchecked, healthyThreshold: Int, unhealthyThreshold: Int) {
        self.state = state
        self.healthyThreshold = max(1, healthyThreshold)
        self.unhealthyThreshold = max(1, unhealthyThreshold)
    }

    /// Records a check result and returns the state transition.
    package mutating func record(isSuccess: Bool) -> Transition {
        switch (state, isSuccess) {
        case (.up, true), (.down, false):
            contradictingResultCount = 0
            confirmingResultCount = min(confirmingResultCount, Int.max - 1) + 1
            return .unchanged
        case (.unchecked, _):
            contradictingResultCount = 1
            return transition(isSuccess ? .up : .down)
        case (.up, false):
            return recordContradiction(.down, threshold: unhealthyThreshold)
        case (.down, true):
            return recordContradiction(.up, threshold: healthyThreshold)
        }
    }

    private mutating func recordContradiction(_ next: State, threshold: Int) -> Transition {
        contradictingResultCount += 1
        confirmingResultCount = 0
        return contradictingResultCount >= threshold ? transition(next) : .unchanged
    }

    private mutating func transition(_ next: State) -> Transition {
        state = next
        confirmingResultCount = contradictingResultCount
        contradictingResultCount = 0
        return next == .up ? .becameUp : .becameDown
    }
}
