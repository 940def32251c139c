import Health

@testable import Gossip

/// A backend as a simulated node sees it.
final class CheckedBackend {
    let place: BackendGroundTruth.BackendID
    let key: BackendKey
    var verdict: any SimulatedHealthState
    /// When the health state next needs a timer tick, if ever.
    var nextEvent: Duration?
    /// The node's local checks, while they are running.
    var checks: SimulatedChecks?
    /// The state of the local checks when they last stopped.
    var lastFound: CheckHistory.State?
    /// When the verdict changed last.
    var changedAt = Duration.zero
    let streak = FailureStreak()
    /// The checks that a standalone node on the same host would run, as a baseline.
    var alone: SimulatedChecks

    init(_ place: BackendGroundTruth.BackendID, verdict: any SimulatedHealthState, alone: SimulatedChecks) {
        self.place = place
        nextEvent = verdict.nextEvaluationAt
        key = BackendKey(rawValue: UInt64(place.pool * 100 + place.backend + 1_000))
        self.verdict = verdict
        self.alone = alone
    }

    /// Reports any successful requests since the last call.
    func noteServed(_ now: Duration) {
        if streak.takeSuccess() { verdict.recordRequestSuccess(now: now) }
    }
}

/// The state of a backend at a node, and the state that it would have without a cluster.
struct HealthOutcome: Equatable {
    var state: CheckHistory.State
    /// When the state last changed.
    var since: Duration
    var isChecking: Bool
    /// Whether the backend receives requests.
    var isUsed: Bool
    /// Whether the current or most recent local checks mark the backend down.
    var isOwnDown: Bool
    /// The state that a standalone node on the same host has, and since when.
    var alone: CheckHistory.State
    var aloneSince: Duration
}

extension HealthOutcome: CustomStringConvertible {
    var description: String {
        "\(state) since \(since)\(isUsed ? ", used" : "")\(isChecking ? ", checked" : "")\(isOwnDown ? ", failing" : "")"
            + "; alone \(alone) since \(aloneSince)"
    }
}
