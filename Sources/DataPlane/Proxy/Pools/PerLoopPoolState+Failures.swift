import Backends
import Balancing
import Health
import NIOCore
import Routing

/// Passive health checks, based on live traffic.
extension PerLoopPoolState {
    func recordOutcome(status: Int, backend: PerLoopBackendState, of exchange: Exchange) {
        if status >= 500 {
            self.recordFailure(.status(status), backend: backend, requestFingerprint: exchange.clientAndPathHash)
        } else {
            self.recordSuccess(backend: backend)
        }
    }

    /// Resets the backend's count of consecutive failures.
    func recordSuccess(backend: PerLoopBackendState) {
        backend.shared.failureStreak.recordSuccess()
    }

    /// Records a backend failure for passive health checks.
    ///
    /// A kind of failure that the pool is configured to ignore counts as neither failure nor success. `requestFingerprint` returns
    /// a hash that identifies the failed request, and is evaluated only if needed.
    func recordFailure(
        _ failure: BackendFailure,
        backend: PerLoopBackendState,
        requestFingerprint: @autoclosure () -> UInt64
    ) {
        backend.counts.failures &+= 1
        self.worker.unloggedFailures.add(failure, of: backend.shared, pool: self.settings.name)
        backend.shared.recordRequestFailure(failure)
        if self.backendList.usesClusterWideLoad { backend.shared.load.recordFailure() }
        guard let rules = self.backendList.passiveHealthRules, rules.countsTowardEjection(failure) else { return }
        let streak = backend.shared.failureStreak
        let isReached =
            if case .connection = failure {
                streak.recordFailureAndCheckThreshold(rules.consecutiveFailureThreshold)
            } else {
                streak.recordFailure(
                    requestHash: requestFingerprint(),
                    ignoringRepeatsWithin: rules.repeatedFailureWindow,
                    threshold: rules.consecutiveFailureThreshold,
                    now: .nanoseconds(Int64(clamping: self.worker.now))
                )
            }
        if isReached { self.shared.failureThresholdReached(backend: backend.shared, lastFailure: failure) }
    }

    /// Records a connect error or a broken connection.
    func recordFailure(_ reason: LocalResponseReason, backend: PerLoopBackendState) {
        self.recordFailure(.connection(reason), backend: backend, requestFingerprint: 0)
    }
}
