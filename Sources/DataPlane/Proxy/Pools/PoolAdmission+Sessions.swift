import Backends
import Balancing

/// The choice of a backend for a sticky session.
extension PoolAdmission {
    /// Picks a session's backend or the substitute on which all nodes agree; nil leaves the choice to the algorithm.
    func pick(
        for session: SessionAffinity,
        _ caller: AdmissionCaller,
        tried: TriedBackendIndices,
        _ priority: QueuePriority,
        now: UInt64
    ) -> Pick? {
        guard self.state.isSticky else { return nil }
        if let backend = session.stickyBackend {
            let index: Int? = self.pool.index(of: backend)
            if let index, !tried.contains(index), let pick = self.pick(index, for: session, caller, priority, now: now)
            {
                if case .backend = pick { session.record(.kept) }
                return pick
            }
            session.record(self.stickyMissReason(at: index, tried: tried))
        }
        guard let key = session.state.fallbackHashKey else { return nil }
        if self.staysIfFull(session, caller), let index = session.targetBackend(in: self.pool, tried: tried) {
            return self.pick(index, for: session, caller, priority, now: now)
        }
        guard self.acquirePoolSlot() else { return self.poolLimitReached() }
        let (table, names): (BackendSelectionTable, [UInt64]) = (
            self.snapshot.selectionTable, self.pool.backendList.nameHashes
        )
        return self.confirm(table.acquire(hashKey: key, backendNameHashes: names, tried: tried), priority, now: now)
    }

    /// Picks a session's backend if that accepts only existing sessions, and so is of no use to the queued requests.
    func pickPastQueue(_ caller: AdmissionCaller, _ context: BackendPickContext, now: UInt64) -> Pick {
        if let session = context.stickySession, let index = session.stickyBackend.flatMap(self.pool.index(of:)),
            !self.snapshot.selectionTable.acceptsNewRequests(index),
            let pick = self.pick(index, for: session, caller, context.priority, now: now),
            pick == .backend(index) || session.wait != nil
        {
            session.record(.kept)
            return pick
        }
        return .blocked(self.shared.queuedDemand.isAwaitingClusterConnectionSlot ? .quota : .capacity)
    }

    /// Repeats the algorithm's choice if it took a slot that was just freed for a session on another event loop.
    func leavingSlotsToSessions(
        _ choice: BalancingAlgorithmResult,
        _ context: BackendPickContext,
        tried: TriedBackendIndices,
        now: UInt64
    ) -> BalancingAlgorithmResult {
        guard case .backend(let index) = choice, self.hasEarlierSession(at: index, context.priority, now: now) else {
            return choice
        }
        let table: BackendSelectionTable = self.snapshot.selectionTable
        var tried: TriedBackendIndices = tried
        tried.insertIfNotFull(index)
        guard table.usableBackendCount > tried.count,
            case .backend(let other) = table.acquire(key: context.hashKey, random: &self.worker.random, tried: tried)
        else { return choice }
        table.release(backendAt: index)
        // The session's event loop may have found the slot taken.
        self.dispatchLater()
        return .backend(other)
    }

    /// Ends a session's wait for its backend and picks any other; nil if the waiter must fail instead.
    ///
    /// If the result is a wait, it is a new one in the pool's queue. The session's requests prefer the same substitute.
    func moveSession(of waiter: any PoolWaiter, _ caller: AdmissionCaller, _ context: BackendPickContext, now: UInt64)
        -> AdmissionResult?
    {
        guard let session = context.stickySession, session.wait != nil, !session.hasStoppedWaiting,
            self.pool.settings.policy.sessionsWait, self.pool.settings.policy.sessionsMove
        else { return nil }
        session.hasStoppedWaiting = true
        let wasQueued: Bool = waiter.isQueued
        self.dequeue(waiter)
        switch self.admit(caller, context, isQueued: wasQueued, now: now) {
        case .lease(let lease): return .lease(lease)
        case .wait(let reason): return session.wait == nil ? .wait(reason) : nil
        case .rejected: return nil
        }
    }

    private func staysIfFull(_ session: SessionAffinity, _ caller: AdmissionCaller) -> Bool {
        self.pool.settings.policy.sessionsWait
            && (!self.pool.settings.policy.sessionsMove || !session.hasStoppedWaiting && caller.mayWait(for: .capacity))
    }

    private func stickyMissReason(at index: Int?, tried: TriedBackendIndices) -> StickySession.Result {
        guard let index else { return .removed }
        if tried.contains(index) { return .failed }
        if self.snapshot.keepsIdleConnectionsByBackend[index] { return .full }
        return self.snapshot.isDrainingByBackend[index] ? .drained : .down
    }

    /// Picks one untried backend or waits for it; nil if the session must move.
    private func pick(
        _ index: Int,
        for session: SessionAffinity,
        _ caller: AdmissionCaller,
        _ priority: QueuePriority,
        now: UInt64
    ) -> Pick? {
        func wait(for reason: WaitReason) -> Pick {
            session.wait = (self.pool.backends[index], reason)
            return .blocked(reason)
        }
        if self.snapshot.uncheckedStickyBackends.contains(index),
            caller.avoidsUncheckedBackends || self.pool.settings.policy.eligibility != .lenient
        {
            return wait(for: .firstCheck)
        }
        let table: BackendSelectionTable = self.snapshot.selectionTable
        let staysIfFull: Bool =
            self.pool.hasConnectionLimits && self.staysIfFull(session, caller) && table.servesSessions(index)
        guard staysIfFull, caller.mayWait(for: .capacity) else {
            let pick: Pick = self.pick(preferred: index, tried: TriedBackendIndices(), priority, now: now)
            return pick != .blocked(.recovery) ? pick : staysIfFull ? .blocked(.capacity) : nil
        }
        // Unlike other misses, these say nothing about the rest of the pool, so they leave the state of its queue alone.
        if table.hasRoomForSession(index), !self.hasEarlierSession(at: index, priority, now: now) {
            guard self.acquirePoolSlot() else { return self.poolLimitReached() }
            if table.acquire(stickyBackend: index) {
                if !self.shared.isClustered
                    || self.acquireClusterQuota(at: self.pool.backends[index], priority, now: now)
                {
                    return self.beginLease(at: index)
                }
                table.release(backendAt: index)
            }
            self.state.inFlight.requestSlots?.release()
        }
        if self.lacksOnlyQuota(at: index) { return wait(for: .quota) }
        self.shared.queuedDemand.markSaturated()
        return wait(for: .capacity)
    }

    private func hasEarlierSession(at index: Int, _ priority: QueuePriority, now: UInt64) -> Bool {
        self.hasWaitingSessions
            && self.shared.queuedDemand.sessions.firstRank(at: self.pool.backends[index].shared)
                < self.rank(priority, now: now)
    }

    /// Whether the cluster may yet grant this node a slot at a backend, without any request having to end.
    func lacksOnlyQuota(at index: Int) -> Bool {
        let table: BackendSelectionTable = self.snapshot.selectionTable
        return self.shared.isClustered && (table.hasRoomForSession(index) || table.mayGetShare(ofBackend: index))
            && (self.state.inFlight.requestSlots?.hasFreeSlot != false || self.shared.queuedDemand.mayGetPoolShare)
    }
}
