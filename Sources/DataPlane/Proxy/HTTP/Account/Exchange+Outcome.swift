import Backends

/// What the end of an exchange says about its backend.
extension Exchange {
    /// The shortest wait after which a client counts as having given up, in nanoseconds.
    ///
    /// Some clients half-close as soon as they have sent their request.
    static let minAbandonedWait: UInt64 = 10_000_000
    /// The shortest time for which a backend is assumed to wait for a slow client, in nanoseconds.
    private static let minBackendPatience: UInt64 = 500_000_000

    /// Whether the client could choose the backend, by a sticky cookie or a pinned connection.
    var isAimed: Bool {
        if let session = self.pickContext.stickySession,
            session.stickyBackend != nil || session.state.fallbackHashKey != nil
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
        let (sentAt, respondedAt): (UInt64, UInt64) = (self.stats.requestSentAt, self.stats.responseStartedAt)
        let isAimed: Bool = self.isAimed || self.stats.isAbandoned
        pool.observe(backend) {
            $0.recordResponse(
                status: grpcStatus == 0 ? self.stats.backendStatus : GRPCStatus.httpStatus(ofClientError: grpcStatus),
                isComplete: isComplete,
                time: respondedAt >= sentAt ? respondedAt &- sentAt : nil,
                isAimed: isAimed
            )
        }
    }

    /// Whether the backend may have given up because the client was slow to send or to read.
    func isClientToBlame(for failure: BackendFailure) -> Bool {
        guard failure != .timeout, !failure.isConnectFailure, self.stats.readyAt > 0,
            self.worker.now &- self.stats.readyAt >= Self.minBackendPatience
        else { return false }
        return self.stats.hasClientBlocked || self.stateMachine.request == .receivingBody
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
        let queued: UInt64 = pickedAt - min(pickedAt, self.stats.readyAt)
        pool.observe(backend) { $0.recordAbandonment(queued: queued, waited: now - since, isAimed: self.isAimed) }
    }
}
