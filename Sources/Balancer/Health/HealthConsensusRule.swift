/// Determines whether a backend is up from this node's health checks and its peers' results.
///
/// The state changes only if the latest local check agrees with the change. In addition, either this node or a majority
/// of the members that check the backend must have reached the threshold of consecutive results. See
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
    /// The local result is nil while this node is not checking. If `hasServedRequests` is set, the backend has just served
    /// local requests and peers' results cannot take it out of service. `checkerCount` includes this node if it is a
    /// checker.
    package static func nextState(
        from previousState: HealthCheckHistory.State,
        localResult: CheckResult?,
        hasServedRequests: Bool = false,
        peerResults: some Collection<CheckResult>,
        checkerCount: Int
    ) -> HealthCheckHistory.State {
        guard let localResult else {
            guard previousState == .unchecked else { return previousState }
            let up = peerResults.count(where: \.isUp)
            return up > 0 && up * 2 >= peerResults.count ? .up : .unchecked
        }
        let found: HealthCheckHistory.State = localResult.lastCheckPassed ? .up : .down
        if found == previousState || localResult.lastCheckMatchesState { return found }
        let isConfirmed = peerResults.count { $0.isUp == localResult.lastCheckPassed } * 2 > checkerCount
        if isConfirmed, localResult.lastCheckPassed || !hasServedRequests { return found }
        return localResult.isUp ? .up : .down
    }

    /// Whether the peers' results call for an immediate local check.
    ///
    /// For an up backend, a majority's latest checks must have failed. For a down backend, any success suffices. An
    /// unchecked backend already has its first check in progress.
    package static func needsImmediateCheck(_ state: HealthCheckHistory.State, peers: some Collection<CheckResult>)
        -> Bool
    {
        switch state {
        case .up: peers.count { !$0.lastCheckPassed } * 2 > peers.count
        case .down: peers.contains(where: \.lastCheckPassed)
        case .unchecked: false
        }
    }
}
