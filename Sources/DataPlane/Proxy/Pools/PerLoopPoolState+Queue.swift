import Backends
import Balancing
import NIOCore

/// The queue of requests that wait for a backend to drop below its connection limit.
extension PerLoopPoolState {
    /// Queues a request or TCP stream until a backend has capacity.
    ///
    /// Returns false if the queue is full.
    func enqueue(_ waiter: any PoolWaiter) -> Bool {
        guard
            self.shared.tryEnterQueue(
                loopIndex: self.worker.index,
                rank: self.waitQueue.rank(arrivedAt: waiter.arrivalTime)
            )
        else {
            return false
        }
        self.waitQueue.insert(waiter)
        if type(of: waiter) == QuotaWaiter.self { self.clusterQuotaWaiterCount += 1 }
        if self.shared.isClustered, self.stickyOnlyBackendIndex(of: waiter) != nil {
            self.waitersForStickyOnlyBackends.append(waiter)
            self.shared.queuedDemand.stickyRequestsAllowedToSkipQueue.forceAcquire()
        }
        self.publishQueuedRequestDemand()
        return true
    }

    /// Removes a request or TCP stream from the pool's wait queue.
    func dequeue(_ waiter: any PoolWaiter) {
        guard self.waitQueue.remove(waiter) else { return }
        if type(of: waiter) == QuotaWaiter.self { self.clusterQuotaWaiterCount -= 1 }
        if let position = self.waitersForStickyOnlyBackends.firstIndex(where: { $0 === waiter }) {
            self.waitersForStickyOnlyBackends.remove(at: position)
            self.shared.queuedDemand.stickyRequestsAllowedToSkipQueue.release()
        }
        self.shared.leaveQueue(loop: self.worker.index, firstRank: self.waitQueue.firstRank)
        if self.dispatchingRequestArrivalTime == nil { self.publishQueuedRequestDemand() }
    }

    /// Returns the index of a queued request's sticky backend if that backend accepts only its existing sticky
    /// sessions.
    private func stickyOnlyBackendIndex(of waiter: any PoolWaiter) -> Int? {
        guard waiter.triedBackends.isEmpty, let index = waiter.preferredBackend?.indexInPool else { return nil }
        return self.snapshot.keepsIdleConnectionsByBackend[index]
            && !self.snapshot.selectionTable.acceptsNewRequests(index)
            ? index : nil
    }

    /// Publishes which backends the first queued requests could use, for sharing connection limits across the cluster.
    func publishQueuedRequestDemand() {
        guard self.shared.isClustered else { return }
        var demand: [QueuedRequestBackendDemand.Waiter] = []
        var candidate: (any PoolWaiter)? = self.waitQueue.first
        while let waiter = candidate {
            let tried: TriedBackendIndices = waiter.triedBackends.indices
            let preferred: Int? = waiter.preferredBackend?.indexInPool.flatMap {
                self.snapshot.keepsIdleConnectionsByBackend[$0] && !tried.contains($0) ? $0 : nil
            }
            if !demand.contains(where: { $0.triedBackends == tried && $0.stickyBackendIndex == preferred }) {
                demand.append(
                    .init(
                        rank: self.waitQueue.rank(arrivedAt: waiter.arrivalTime),
                        triedBackends: tried,
                        stickyBackendIndex: preferred
                    )
                )
            }
            // Stop at the first queued request that is not a retry. A retry avoids the backends that it has tried, so
            // the requests behind it may need backends that it does not.
            candidate = waiter.triedBackends.isEmpty ? nil : self.waitQueue.next(after: waiter)
        }
        for waiter in self.waitersForStickyOnlyBackends {
            guard let index = self.stickyOnlyBackendIndex(of: waiter),
                !demand.contains(where: { $0.stickyBackendIndex == index })
            else { continue }
            demand.append(
                .init(
                    rank: self.waitQueue.rank(arrivedAt: waiter.arrivalTime),
                    triedBackends: TriedBackendIndices(),
                    stickyBackendIndex: index
                )
            )
        }
        if demand.isEmpty { self.awaitedBackends = AwaitedBackends() }
        self.shared.queuedDemand.publish(
            demand,
            only: self.awaitedBackends.selection(waiters: self.shared.queuedRequestCount),
            loop: self.worker.index,
            snapshot: self.snapshot
        )
    }

    /// Whether any event loop has a request queued for this pool.
    var hasQueuedRequests: Bool { self.hasConnectionLimits && self.shared.queuedRequestCount > 0 }

    /// The pool with the same name after a reload, or nil if the pool was removed.
    var replacementPool: PerLoopPoolState? { self.worker.pools.first { $0.settings.name == self.settings.name } }

    /// This pool, or the one that a reload has put in its place.
    var replacementOrSelf: PerLoopPoolState { self.isReplacedByReload ? self.replacementPool ?? self : self }

