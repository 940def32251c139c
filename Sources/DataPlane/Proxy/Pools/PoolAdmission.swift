import ApusConfiguration
import Backends
import Balancing
import EventLoops
import Health
import NIOCore

/// The only way to get a backend from a pool, and the queues of those who wait for one.
///
/// It is a view of a ``PerLoopPoolState``, so it needs no reference counting of its own. Confined to its event loop.
struct PoolAdmission {
    /// The state that a pool stores for its admission.
    final class State {
        let inFlight: PerLoopPoolInFlightCounter
        let queue: PoolWaitQueue = PoolWaitQueue()
        let isSticky: Bool
        /// The queues of the sticky sessions that wait for one backend, by its ``PerLoopBackendState``.
        var sessionQueues: [ObjectIdentifier: SessionQueue] = [:]
        /// The requests waiting for a backend to recover; created on first use.
        fileprivate var recoveryQueue: RecoveryQueue?
        fileprivate var awaitedBackends: AwaitedBackends = AwaitedBackends()
        /// The queued requests whose backend accepts only existing sticky sessions, which may overtake older ones.
        fileprivate var stickyOnlyWaiters: [any PoolWaiter] = []
        /// The number of queued ``QuotaWaiter``s.
        fileprivate var quotaWaiterCount: Int = 0
        /// The arrival time of the waiter that is being dispatched, or nil if the queue is not being dispatched.
        var dispatchedArrivalTime: UInt64?
        /// Whether a timer is set to dispatch the queue of this removed pool.
        fileprivate var isPolling: Bool = false
        /// Whether callers may have to wait for a first health check or for the choice of a `single_active` backend.
        ///
        /// Requests read this without retaining the shared snapshot.
        fileprivate var mayBeUnsettled: Bool = false

        /// Creates the state of a pool, whose limit also counts the running requests of the `previous` one.
        init(_ shared: SharedPoolState, _ snapshot: PoolSnapshot, previous: State?) {
            self.inFlight = previous?.inFlight ?? PerLoopPoolInFlightCounter()
            self.isSticky = shared.settings.policy.isSticky
            self.inFlight.applyReloadedLimit(of: shared)
            self.apply(snapshot)
        }

        /// Adopts a new snapshot, which must happen before the next pick.
        func apply(_ snapshot: PoolSnapshot) {
            self.awaitedBackends = AwaitedBackends()
            self.queue.isNewestFirst = snapshot.servesNewestFirst
            self.mayBeUnsettled = snapshot.hold != nil || snapshot.activeGate != nil
        }
    }

    /// The index of a backend that already counts the request, or the reason why there is none.
    enum Pick: Equatable {
        case backend(Int)
        case blocked(WaitReason)
    }

    let pool: PerLoopPoolState
    var state: State { self.pool.admissionState }
    var shared: SharedPoolState { self.pool.shared }
    var snapshot: PoolSnapshot { self.pool.snapshot }
    var worker: Worker { self.pool.worker }

    init(_ pool: PerLoopPoolState) { self.pool = pool }

    /// Chooses a backend of the current pool and counts the caller as in flight there.
    ///
    /// `pinned` is the backend with which the client has authenticated a connection. `isQueued` is true for a waiter
    /// whose turn has come.
    func admit(
        _ caller: AdmissionCaller,
        _ context: BackendPickContext,
        pinned: PerLoopBackendState? = nil,
        isQueued: Bool = false,
        now: UInt64
    ) -> AdmissionResult {
        // A replaced pool no longer learns of health checks, drains or switches.
        if let successor = self.pool.successor {
            return successor.admission.admit(caller, context, pinned: pinned, now: now)
        }
        if let session = context.stickySession {
            session.wait = nil
            session.lookUpKey(in: self.pool)
        }
        let pick: Pick =
            if self.state.mayBeUnsettled, self.isUnsettled(for: caller) {
                .blocked(self.unsettledReason)
            } else if self.hasQueuedRequests, !isQueued, context.triedBackends.isEmpty, caller.mayWait(for: .capacity) {
                // Only first attempts line up, since a retry has had its turn.
                self.pickPastQueue(caller, context, now: now)
            } else {
                self.pick(caller, context, pinned: pinned, now: now)
            }
        switch pick {
        case .backend(let index): return .lease(BackendLease(self.pool.backends[index], of: self.pool, now: now))
        case .blocked(let reason):
            if caller.mayWait(for: reason) { return .wait(reason) }
            return .rejected(reason)
        }
    }

