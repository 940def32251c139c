import Backends
import Balancing
import EventLoops
import Routing

/// Holds a request in its pool's queue until a backend has free capacity or recovers.
final class QueuedRequest: PoolWaiter {
    let exchange: Exchange
    var isQueued = false
    var nextWaiter: (any PoolWaiter)?
    unowned(unsafe) var previousWaiter: (any PoolWaiter)?
    /// The state of the request's wait for a backend to recover, or nil if it is not waiting.
    ///
    /// It is kept while backend selection is retried.
    private(set) var recoveryWait: BackendRecoveryWait?
    /// Why earlier attempts failed before the request was queued.
    private var failureBeforeQueueing: LocalResponseReason = .noBackend
    private var queuedAt: UInt64 = 0
    private var hasUnreportedWait: Bool = false

    private init(_ exchange: Exchange) { self.exchange = exchange }

    /// Returns the request's waiter, which is created when the request first has to wait.
    static func findOrCreate(for exchange: Exchange) -> QueuedRequest {
        let extras = exchange.ensureExtras()
        let waiter = extras.queuedRequest ?? QueuedRequest(exchange)
        extras.queuedRequest = waiter
        return waiter
    }

    var arrivalTime: UInt64 { max(self.exchange.stats.startedAt, self.exchange.stats.readyAt) }
    var priority: QueuePriority { self.exchange.pickContext.priority }
    var triedBackends: TriedBackends { self.exchange.pickContext.triedBackends }
    var stickySession: SessionAffinity? { self.exchange.pickContext.stickySession }

    func retryBackendPick() -> Bool {
        guard let pool = self.exchange.pool, self.isQueued else { return true }
        let now = self.exchange.worker.now
        guard !self.isWaitingForBackendRecovery else {
            self.leaveQueue()
            self.exchange.pickContext.triedBackends = TriedBackends()
            self.exchange.pickBackend(from: pool, now: now)
            return true
        }
        if self.hasClientDisconnected(now: now) {
            self.observeWastedWait(now: now)
            pool.admission.dequeue(self)
            self.exchange.abort(.clientGone, now: now)
            return true
        }
        if !self.triedBackends.isEmpty { self.allowRetryOnRecoveredBackends(of: pool) }
        let pinned: PerLoopBackendState? = self.exchange.pinnedBackend(in: pool)
        switch pool.admission.admit(.request, self.exchange.pickContext, pinned: pinned, isQueued: true, now: now) {
        case .lease(let lease):
            pool.admission.dequeue(self)
            self.exchange.sendRequest(using: lease, of: pool, now: now)
        case .wait(let wait):
            guard wait == .recovery else { return false }
            pool.admission.dequeue(self)
            self.wait(for: wait, in: pool, after: self.failureBeforeQueueing, now: now)
        case .rejected: self.exchange.respond(self.failureBeforeQueueing, now: now)
        }
        return true
    }

    /// Removes recovered backends from a queued request's list of tried backends, so that its retry may use them again.
    ///
    /// Backends that are marked down are removed too, because they are not picked until they pass their health checks.
    private func allowRetryOnRecoveredBackends(of pool: PerLoopPoolState) {
        guard self.exchange.stateMachine.canWaitForBackendRecovery else { return }
        let isChanged = self.exchange.pickContext.triedBackends.removeAll { backend in
            backend.counts.lastSuccessTime > self.queuedAt
                || pool.index(of: backend).map { pool.snapshot.isDownByBackend[$0] } == true
        }
        if isChanged { pool.admission.publishQueuedRequestDemand() }
    }

    var preferredBackend: PerLoopBackendState? {
        self.exchange.pickContext.stickySession?.stickyBackend
            ?? self.exchange.pool.flatMap { self.exchange.pinnedBackend(in: $0) }
    }

    /// Whether the request is queued for lack of a free backend, and not just awaiting its share of a cluster-wide limit.
    var isQueuedAtFullPool: Bool {
        self.isWaitingForBackendRecovery
            || self.isQueued && self.exchange.pool?.admission.awaitsQuota(self) != true
    }

