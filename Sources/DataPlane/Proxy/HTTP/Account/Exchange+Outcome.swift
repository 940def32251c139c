import ApusConfiguration
import Backends

/// What the end of an exchange says about its backend.
extension Exchange {
    /// The shortest wait after which a client counts as having given up, in nanoseconds.
    ///
    /// Some clients half-close as soon as they have sent their request.
    static let minAbandonedWait: UInt64 = 10_000_000

    /// Whether the client could choose the backend, by a sticky cookie or a pinned connection.
    var isAimed: Bool {
        if let session = self.pickContext.stickySession,
            session.stickyBackend != nil || session.cookieState.fallbackHashKey != nil
        {
            return true
        }
        return self.connection.pinnedConnections != nil
    }

    /// Records the end of a response that has not counted as a failure yet.
    func observeResponse(isComplete: Bool) {
        guard let pool = self.pool, let backend = self.backend else { return }
        let grpcStatus: Int = isComplete ? self.connection.stream?.grpcStatus ?? 0 : 0
        if grpcStatus != 0, GRPCStatus.serverErrorName(grpcStatus) != nil {
            return pool.observe(.grpcStatus(grpcStatus), at: backend, isAimed: self.isAimed)
        }
        let usesTimes: Bool = pool.settings.policy.weighsTimes || pool.snapshot.hasZones
        // Client errors are usually fast too, and a response that precedes the end of the request has no response time.
        let isTimed: Bool =
            usesTimes && isComplete && self.stats.backendStatus < 400 && grpcStatus == 0
            && self.stats.responseStartedAt >= self.stats.requestSentAt
        pool.observeSuccess(
            at: backend,
            isAimed: self.isAimed || self.stats.isAbandoned,
            nanoseconds: isTimed ? self.stats.responseStartedAt &- self.stats.requestSentAt : nil
        )
    }

    /// Records that the client has closed its connection or stream.
    ///
    /// It counts only before the response head, which could tell the client which backend it has.
    func observeAbandonment(now: UInt64) {
        guard self.stateMachine.response == .pending, !self.stats.isAbandoned else { return }
        self.extras?.queuedRequest?.observeWastedWait(now: now)
        guard let pool = self.pool, let backend = self.backend, let pickedAt = self.attempt?.lease.acquiredAt,
            self.extras?.isHedged != true
        else { return }
        let since: UInt64 = max(pickedAt, self.stats.requestSentAt)
        let isWaiting: Bool =
            self.stateMachine.request == .complete || self.upstream?.isWritable == false
            || self.connection.stream?.isGRPC == true
        guard isWaiting, now >= since &+ Self.minAbandonedWait else { return }
        self.stats.isAbandoned = true
        // A client that spent most of its patience in the queue says nothing about the backend.
        guard now - since >= pickedAt &- self.stats.startedAt else { return }
        pool.observe(.abandoned, at: backend, isAimed: self.isAimed, waited: now - since)
    }
}