    /// Whether the current pool has a backend for a retry, even if that one is full.
    func hasUntriedBackend(excluding tried: TriedBackends) -> Bool {
        let pool: PerLoopPoolState = self.pool.current
        return pool.snapshot.selectionTable.hasUntriedBackend(excluding: tried.indices(in: pool))
    }

    /// Whether a retry lacks only a slot of the pool's own limit, which ending the running attempt would free.
    func lacksOnlyPoolSlot(_ reason: WaitReason, tried: TriedBackends) -> Bool {
        let pool: PerLoopPoolState = self.pool.current
        guard let slots = pool.shared.requestSlots else { return false }
        switch reason {
        case .quota: return !pool.backendList.configuredBackends.contains { $0.maxConnections != nil }
        case .capacity:
            return !slots.hasFreeSlot && !pool.admission.hasQueuedRequests
                && pool.snapshot.selectionTable.hasFreeSlot(tried: tried.indices(in: pool))
        case .firstCheck, .switchover, .recovery: return false
        }
    }

    // MARK: Picking

    /// Whether the caller must wait for a first health check or a switchover, even if a backend is free.
    private func isUnsettled(for caller: AdmissionCaller) -> Bool {
        self.snapshot.activeGate?.isExpired(now: BootClock.now) == true
            || self.snapshot.hold != nil && caller.avoidsUncheckedBackends
    }

    private var unsettledReason: WaitReason {
        switch self.pool.settings.policy.eligibility {
        case .lenient, .strict: .firstCheck
        case .singleActive: .switchover
        }
    }

    /// Picks the backend of the sticky session, or else the pinned one, or else by the algorithm.
    @inline(__always)
    private func pick(
        _ caller: AdmissionCaller,
        _ context: BackendPickContext,
        pinned: PerLoopBackendState?,
        now: UInt64
    ) -> Pick {
        let tried: TriedBackendIndices = context.triedBackends.indices(in: self.pool)
        if let pinned, context.stickySession?.stickyBackend == nil, let index = self.pool.index(of: pinned) {
            let pick: Pick = self.pick(preferred: index, tried: tried, context.priority, now: now)
            if pick == .backend(index) || pick == .blocked(.quota) { return pick }
        }
        if let session = context.stickySession,
            let pick = self.pick(for: session, caller, tried: tried, context.priority, now: now)
        {
            return pick
        }
        guard self.acquirePoolSlot() else { return self.poolLimitReached() }
        if !self.state.awaitedBackends.indices.isEmpty, let index = self.acquireAwaitedBackend(tried: tried) {
            let pick: Pick = self.confirm(.backend(index), context.priority, now: now)
            if pick != .blocked(.quota) { self.snapshot.selectionTable.skipTierTurn() }
            return pick
        }
        var choice: BalancingAlgorithmResult = self.snapshot.selectionTable.acquire(
            key: context.hashKey,
            random: &self.worker.random,
            tried: tried
        )
        if self.hasWaitingSessions { choice = self.leavingSlotsToSessions(choice, context, tried: tried, now: now) }
        let pick: Pick = self.confirm(choice, context.priority, now: now)
        if case .blocked = pick, case .backend(let index) = choice {
            self.snapshot.selectionTable.undoSelection(ofBackend: index, key: context.hashKey, tried: tried)
        }
        return pick
    }

    /// Picks one particular backend; the reason is `recovery` if only another backend can serve the request.
    func pick(preferred index: Int, tried: TriedBackendIndices, _ priority: QueuePriority, now: UInt64) -> Pick {
        guard self.acquirePoolSlot() else { return self.poolLimitReached() }
        let table: BackendSelectionTable = self.snapshot.selectionTable
        if table.acquire(stickyBackend: index, tried: tried) {
            return self.confirm(.backend(index), priority, now: now)
        }
        let mayWait: Bool =
            !tried.contains(index) && self.snapshot.keepsIdleConnectionsByBackend[index]
            && table.mayGetShare(ofBackend: index)
        return self.confirm(mayWait ? .awaitingShare : .none, priority, now: now)
    }

