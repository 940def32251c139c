import Backends
import Balancing
import Routing

/// Requests that wait for a backend: for one with room, or for one to come back.
extension Exchange: PoolClient {
    var cameAt: UInt64 { self.record.started }
    var isWaiting: Bool {
        get { self.queueLinks.isWaiting }
        set { self.queueLinks.isWaiting = newValue }
    }
    var waitingAfter: (any PoolClient)? {
        get { self.queueLinks.after }
        set { self.queueLinks.after = newValue }
    }
    var waitingBefore: (any PoolClient)? {
        get { self.queueLinks.before }
        set { self.queueLinks.before = newValue }
    }

    func retryPick() -> Bool {
        guard let pool = self.pool, self.isWaiting else { return true }
        let now = self.worker.now
        guard !self.awaitsReturn else {
            self.leaveQueue()
            self.tried = TriedBackends()
            self.pick(from: pool, now: now)
            return true
        }
        switch self.acquire(from: pool, now: now) {
        case .backend(let lease):
            pool.dequeue(self)
            self.send(lease, of: pool, now: now)
            return true
        case .full:
            return false
        case .none:
            pool.dequeue(self)
            self.lackBackend(in: pool, because: self.extras?.reasonBefore ?? .noBackend, now: now)
            return true
        }
    }

    func move(to successor: LoopPool?) {
        guard self.isWaiting else { return }
        self.leaveQueue()
        let now = self.worker.now
        guard let successor else {
            self.answer(.noBackend, now: now)
            return
        }
        self.changePool(to: successor)
        self.machine.detached()
        self.pick(from: successor, now: now)
    }

    /// Goes on in the pool that a reload has put in the place of this one; no backend has the request.
    func changePool(to successor: LoopPool) {
        self.pool = successor
        if successor.roster.sticky == nil { self.session = nil } else { self.session?.move(to: successor) }
        self.tried = TriedBackends()
        self.backend = nil
    }

    /// Acquires a slot at a backend that the pool chooses, or at the session's own.
    ///
    /// Without a session it is the one at which the client has logged in a connection, as long as that can have the request.
    func acquire(from pool: LoopPool, now: UInt64) -> BackendPick {
        if pool.keepsApart, self.session?.home == nil, let home = self.connection.login?.backend(in: pool),
            case .backend(let lease) = pool.acquire(session: home, tried: self.tried, now: now)
        {
            return .backend(lease)
        }
        guard let session = self.session else {
            return pool.acquire(key: self.hashKey, tried: self.tried, now: now)
        }
        return session.acquire(from: pool, key: self.hashKey, tried: self.tried, now: now)
    }

    /// Acquires a slot for which no request in the queue waits; see ``Session/acquireReserved(from:tried:now:)``.
    func acquireReserved(from pool: LoopPool, now: UInt64) -> Lease? {
        self.session?.acquireReserved(from: pool, tried: self.tried, now: now)
    }

    /// Waits in the pool's queue, where that has room.
    ///
    /// `reason`: Why no backend that was tried before could have the request.
    func enterQueue(of pool: LoopPool, after reason: AnswerReason = .noBackend, now: UInt64) {
        guard !self.connection.input.isClosed else {
            self.abort(.clientGone, now: now)
            return
        }
        guard pool.enqueue(self) else {
            self.answer(.queueFull, now: now)
            return
        }
        self.extras?.awaited = nil
        if reason != .noBackend { self.useExtras().reasonBefore = reason }
        self.machine.queued()
        self.connection.arm(.exchange, now: now, after: pool.settings.queueTimeout)
        if pool.isRetired {
            self.move(to: pool.successor)
            return
        }
        // A slot may have become free between the pick and entering the queue, and nothing else would wake this request.
        pool.offerRoom()
    }
}

/// Requests that no backend can have now, since all are down or refuse connections.
extension Exchange {
    /// How long a request waits for a backend to come back, and what it is answered when none does.
    struct AwaitedReturn {
        /// In nanoseconds of the monotonic clock.
        let until: UInt64
        let reason: AnswerReason
    }

    /// Whether it waits for a backend to come back, and not for one with room.
    var awaitsReturn: Bool { self.isWaiting && self.extras?.awaited != nil }

    /// Waits for a backend to come back where that may be soon, and otherwise answers.
    func lackBackend(in pool: LoopPool, because latest: AnswerReason, now: UInt64) {
        let awaited = self.extras?.awaited
        // That there is none now says less than why the last one could not be reached.
        let reason = latest == .noBackend ? awaited?.reason ?? latest : latest
        guard pool.present.mayRecover || latest != .noBackend,
            let until = awaited?.until ?? self.returnDeadline(in: pool, after: reason, now: now), until > now,
            self.machine.mayAwaitBackend, !self.connection.input.isClosed,
            pool.awaitReturn(self, isAgain: awaited != nil, now: now)
        else {
            self.answer(reason, now: now)
            return
        }
        self.useExtras().awaited = AwaitedReturn(until: until, reason: reason)
        self.machine.awaitsBackend()
        self.connection.arm(.exchange, now: now, after: until - now)
        if pool.isRetired { self.move(to: pool.successor) }
    }

    /// Until when a request waits that was not sent for this reason; nil where waiting does not help.
    private func returnDeadline(in pool: LoopPool, after reason: AnswerReason, now: UInt64) -> UInt64? {
        let end = now &+ (Retrying.plan(for: self, pool)?.wait ?? RetryPlan.usualWait)
        switch reason {
        case .noBackend, .connectionRefused, .backendUnreachable: return end
        // It has waited for the connection already.
        case .connectTimeout: return end - min(end, pool.settings.connectTimeout)
        default: return nil
        }
    }

    /// What it is answered when it has waited in vain.
    var reasonOfWaiting: AnswerReason {
        self.awaitsReturn ? self.extras?.awaited?.reason ?? .noBackend : .queueTimeout
    }

    func leaveQueue() {
        if self.awaitsReturn { self.pool?.returnWatch?.remove(self) } else { self.pool?.dequeue(self) }
    }
}
