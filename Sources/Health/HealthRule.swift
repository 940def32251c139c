/// Determines a backend's state from local checks and peers' results.
///
/// *The state changes only if the latest local check agrees with the change.* Then either the local thresholds or those
/// of a majority of checkers decide. Peers' results can replace the repeated checks, but never the first one. See
/// `docs/development/health-verdict.md`.
package enum HealthRule {
    /// The result of a member's checks of the backend.
    package struct CheckResult: Sendable, Equatable {
        /// Whether the backend is up by the thresholds.
        package var isUp: Bool
        /// Whether the latest check succeeded.
        package var hasSucceeded: Bool

        package init(isUp: Bool, hasSucceeded: Bool) {
            self.isUp = isUp
            self.hasSucceeded = hasSucceeded
        }

        /// Whether the latest check agrees with the thresholds.
        package var isSettled: Bool { isUp == hasSucceeded }
    }

    /// Returns the backend's new state, which is never down without a failed local check.
    ///
    /// The local result is nil while this node is not checking. If `hasServed` is set, the backend has just served
    /// local requests and peers' results cannot take it out of service. `checkerCount` includes this node if it is a
    /// checker.
    package static func state(
        before: CheckHistory.State,
        own: CheckResult?,
        hasServed: Bool = false,
        others: some Collection<CheckResult>,
        checkerCount: Int
    ) -> CheckHistory.State {
        guard let own else {
            guard before == .unchecked else { return before }
            let up = others.count(where: \.isUp)
            return up > 0 && up * 2 >= others.count ? .up : .unchecked
        }
        let found: CheckHistory.State = own.hasSucceeded ? .up : .down
        if found == before || own.isSettled { return found }
        let isConfirmed = others.count { $0.isUp == own.hasSucceeded } * 2 > checkerCount
        if isConfirmed, own.hasSucceeded || !hasServed { return found }
        return own.isUp ? .up : .down
    }

    /// Whether the peers' results call for an immediate local check.
    ///
    /// For an up backend, a majority's latest checks must have failed. For a down backend, any success suffices. An
    /// unchecked backend already has its first check in progress.
    package static func needsImmediateCheck(_ state: CheckHistory.State, others: some Collection<CheckResult>) -> Bool {
        switch state {
        case .up: others.count { !$0.hasSucceeded } * 2 > others.count
        case .down: others.contains(where: \.hasSucceeded)
        case .unchecked: false
        }
    }
}