    /// Repeats the pick of a queued request unless that backend is full, since a random algorithm would pick another.
    private func acquireAwaitedBackend(tried: TriedBackendIndices) -> Int? {
        let table: BackendSelectionTable = self.snapshot.selectionTable
        guard self.state.dispatchedArrivalTime != nil, table.algorithm.comparesLoad else { return nil }
        return self.state.awaitedBackends.indices.first {
            table.acceptsNewRequests($0) && table.acquire(stickyBackend: $0, tried: tried)
        }
    }

    // MARK: Limits

    /// Takes a slot in this node's part of the pool's `max_connections`.
    func acquirePoolSlot() -> Bool { self.state.inFlight.requestSlots?.tryAcquire() ?? true }

    func poolLimitReached() -> Pick {
        let mayGetShare: Bool = self.shared.queuedDemand.mayGetPoolShare
        self.shared.queuedDemand.markSaturated()
        self.shared.queuedDemand.isAwaitingClusterConnectionSlot = mayGetShare
        return .blocked(mayGetShare ? .quota : .capacity)
    }

    /// Counts the table's choice against the cluster's quotas, or gives back the pool slot that the caller holds.
    func confirm(_ choice: BalancingAlgorithmResult, _ priority: QueuePriority, now: UInt64) -> Pick {
        guard case .backend(let index) = choice,
            !self.shared.isClustered || self.acquireClusterQuota(at: self.pool.backends[index], priority, now: now)
        else {
            defer { self.state.inFlight.requestSlots?.release() }
            return .blocked(self.recordMiss(choice, now: now))
        }
        return self.beginLease(at: index)
    }

    @inline(__always)
    func beginLease(at index: Int) -> Pick {
        if !self.state.awaitedBackends.indices.isEmpty { self.state.awaitedBackends.remove(index) }
        self.state.inFlight.leaseCount += 1
        self.pool.idleFlag.markActive()
        self.pool.inFlightChangeSignal.raise()
        return .backend(index)
    }

    /// Tells the control plane what a request without a lease is lacking, and returns that.
    private func recordMiss(_ choice: BalancingAlgorithmResult, now: UInt64) -> WaitReason {
        switch choice {
        case .backend(let index):
            self.pool.backends[index].load.decrementInFlight()
            if self.snapshot.selectionTable.backendCount > AwaitedBackends.maxSmallPool,
                self.state.awaitedBackends.insert(index), self.state.queue.first != nil
            {
                self.publishQueuedRequestDemand()
            }
            fallthrough
        case .awaitingShare:
            self.shared.queuedDemand.isAwaitingClusterConnectionSlot = true
            return .quota
        case .full:
            self.shared.queuedDemand.markSaturated()
            if !self.state.awaitedBackends.indices.isEmpty {
                self.state.awaitedBackends = AwaitedBackends()
                self.publishQueuedRequestDemand()
            }
            // The backends are full, so stop waiting for a larger share of the cluster-wide limit. Skip this for a
            // retry that bypassed the queue, since queued requests may use backends that it has already tried.
            if self.state.dispatchedArrivalTime != nil || !self.hasQueuedRequests {
                self.shared.queuedDemand.isAwaitingClusterConnectionSlot = false
            }
            return .capacity
        case .none:
            if self.pool.backendList.mayBeMissingBackends { self.shared.requestDNSLookup(now: now) }
            return self.snapshot.hold == .all ? self.unsettledReason : .recovery
        }
    }

    /// Counts a request against this node's share of both the backend's and the pool's cluster-wide limits.
    ///
    /// Returns false and counts nothing if either share is exhausted.
    func acquireClusterQuota(at backend: PerLoopBackendState, _ priority: QueuePriority, now: UInt64) -> Bool {
        let rank: UInt64 = self.rank(priority, now: now)
        guard let poolQuota = self.state.inFlight.clusterQuota else {
            return backend.load.connectionQuota.acquire(rank: rank)
        }
        guard poolQuota.admits(rank: rank), backend.load.connectionQuota.acquire(rank: rank) else { return false }
        if poolQuota.acquire(rank: rank) { return true }
        if backend.load.connectionQuota.release() { self.shared.queuedDemand.changeSignal.raise() }
        return false
    }