    /// Whether the client of a queued request has closed or half-closed its connection.
    func hasClientDisconnected(now: UInt64) -> Bool {
        // Some clients half-close right after sending a request, so do not treat that as a disconnect during the first
        // second of waiting for cluster-wide quota.
        guard now > self.arrivalTime &+ 1_000_000_000 || self.isQueuedAtFullPool else { return false }
        return self.exchange.connection.input.isHalfClosed
            || self.exchange.connection.input.isStalled && self.exchange.connection.connection?.hasPeerClosed == true
    }

    /// Ends a queued request when its client half-closes, since the client may be gone and the queue space is better
    /// freed.
    func clientHalfClosed(now: UInt64) {
        if self.isWaitingForBackendRecovery, self.exchange.stateMachine.request == .complete {
            self.exchange.respond(self.queueTimeoutReason, now: now)
        } else {
            self.exchange.abort(.clientGone, now: now)
        }
    }

    /// Records that the request timed out or its client gave up, if the queue is to blame.
    func observeWastedWait(now: UInt64) {
        guard self.recoveryWait == nil, self.hasUnreportedWait, let pool = self.exchange.pool else { return }
        self.hasUnreportedWait = false
        let waited: UInt64 = max(self.queuedAt, self.exchange.attempt?.lease.acquiredAt ?? now) - self.queuedAt
        guard waited >= max(Exchange.minAbandonedWait, (now &- self.queuedAt) / 4) else { return }
        pool.worker.observations.addQueueLoss(in: pool)
    }

    /// Leaves the full backend of a sticky session for another, or returns false if the request must fail.
    func moveSession(now: UInt64) -> Bool {
        guard let pool = self.exchange.pool, !self.isWaitingForBackendRecovery, !self.hasClientDisconnected(now: now),
            let result = pool.admission.moveSession(of: self, .request, self.exchange.pickContext, now: now)
        else { return false }
        switch consume result {
        case .lease(let lease): self.exchange.sendRequest(using: lease, of: pool, now: now)
        case .wait(let wait): self.wait(for: wait, in: pool, after: self.failureBeforeQueueing, now: now)
        case .rejected: return false
        }
        return true
    }

    func rejectAsQueueFull() {
        if self.moveSession(now: self.exchange.worker.now) { return }
        self.leaveQueue()
        self.exchange.respond(.queueFull, now: self.exchange.worker.now)
    }

    func move(to replacementPool: PerLoopPoolState) {
        guard self.isQueued else { return }
        if self.isWaitingForBackendRecovery { self.exchange.pickContext.triedBackends = TriedBackends() }
        self.leaveQueue()
        let now = self.exchange.worker.now
        self.exchange.changePool(to: replacementPool)
        self.exchange.stateMachine.upstreamDetached()
        self.exchange.pickBackend(from: replacementPool, orFailWith: self.failureBeforeQueueing, now: now)
    }

    /// Queues the request in the current pool, or ends it if it cannot wait.
    ///
    /// `reason` is why earlier attempts failed.
    func wait(for wait: WaitReason, in pool: PerLoopPoolState, after reason: LocalResponseReason, now: UInt64) {
        let pool: PerLoopPoolState = pool.current
        self.exchange.changePool(to: pool)
        // A paused request keeps its deadline during the check that follows an undrain.
        let isPaused: Bool = wait == .firstCheck && self.recoveryWait != nil && self.undrainTimeout(in: pool) > 0
        guard wait != .recovery, !isPaused else { return self.handleNoBackend(in: pool, because: reason, now: now) }
        guard !self.exchange.connection.input.isHalfClosed || wait == .quota else {
            return self.exchange.abort(.clientGone, now: now)
        }
        pool.admission.enqueue(self) {
            self.recoveryWait = nil
            self.queuedAt = now
            self.hasUnreportedWait = true
            if reason != .noBackend { self.failureBeforeQueueing = reason }
            self.exchange.stateMachine.requestQueued()
            self.exchange.connection.setDeadline(.exchange, now: now, after: pool.settings.queueTimeout)
        }
    }

