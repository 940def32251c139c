import Backends
import Balancing
import Health
import NIOCore
import Routing

/// Passive health checks, based on live traffic.
extension PerLoopPoolState {
    /// Records a response head, whose success counts for weighting only when the response ends.
    ///
    /// `sentAt` defaults to that of the current attempt.
    func recordOutcome(
        status: Int,
        backend: PerLoopBackendState,
        of exchange: Exchange,
        sentAt: UInt64? = nil,
        now: UInt64
    ) {
        let sentAt: UInt64 = sentAt ?? exchange.stats.requestSentAt
        backend.countResponse(status: status, nanoseconds: now > sentAt ? now - sentAt : 0)
        if status >= 500 {
            self.recordFailure(.status(status), backend: backend, of: exchange)
        } else {
            self.observe(backend) { $0.respondedAt = now }
            backend.failureStreak.recordSuccess()
        }
    }

    func recordFailure(_ failure: BackendFailure, backend: PerLoopBackendState, of exchange: Exchange) {
        exchange.stats.backendStatus = 0
        guard !exchange.isClientToBlame(for: failure) else { return self.reportFailure(failure, backend: backend) }
        let waited: UInt64? =
            failure == .timeout && exchange.stateMachine.response == .pending
            ? self.worker.now &- exchange.stats.requestSentAt : nil
        self.observe(failure, at: backend, isAimed: exchange.isAimed || exchange.stats.isAbandoned, waited: waited)
        self.countFailure(failure, backend: backend, requestFingerprint: exchange.clientAndPathHash)
    }

    /// Records the success of a tunnel, TCP stream, UDP session or mirrored request.
    func recordSuccess(backend: PerLoopBackendState, after time: UInt64? = nil, isAimed: Bool = false) {
        self.observe(backend) { $0.recordReply(after: time, isAimed: isAimed) }
        backend.failureStreak.recordSuccess()
    }

    /// Records a backend failure for passive health checks.
    ///
    /// A kind of failure that the pool is configured to ignore counts as neither failure nor success. `requestFingerprint` returns
    /// a hash that identifies the failed request, and is evaluated only if needed.
    func countFailure(
        _ failure: BackendFailure,
        backend: PerLoopBackendState,
        requestFingerprint: @autoclosure () -> UInt64
    ) {
        self.reportFailure(failure, backend: backend)
        backend.shared.recordRequestFailure(failure)
        if self.backendList.usesClusterWideLoad { backend.load.recordFailure() }
        self.countTowardEjection(failure, backend: backend, requestFingerprint: requestFingerprint())
    }

    /// Records that a hedge served a request first, which is a timeout for passive health checks but logs no failure.
    func recordOvertaken(_ backend: PerLoopBackendState, after waited: UInt64, of exchange: Exchange) {
        if !exchange.isAimed { self.observe(backend) { $0.recordOvertaken(waited: waited) } }
        self.countTowardEjection(.timeout, backend: backend, requestFingerprint: exchange.clientAndPathHash)
    }

    private func countTowardEjection(
        _ failure: BackendFailure,
        backend: PerLoopBackendState,
        requestFingerprint: @autoclosure () -> UInt64
    ) {
        guard let rules = self.backendList.passiveHealthRules else { return }
        let isReached: Bool = rules.count(
            failure,
            in: backend.failureStreak,
            fingerprint: requestFingerprint(),
            now: .nanoseconds(Int64(clamping: self.worker.now))
        )
        if isReached { self.shared.failureThresholdReached(backend: backend.shared, lastFailure: failure) }
    }

    /// Adds a failure to the metrics and the log.
    private func reportFailure(_ failure: BackendFailure, backend: PerLoopBackendState) {
        backend.counts.failures &+= 1
        self.worker.unloggedFailures.add(failure, of: backend.shared, pool: self.settings.name)
    }

    /// Records a connect error or a broken connection.
    func recordFailure(_ reason: LocalResponseReason, backend: PerLoopBackendState) {
        self.observe(.connection(reason), at: backend)
        self.countFailure(.connection(reason), backend: backend, requestFingerprint: 0)
    }
}