    /// The rank of the waiter that is being dispatched, or else of a request that arrives now.
    func rank(_ priority: QueuePriority, now: UInt64) -> UInt64 {
        self.state.queue.rank(priority, arrivedAt: self.state.dispatchedArrivalTime ?? now)
    }

    /// Stops counting a request as in flight at a backend; only ``BackendLease`` calls this.
    func leaseEnded(at backend: PerLoopBackendState, acquiredAt: UInt64) {
        let load: BackendLoad = backend.load
        var isWantedElsewhere: Bool = self.shared.isClustered && load.connectionQuota.release()
        if self.state.inFlight.releaseSlot() { isWantedElsewhere = true }
        if self.pool.backendList.usesClusterWideLoad {
            let now: UInt64 = self.worker.now
            load.recordCompletion(nanoseconds: now > acquiredAt ? now - acquiredAt : 0)
        } else {
            load.decrementInFlight()
        }
        if let successor = self.pool.successor { successor.admission.slotFreed() } else { self.slotFreed() }
        if isWantedElsewhere { self.pool.current.shared.queuedDemand.changeSignal.raise() }
        self.pool.inFlightChangeSignal.raise()
    }

    /// Counts a running request against another pool and backend instead; only ``BackendLease`` calls this.
    func leaseMoved(from old: PerLoopBackendState, to new: PerLoopBackendState, of other: PerLoopPoolState) {
        if old.load !== new.load {
            new.load.incrementInFlight()
            old.load.decrementInFlight()
            if self.shared.isClustered {
                new.load.connectionQuota.forceAcquire()
                old.load.connectionQuota.release()
            }
        }
        other.admissionState.inFlight.acquireSlotIgnoringLimit()
        self.state.inFlight.releaseSlot()
    }

    // MARK: Queueing

    /// Whether any event loop has a request queued for a slot of this pool, other than in a ``SessionQueue``.
    var hasQueuedRequests: Bool {
        self.pool.hasConnectionLimits && self.shared.queuedRequestCount > 0
            && (!self.state.isSticky || self.shared.loopWithFirstWaiter(preferring: self.worker.index) != nil)
    }

    /// Queues a request or TCP stream, or rejects it if the queue is full and has no lower priority to evict.
    ///
    /// The waiter may be dispatched before this returns, so it starts its timeout in `onQueued`.
    func enqueue(_ waiter: any PoolWaiter, onQueued: () -> Void) {
        guard self.insert(waiter) else { return waiter.rejectAsQueueFull() }
        onQueued()
        // A slot may have been freed just before the waiter was queued, and nothing else would wake it.
        if self.pool.isRetired {
            self.continueQueues(in: self.pool.successor)
        } else {
            self.dispatchQueuedRequests()
        }
    }

    /// Queues a waiter without calling it back yet, or returns false if the queue is full or the pool was removed.
    func enqueueForQuota(_ waiter: QuotaWaiter) -> Bool {
        guard !self.pool.isRetired, self.insert(waiter) else { return false }
        // The quota may have grown just before the waiter was queued.
        self.worker.eventLoop.execute { self.dispatchQueuedRequests() }
        return true
    }

    private func insert(_ waiter: any PoolWaiter) -> Bool {
        if waiter.stickySession?.wait != nil { return self.insertSession(waiter) }
        guard
            self.shared.tryEnterQueue(
                loopIndex: self.worker.index,
                rank: self.state.queue.rank(of: waiter),
                priority: waiter.priority
            )
        else {
            return false
        }
        self.link(waiter)
        return true
    }

    /// Adds a waiter that already counts toward `queue.limit` to the pool's queue.
    func link(_ waiter: any PoolWaiter) {
        self.state.queue.insert(waiter)
        self.shared.setFirstRank(self.state.queue.firstRank, loop: self.worker.index)
        self.shared.setBlockingPriority(self.state.queue.blockingPriority, loop: self.worker.index)
        if type(of: waiter) == QuotaWaiter.self { self.state.quotaWaiterCount += 1 }
        if self.shared.isClustered, self.stickyOnlyBackendIndex(of: waiter) != nil {
            self.state.stickyOnlyWaiters.append(waiter)
            self.shared.queuedDemand.stickyRequestsAllowedToSkipQueue.forceAcquire()
        }
        self.publishQueuedRequestDemand()
    }