    // MARK: Waiting for recovery when all backends are down or refuse connections

    /// The deadline for a backend to recover, and the error to report if none does.
    struct BackendRecoveryWait {
        /// When the request stops waiting for a backend to recover, in monotonic nanoseconds.
        let deadline: UInt64
        let reason: LocalResponseReason
    }

    /// Whether the request waits for a backend to recover rather than for free capacity.
    var isWaitingForBackendRecovery: Bool { self.isQueued && self.recoveryWait != nil }

    /// Waits for a backend to recover if that is possible; otherwise sends an error response.
    private func handleNoBackend(in pool: PerLoopPoolState, because latestReason: LocalResponseReason, now: UInt64) {
        let awaited = self.recoveryWait
        // The last connect error is more informative than "no backend".
        let reason = latestReason == .noBackend ? awaited?.reason ?? latestReason : latestReason
        let isPaused: Bool = self.undrainTimeout(in: pool) > 0 && pool.snapshot.isDrainingByBackend.contains(true)
        // Waiting for a first attempt is no retry, so an explicit `wait` applies even with `attempts: 1`.
        let awaitsFirstAttempt: Bool =
            reason == .noBackend && self.exchange.stats.retries == 0
            && RetryHandler.policy(for: self.exchange, pool)?.undrainTimeout != nil
        guard pool.snapshot.hasRecoverableBackend || isPaused || latestReason != .noBackend,
            let until = awaited?.deadline ?? self.recoveryDeadline(in: pool, after: reason, now: now), until > now,
            self.exchange.stateMachine.canWaitForBackendRecovery || awaitsFirstAttempt,
            !self.exchange.connection.input.isHalfClosed,
            pool.admission.enqueueUntilBackendRecovers(
                self,
                wait: self.recoveryTimeout(in: pool),
                hasWaitedBefore: awaited != nil,
                now: now
            )
        else {
            self.exchange.respond(reason, now: now)
            return
        }
        self.recoveryWait = BackendRecoveryWait(deadline: until, reason: reason)
        self.exchange.stateMachine.backendRecoveryWaitBegan()
        self.exchange.connection.setDeadline(.exchange, now: now, after: until - now)
    }

    /// The nanoseconds of the route's or else the pool's explicit `retries.wait`, or 0 if neither sets it.
    private func undrainTimeout(in pool: PerLoopPoolState) -> UInt64 {
        self.exchange.routeSettings?.retryPolicy?.undrainTimeout ?? pool.settings.retryPolicy?.undrainTimeout ?? 0
    }

    private func recoveryTimeout(in pool: PerLoopPoolState) -> UInt64 {
        let timeout: UInt64? = RetryHandler.policy(for: self.exchange, pool)?.backendRecoveryTimeout
        return max(timeout ?? RetryPolicy.defaultBackendRecoveryTimeout, self.undrainTimeout(in: pool))
    }

    /// Returns the deadline for a backend to recover after this failure, or nil if waiting cannot help.
    private func recoveryDeadline(in pool: PerLoopPoolState, after reason: LocalResponseReason, now: UInt64) -> UInt64?
    {
        let end: UInt64 = now &+ self.recoveryTimeout(in: pool)
        switch reason {
        case .noBackend, .connectionRefused, .backendUnreachable: return end
        // Shorten the wait by the connect timeout that has already elapsed.
        case .connectTimeout: return end - min(end, pool.settings.connectTimeout)
        default: return nil
        }
    }

    /// The error to report if the request times out while queued for a backend.
    var queueTimeoutReason: LocalResponseReason {
        self.isWaitingForBackendRecovery ? self.recoveryWait?.reason ?? .noBackend : .queueTimeout
    }

    func leaveQueue() {
        if self.isWaitingForBackendRecovery {
            self.exchange.pool?.admission.endRecoveryWait(of: self)
        } else {
            self.exchange.pool?.admission.dequeue(self)
        }
    }
}
