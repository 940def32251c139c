import Backends
import Balancing
import Health
import NIOCore
import Routing

/// Passive health: what live traffic shows about backends.
extension LoopPool {
    func recordOutcome(status: Int, backend: LoopBackend, of exchange: Exchange) {
        if status >= 500 {
            self.recordFailure(.status(status), backend: backend, of: exchange.requestMark)
        } else {
            self.recordSuccess(backend: backend)
        }
    }

    /// A backend answered, and not with an error of its own.
    func recordSuccess(backend: LoopBackend) {
        backend.shared.streak.recordSuccess()
    }

    /// A backend failed.
    ///
    /// A failure that does not count by the pool's rules changes nothing about the backend's health: it is no success either.
    ///
    /// `request`: The ``RequestMark`` of the request that failed; asked only where it matters.
    func recordFailure(_ failure: BackendFailure, backend: LoopBackend, of request: @autoclosure () -> UInt64) {
        backend.counts.failures &+= 1
        backend.shared.requestFailed(failure)
        if self.roster.isCoordinated { backend.shared.load.fail() }
        guard let rules = self.roster.failureRules, rules.counts(failure) else { return }
        let streak = backend.shared.streak
        let isReached =
            if case .connection = failure {
                streak.recordFailure(threshold: rules.threshold)
            } else {
                streak.recordFailure(
                    of: request(),
                    window: rules.window,
                    threshold: rules.threshold,
                    now: .nanoseconds(Int64(clamping: self.worker.now))
                )
            }
        if isReached { self.shared.failuresReached(backend: backend.shared, failure) }
    }

    /// No connection to a backend came about, or one broke.
    func recordFailure(_ reason: AnswerReason, backend: LoopBackend) {
        self.recordFailure(.connection(reason), backend: backend, of: 0)
    }
}