    /// Removes a request or TCP stream from the pool's wait queue.
    func dequeue(_ waiter: any PoolWaiter) {
        guard waiter.isQueued else { return }
        self.unlink(waiter)
        self.shared.leaveQueue(
            loop: self.worker.index,
            firstRank: self.state.queue.firstRank,
            priority: waiter.priority
        )
        if self.state.dispatchedArrivalTime == nil { self.publishQueuedRequestDemand() }
    }

    /// Takes a waiter out of its queue, while it still counts toward `queue.limit`.
    func unlink(_ waiter: any PoolWaiter) {
        if let queue = waiter.stickySession?.queue { return self.unlink(waiter, from: queue) }
        guard self.state.queue.remove(waiter) else { return }
        if type(of: waiter) == QuotaWaiter.self { self.state.quotaWaiterCount -= 1 }
        if let position = self.state.stickyOnlyWaiters.firstIndex(where: { $0 === waiter }) {
            self.state.stickyOnlyWaiters.remove(at: position)
            self.shared.queuedDemand.stickyRequestsAllowedToSkipQueue.release()
        }
        self.shared.setBlockingPriority(self.state.queue.blockingPriority, loop: self.worker.index)
        self.shared.setFirstRank(self.state.queue.firstRank, loop: self.worker.index)
    }

    /// Returns the index of a queued request's sticky backend if that backend accepts only its existing sticky
    /// sessions.
    private func stickyOnlyBackendIndex(of waiter: any PoolWaiter) -> Int? {
        guard waiter.triedBackends.isEmpty, let index = waiter.preferredBackend?.indexInPool else { return nil }
        return self.snapshot.keepsIdleConnectionsByBackend[index]
            && !self.snapshot.selectionTable.acceptsNewRequests(index)
            ? index : nil
    }

    /// Returns which backends the first queued requests of a priority could use.
    private func demand(of priority: QueuePriority) -> [QueuedRequestBackendDemand.Waiter] {
        var demand: [QueuedRequestBackendDemand.Waiter] = []
        var candidate: (any PoolWaiter)? = self.state.queue.first(of: priority)
        while let waiter = candidate, waiter.priority == priority {
            let tried: TriedBackendIndices = waiter.triedBackends.indices(in: self.pool)
            let preferred: Int? = waiter.preferredBackend?.indexInPool.flatMap {
                self.snapshot.keepsIdleConnectionsByBackend[$0] && !tried.contains($0) ? $0 : nil
            }
            if !demand.contains(where: { $0.triedBackends == tried && $0.stickyBackendIndex == preferred }) {
                demand.append(
                    .init(
                        rank: self.state.queue.rank(of: waiter),
                        triedBackends: tried,
                        stickyBackendIndex: preferred
                    )
                )
            }
            // Stop at the first queued request that is not a retry. A retry avoids the backends that it has tried, so
            // the requests behind it may need backends that it does not.
            candidate = waiter.triedBackends.isEmpty ? nil : self.state.queue.next(after: waiter)
        }
        return demand
    }

    /// Publishes which backends the first queued requests could use, for sharing connection limits across the cluster.
    func publishQueuedRequestDemand() {
        guard self.shared.isClustered else { return }
        var demand: [QueuedRequestBackendDemand.Waiter] = QueuePriority.allCases.flatMap { self.demand(of: $0) }
        for waiter in self.state.stickyOnlyWaiters {
            guard let index = self.stickyOnlyBackendIndex(of: waiter),
                !demand.contains(where: { $0.stickyBackendIndex == index })
            else { continue }
            demand.append(
                .init(
                    rank: self.state.queue.rank(of: waiter),
                    triedBackends: TriedBackendIndices(),
                    stickyBackendIndex: index
                )
            )
        }
        if demand.isEmpty { self.state.awaitedBackends = AwaitedBackends() }
        self.shared.queuedDemand.publish(
            demand,
            only: self.state.awaitedBackends.selection(waiters: self.shared.queuedRequestCount),
            loop: self.worker.index,
            snapshot: self.snapshot
        )
    }

    // MARK: Waiting for recovery

