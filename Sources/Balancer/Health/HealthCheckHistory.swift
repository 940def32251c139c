/// Derives a backend's state from its check results; thresholds have the same meaning as Envoy's of the same name.
///
/// The first result decides at once. From then on only consecutive results count: `unhealthyThreshold` failures in a row
/// bring it down, `healthyThreshold` successes in a row bring it up again.
package struct HealthCheckHistory: Sendable, Equatable {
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
    /// The number of consecutive health check results that disagree with the backend's current up or down state.
    package private(set) var consecutiveResultsAgainstState = 0
    /// The number of consecutive health check results that agree with the backend's state, or 0 if the latest
    /// disagrees.
    package private(set) var consecutiveResultsMatchingState = 0
    /// The status with which the backend requested a drain at the latest check, if it did.
    package private(set) var drainStatus: Int?
    /// The number of consecutive passed checks without a drain status, up to the healthy threshold.
    private var consecutivePasses: Int = 0
    private let healthyThreshold: Int
    /// The number of consecutive failures that mark a backend down.
    package let unhealthyThreshold: Int

    /// Whether the latest result was a success; without results, whether the state is up.
    package var lastCheckPassed: Bool { (state == .up) == (consecutiveResultsAgainstState == 0) }

    /// Whether enough consecutive checks have passed to end a drain.
    var hasEnoughPasses: Bool { consecutivePasses == healthyThreshold }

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
        drainStatus = nil
        consecutivePasses = isSuccess ? min(consecutivePasses + 1, healthyThreshold) : 0
        switch (state, isSuccess) {
        case (.up, true), (.down, false):
            consecutiveResultsAgainstState = 0
            consecutiveResultsMatchingState = min(consecutiveResultsMatchingState, Int.max - 1) + 1
            return .unchanged
        case (.unchecked, _):
            consecutiveResultsAgainstState = 1
            return transition(to: isSuccess ? .up : .down)
        case (.up, false):
            return countResult(toward: .down, threshold: unhealthyThreshold)
        case (.down, true):
            return countResult(toward: .up, threshold: healthyThreshold)
        }
    }

    /// Records a response that drains the backend, which then counts as up.
    package mutating func record(drainStatus status: Int) -> Transition {
        // The other members' reports may have marked the backend up before the local threshold was reached.
        if state == .down { state = .unchecked }
        defer { (drainStatus, consecutivePasses) = (status, 0) }
        return record(isSuccess: true)
    }

    private mutating func countResult(toward newState: State, threshold: Int) -> Transition {
        consecutiveResultsAgainstState += 1
        consecutiveResultsMatchingState = 0
        return consecutiveResultsAgainstState >= threshold ? transition(to: newState) : .unchanged
    }

    private mutating func transition(to newState: State) -> Transition {
        state = newState
        consecutiveResultsMatchingState = consecutiveResultsAgainstState
        consecutiveResultsAgainstState = 0
        return newState == .up ? .becameUp : .becameDown
    }
}