    /// Moves a retired pool's waiters to its successor; without one, they keep waiting for this pool's backends.
    func continueQueues(in successor: PerLoopPoolState?) {
        if let successor {
            // Appending to a queue is cheapest in arrival order.
            self.waitQueue.isNewestFirst = false
            while let waiter = self.waitQueue.first ?? self.recoveryQueue?.oldestWaiter { waiter.move(to: successor) }
            return
        }
        if self.clusterQuotaWaiterCount > 0 { self.rejectClusterQuotaWaiters() }
        guard self.waitQueue.first != nil, !self.isPollingQueue else { return }
        // Neither the cluster nor other event loops wake a removed pool when a slot becomes free.
        self.isPollingQueue = true
        self.worker.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(10)) {
            self.isPollingQueue = false
            self.dispatchQueueOrWakeOtherLoop()
            self.continueQueues(in: self.replacementPool)
        }
    }

    /// Dispatches a queued request now that a backend has capacity.
    ///
    /// If a reload replaced this pool, its replacement is used.
    func backendSlotFreed() {
        let pool = self.replacementOrSelf
        guard pool.hasConnectionLimits, pool.shared.hasWaitersAfterSlotRelease() else { return }
        pool.dispatchQueuedRequests()
    }

    /// Makes the event loop that has the pool's first queued request retry that request's backend pick.
    func dispatchQueuedRequests() {
        guard let loop = self.shared.loopWithFirstWaiter(preferring: self.worker.index) else { return }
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
        guard self.dispatchingRequestArrivalTime == nil else { return }
        let (hasDispatched, mayHaveFreeSlots) = self.dispatchThisLoopsQueuedRequests()
        if hasDispatched { self.publishQueuedRequestDemand() }
        if self.clusterQuotaWaiterCount > 0, !mayHaveFreeSlots,
            !self.shared.queuedDemand.isAwaitingClusterConnectionSlot
        {
            self.rejectClusterQuotaWaiters()
        }
        while self.isQueueOverLimit, let last = self.waitQueue.last { last.rejectAsQueueFull() }
        guard self.shared.queuedRequestCount > 0 else { return }
        // This loop's next request is waiting for a share of a cluster-wide connection limit. Wake the loop with the
        // first queued request, for which this node's current share may suffice.
        if hasDispatched, self.shared.queuedDemand.isAwaitingClusterConnectionSlot,
            let loop = self.shared.loopWithFirstWaiter(preferring: self.worker.index), loop != self.worker.index
        {
            self.worker.wakeQueuedRequests(in: self.shared, onLoop: loop)
        } else if mayHaveFreeSlots || self.isQueueOverLimit
            || self.shared.queuedDemand.stickyRequestsAllowedToSkipQueue.count > 0,
            let loop = self.shared.nextLoopWithWaiters(after: self.worker.index)
        {
            self.worker.wakeQueuedRequests(in: self.shared, onLoop: loop)
        }
    }

    /// Rejects the queued UDP sessions, mirrored requests and retries once the pool is full.
    ///
    /// They wait for this node's share of a cluster-wide connection limit to grow, but never for other requests to
    /// finish.
    private func rejectClusterQuotaWaiters() {
        guard let first = self.waitQueue.first else { return }
        let rejected: [QuotaWaiter] = sequence(first: first) { self.waitQueue.next(after: $0) }.compactMap {
            $0 as? QuotaWaiter
        }
        for waiter in rejected where waiter.isQueued { waiter.rejectAsQueueFull() }
    }

    /// Whether the pool is full and its queue exceeds `queue.limit`.
    ///
    /// Requests can enter the queue beyond that limit while the node waits for quota under a cluster-wide limit.
    private var isQueueOverLimit: Bool {
        self.shared.queuedRequestCount > self.settings.maxQueuedRequests
            && !self.shared.queuedDemand.isAwaitingClusterConnectionSlot
    }

    /// Dispatches queued requests in order until the pool is full.
    private func dispatchThisLoopsQueuedRequests() -> (hasDispatched: Bool, mayHaveFreeSlots: Bool) {
        defer { self.dispatchingRequestArrivalTime = nil }
        var hasDispatched: Bool = false
        for waiter in self.waitersForStickyOnlyBackends where waiter.isQueued {
            guard self.stickyOnlyBackendIndex(of: waiter) != nil,
                waiter.preferredBackend?.shared.load.connectionQuota.admits(
                    rank: self.waitQueue.rank(arrivedAt: waiter.arrivalTime)
                )
                    == true
            else { continue }
            self.dispatchingRequestArrivalTime = waiter.arrivalTime
            if waiter.retryBackendPick() { hasDispatched = true }
        }
        var candidate = self.waitQueue.first
        while let waiter = candidate {
            self.dispatchingRequestArrivalTime = waiter.arrivalTime
            if waiter.retryBackendPick() {
                (candidate, hasDispatched) = (self.waitQueue.first, true)
            } else if waiter.triedBackends.isEmpty {
                return (
                    hasDispatched,
                    waiter !== self.waitQueue.first && self.shared.queuedDemand.isAwaitingClusterConnectionSlot
                )
            } else {
                // This request has already tried the backends with free slots, but later requests may use them.
                candidate = self.waitQueue.next(after: waiter)
            }
        }
        return (hasDispatched, true)
    }
}