    /// Queues a request until a backend recovers.
    ///
    /// Returns false if the queue is full or the outage has lasted longer than a backend restart would.
    func enqueueUntilBackendRecovers(_ waiter: any PoolWaiter, wait: UInt64, hasWaitedBefore: Bool, now: UInt64) -> Bool
    {
        let outage: PoolOutageTracker = self.shared.outageTracker
        outage.beginOutage(now: now)
        let room: Int = self.pool.settings.maxQueuedRequests - self.shared.waiters.count(atOrAbove: waiter.priority)
        guard hasWaitedBefore || outage.isWithinRestartGracePeriod(wait: wait, now: now),
            outage.waiters.tryAdd(waiter.priority, limit: room)
        else { return false }
        let queue: RecoveryQueue = self.state.recoveryQueue ?? RecoveryQueue(of: self.pool)
        self.state.recoveryQueue = queue
        queue.insert(waiter)
        return true
    }

    func endRecoveryWait(of waiter: any PoolWaiter) { self.state.recoveryQueue?.remove(waiter) }

    /// Records that a backend connection succeeded, so that all requests waiting for a recovery may try again.
    func connectSucceeded() {
        self.shared.outageTracker.endOutage()
        self.state.recoveryQueue?.didLastConnectSucceed = true
    }

    func attemptFailed() { self.state.recoveryQueue?.didLastConnectSucceed = false }

    // MARK: Changes of the pool

    /// Lets the waiters pick from a new snapshot.
    func snapshotChanged() {
        if self.state.queue.first != nil {
            self.shared.setFirstRank(self.state.queue.firstRank, loop: self.worker.index)
            self.publishQueuedRequestDemand()
        }
        self.retrySessionQueues()
        self.dispatchQueueOrWakeOtherLoop()
        if self.snapshot.isUsableByBackend.contains(true) { self.state.recoveryQueue?.retryFirstRequest() }
    }

