import Health

@testable import Gossip

/// A backend as a simulated node sees it.
final class CheckedBackend {
    let backendID: BackendGroundTruth.BackendID
    let key: BackendKey
    var verdict: BackendHealthConsensus
    /// When the health state next needs a timer tick, if ever.
    var nextEvent: Duration?
    /// The node's local checks, while they are running.
    var checks: SimulatedChecks?
    /// The state of the local checks when they last stopped.
    var lastFound: HealthCheckHistory.State?
    /// When the verdict changed last.
    var changedAt = Duration.zero
    let streak = ConsecutiveFailureCounter()
    /// The checks that a standalone node on the same host would run, as a baseline.
    var alone: SimulatedChecks

    init(_ backendID: BackendGroundTruth.BackendID, verdict: BackendHealthConsensus, alone: SimulatedChecks) {
        self.backendID = backendID
        nextEvent = verdict.nextEvaluationAt
        key = BackendKey(rawValue: UInt64(backendID.pool * 100 + backendID.backend + 1_000))
        self.verdict = verdict
        self.alone = alone
    }

    /// Reports any successful requests since the last call.
    func noteServed(_ now: Duration) {
        if streak.takeSucceededSinceLastCall() { verdict.recordRequestSuccess(now: now) }
    }
}

/// The state of a backend at a node, and the state that it would have without a cluster.
struct HealthOutcome: Equatable {
    var state: HealthCheckHistory.State
    /// When the state last changed.
    var since: Duration
    var isChecking: Bool
    /// Whether the backend receives requests.
    var isUsed: Bool
    /// Whether the current or most recent local checks mark the backend down.
    var isOwnDown: Bool
    /// The state that a standalone node on the same host has, and since when.
    var alone: HealthCheckHistory.State
    var aloneSince: Duration
}

extension HealthOutcome: CustomStringConvertible {
    var description: String {
        "\(state) since \(since)\(isUsed ? ", used" : "")\(isChecking ? ", checked" : "")\(isOwnDown ? ", failing" : "")"
            + "; alone \(alone) since \(aloneSince)"
    }
}
