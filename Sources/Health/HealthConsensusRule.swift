/// Determines a backend's state from local checks and peers' results.
///
/// *The state changes only if the latest local check agrees with the change.* Then either the local thresholds or those
/// of a majority of checkers decide. Peers' results can replace the repeated checks, but never the first one. See
/// `docs/development/health-verdict.md`.
package enum HealthConsensusRule {
    /// The result of a member's checks of the backend.
    package struct CheckResult: Sendable, Equatable {
        /// Whether the backend is up after applying the healthy and unhealthy thresholds.
        package var isUp: Bool
        /// Whether the latest check succeeded.
        package var lastCheckPassed: Bool

        package init(isUp: Bool, lastCheckPassed: Bool) {
            self.isUp = isUp
            self.lastCheckPassed = lastCheckPassed
        }

        /// Whether the latest health check's result agrees with ``isUp``.
        package var lastCheckMatchesState: Bool { isUp == lastCheckPassed }
    }

    /// Returns the backend's new state, which is never down without a failed local check.
    ///
    /// The local result is nil while this node is not checking. If `hasServed` is set, the backend has just served
    /// local requests and peers' results cannot take it out of service. `checkerCount` includes this node if it is a
    /// checker.
    package static func state(
        before: CheckHistory.State,
        local: CheckResult?,
        hasServed: Bool = false,
        peers: some Collection<CheckResult>,
        checkerCount: Int
    ) -> CheckHistory.State {
        guard let local else {
            guard before == .unchecked else { return before }
            let up = peers.count(where: \.isUp)
            return up > 0 && up * 2 >= peers.count ? .up : .unchecked
        }
        let found: CheckHistory.State = local.lastCheckPassed ? .up : .down
        if found == before || local.lastCheckMatchesState { return found }
        let isConfirmed = peers.count { $0.isUp == local.lastCheckPassed } * 2 > checkerCount
        if isConfirmed, local.lastCheckPassed || !hasServed { return found }
        return local.isUp ? .up : .down
    }

    /// Whether the peers' results call for an immediate local check.
    ///
    /// For an up backend, a majority's latest checks must have failed. For a down backend, any success suffices. An
    /// unchecked backend already has its first check in progress.
    package static func needsImmediateCheck(_ state: CheckHistory.State, peers: some Collection<CheckResult>) -> Bool {
        switch state {
        case .up: peers.count { !$0.lastCheckPassed } * 2 > peers.count
        case .down: peers.contains(where: \.lastCheckPassed)
        case .unchecked: false
        }
    }
}