    /// Moves a retired pool's waiters to its successor; without one, they keep waiting for this pool's backends.
    func continueQueues(in successor: PerLoopPoolState?) {
        if let successor {
            // Appending to a queue is cheapest in arrival order.
            self.state.queue.isNewestFirst = false
            while let waiter = self.firstLocalWaiter ?? self.state.recoveryQueue?.firstWaiter {
                waiter.move(to: successor)
            }
            // Other event loops may have switched earlier, and have not heard of the slots freed in this pool since.
            return successor.admission.slotFreed()
        }
        if self.state.quotaWaiterCount > 0 { self.rejectClusterQuotaWaiters() }
        guard self.firstLocalWaiter != nil, !self.state.isPolling else { return }
        // Neither the cluster nor other event loops wake a removed pool when a slot becomes free.
        self.state.isPolling = true
        self.worker.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(10)) {
            self.state.isPolling = false
            self.retrySessionQueues()
            self.dispatchQueueOrWakeOtherLoop()
            self.continueQueues(in: self.pool.successor)
        }
    }

    // MARK: Dispatching

    private func slotFreed() {
        if self.pool.hasConnectionLimits, self.shared.hasWaitersAfterSlotRelease() { self.dispatchQueuedRequests() }
    }

    /// Makes the event loop that has the pool's first queued request retry that request's backend pick.
    func dispatchQueuedRequests() {
        guard let loop = self.shared.loopWithFirstWaiter(preferring: self.worker.index) else {
            return self.dispatchSessions()
        }
        if loop == self.worker.index {
            self.dispatchQueueOrWakeOtherLoop()
        } else {
            self.worker.wakeQueuedRequests(in: self.shared, onLoop: loop)
        }
    }

    /// Dispatches this loop's queued requests, and wakes another loop if backend capacity may remain.
    ///
    /// Capacity can remain because the queued requests have been canceled or have already tried the free backend.
    func dispatchQueueOrWakeOtherLoop() {
        // Prevent reentrant dispatch. Capacity freed by an attempt that fails immediately is reused by the dispatch
        // already running.
        guard self.state.dispatchedArrivalTime == nil else { return }
        let (hasDispatched, mayHaveFreeSlots) = self.dispatchThisLoopsQueuedRequests()
        if hasDispatched { self.publishQueuedRequestDemand() }
        if self.state.quotaWaiterCount > 0, !mayHaveFreeSlots,
            !self.shared.queuedDemand.isAwaitingClusterConnectionSlot
        {
            self.rejectClusterQuotaWaiters()
        }
        while let last = self.state.queue.last, self.isQueueOverLimit(atOrAbove: last.priority) {
            last.rejectAsQueueFull()
        }
        guard self.shared.queuedRequestCount > 0 else { return }
        let needsOtherLoops: Bool = mayHaveFreeSlots || self.isQueueOverLimit(atOrAbove: .low)
        // Dispatching has changed the order of the loops, so start again with the first. This node's current share of
        // a cluster-wide limit may suffice for that loop's request even if it does not for this loop's.
        if hasDispatched, needsOtherLoops || self.shared.queuedDemand.isAwaitingClusterConnectionSlot,
            let loop = self.shared.loopWithFirstWaiter(preferring: self.worker.index), loop != self.worker.index
        {
            self.worker.wakeQueuedRequests(in: self.shared, onLoop: loop)
        } else if needsOtherLoops || self.shared.queuedDemand.stickyRequestsAllowedToSkipQueue.count > 0,
            let loop = self.shared.nextLoopWithWaiters(after: self.worker.index)
        {
            self.worker.wakeQueuedRequests(in: self.shared, onLoop: loop)
        } else {
            self.dispatchSessions()
        }
    }

    /// Rejects the queued UDP sessions, mirrored requests and retries once the pool is full.
    ///
    /// They wait for this node's share of a cluster-wide connection limit to grow, but never for other requests to
    /// finish.
    private func rejectClusterQuotaWaiters() {
        guard let first = self.state.queue.first else { return }
        let rejected: [QuotaWaiter] = sequence(first: first) { self.state.queue.next(after: $0) }.compactMap {
            $0 as? QuotaWaiter
        }
        for waiter in rejected where waiter.isQueued { waiter.rejectAsQueueFull() }
    }

    /// Whether the pool is full and its waiters of at least this priority exceed `queue.limit`.
    ///
    /// Requests can enter the queue beyond that limit while the node waits for quota under a cluster-wide limit, or
    /// to displace a lower priority.
    private func isQueueOverLimit(atOrAbove priority: QueuePriority) -> Bool {
        self.shared.waiters.count(atOrAbove: priority) > self.pool.settings.maxQueuedRequests
            && !self.shared.queuedDemand.isAwaitingClusterConnectionSlot
    }

    /// Dispatches queued requests in order until the pool is full or another loop has a higher priority.
    private func dispatchThisLoopsQueuedRequests() -> (hasDispatched: Bool, mayHaveFreeSlots: Bool) {
        defer { self.state.dispatchedArrivalTime = nil }
        var hasDispatched: Bool = false
        for waiter in self.state.stickyOnlyWaiters where waiter.isQueued {
            guard self.stickyOnlyBackendIndex(of: waiter) != nil,
                waiter.preferredBackend?.shared.load.connectionQuota.admits(
                    rank: self.state.queue.rank(of: waiter)
                )
                    == true
            else { continue }
            self.state.dispatchedArrivalTime = waiter.arrivalTime
            if self.retry(waiter) { hasDispatched = true }
        }
        var candidate = self.state.queue.first
        while let waiter = candidate {
            guard !self.shared.isOutranked(waiter.priority) else {
                // If this loop's first waiter was outranked from the start, the other loop has had its turn already.
                return (hasDispatched, hasDispatched || waiter !== self.state.queue.first)
            }
            if self.nextSessionQueue()?.rank ?? .max < self.state.queue.rank(of: waiter) {
                return (hasDispatched, false)
            }
            self.state.dispatchedArrivalTime = waiter.arrivalTime
            if self.retry(waiter) {
                (candidate, hasDispatched) = (self.state.queue.first, true)
            } else if waiter.triedBackends.isEmpty {
                return (
                    hasDispatched,
                    waiter !== self.state.queue.first && self.shared.queuedDemand.isAwaitingClusterConnectionSlot
                )
            } else {
                // This request has already tried the backends with free slots, but later requests may use them.
                candidate = self.state.queue.next(after: waiter)
            }
        }
        return (hasDispatched, true)
    }
}
