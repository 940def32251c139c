import Backends
import Balancing

/// Picks backends and counts their requests in flight.
extension PerLoopPoolState {
    /// Chooses a backend and counts the request as in flight there.
    func acquireBackend(hashKey: UInt64, tried: TriedBackends, now: UInt64) -> BackendPickResult {
        guard self.inFlightCounter.requestSlots?.tryAcquire() ?? true else { return self.poolLimitResult() }
        if !self.awaitedBackends.indices.isEmpty, let index = self.acquireAwaitedBackend(tried: tried) {
            let result: BackendPickResult = self.makeLease(.backend(index), now: now)
            if !result.isAwaitingClusterQuota { self.snapshot.selectionTable.skipTierTurn() }
            return result
        }
        let pick = self.snapshot.selectionTable.acquire(key: hashKey, random: &self.worker.random, tried: tried.indices)
        let result: BackendPickResult = self.makeLease(pick, now: now)
        if result.isAwaitingClusterQuota, case .backend(let index) = pick {
            self.snapshot.selectionTable.undoSelection(ofBackend: index, key: hashKey, tried: tried.indices)
        }
        return result
    }

    /// Repeats the pick of a queued request unless that backend is full, since a random algorithm would pick another.
    private func acquireAwaitedBackend(tried: TriedBackends) -> Int? {
        let table: BackendSelectionTable = self.snapshot.selectionTable
        guard self.dispatchingRequestArrivalTime != nil,
            table.algorithm.comparesLoad
        else { return nil }
        return self.awaitedBackends.indices.first {
            table.acceptsNewRequests($0) && table.acquire(stickyBackend: $0, tried: tried.indices)
        }
    }

    /// The result for a request that exceeds this node's part of the pool's `max_connections`.
    func poolLimitResult() -> BackendPickResult {
        let mayWait: Bool = self.shared.queuedDemand.mayGetPoolShare
        self.shared.queuedDemand.markSaturated()
        self.shared.queuedDemand.isAwaitingClusterConnectionSlot = mayWait
        if mayWait { return .awaitingGrant }
        return .full
    }

    /// Converts the load balancing algorithm's choice into a ``BackendLease``, or the reason why there is none.
    ///
    /// The caller must already hold a slot in the pool's `max_connections`.
    func makeLease(_ pick: BalancingAlgorithmResult, now: UInt64) -> BackendPickResult {
        switch pick {
        case .backend(let index):
            let backend: PerLoopBackendState = self.backends[index]
            if !self.shared.isClustered || self.acquireClusterQuota(at: backend, now: now) {
                if !self.awaitedBackends.indices.isEmpty { self.awaitedBackends.remove(index) }
                self.inFlightCounter.leaseCount += 1
                self.idleFlag.markActive()
                self.inFlightChangeSignal.raise()
                return .backend(BackendLease(backend, of: self, now: now))
            }
            backend.load.decrementInFlight()
            if self.snapshot.selectionTable.backendCount > AwaitedBackends.maxSmallPool,
                self.awaitedBackends.insert(index), self.waitQueue.first != nil
            {
                self.publishQueuedRequestDemand()
            }
            self.inFlightCounter.requestSlots?.release()
            self.shared.queuedDemand.isAwaitingClusterConnectionSlot = true
            return .awaitingGrant
        case .awaitingShare:
            self.inFlightCounter.requestSlots?.release()
            self.shared.queuedDemand.isAwaitingClusterConnectionSlot = true
            return .awaitingGrant
        case .full:
            self.shared.queuedDemand.markSaturated()
            if !self.awaitedBackends.indices.isEmpty {
                self.awaitedBackends = AwaitedBackends()
                self.publishQueuedRequestDemand()
            }
            // The backends are full, so stop waiting for a larger share of the cluster-wide limit. Skip this for a
            // retry that bypassed the queue, since queued requests may use backends that it has already tried.
            if self.dispatchingRequestArrivalTime != nil || !self.hasQueuedRequests {
                self.shared.queuedDemand.isAwaitingClusterConnectionSlot = false
            }
            self.inFlightCounter.requestSlots?.release()
            return .full
        case .none:
            self.inFlightCounter.requestSlots?.release()
            if self.backendList.mayBeMissingBackends { self.shared.requestDNSLookup(now: now) }
            if self.snapshot.hold == .all { return .full }
            return .none
        }
    }

    /// Counts a request against this node's share of both the backend's and the pool's cluster-wide limits.
    ///
    /// Returns false and counts nothing if either share is exhausted.
    private func acquireClusterQuota(at backend: PerLoopBackendState, now: UInt64) -> Bool {
        let rank: UInt64 = self.waitQueue.rank(arrivedAt: self.dispatchingRequestArrivalTime ?? now)
        guard let poolQuota = self.inFlightCounter.clusterQuota else {
            return backend.load.connectionQuota.acquire(rank: rank)
        }
        guard poolQuota.admits(rank: rank),
            backend.load.connectionQuota.acquire(rank: rank)
        else {
            return false
        }
        if poolQuota.acquire(rank: rank) { return true }
        if backend.load.connectionQuota.release() { self.shared.queuedDemand.changeSignal.raise() }
        return false
    }

    /// Stops counting a request as in flight at a backend.
    ///
    /// Only ``BackendLease`` calls this.
    func leaseEnded(at backend: PerLoopBackendState, acquiredAt: UInt64) {
        let load = backend.load
        var isWantedElsewhere: Bool = self.shared.isClustered && load.connectionQuota.release()
        if self.inFlightCounter.releaseSlot() { isWantedElsewhere = true }
        if self.backendList.usesClusterWideLoad {
            let now = self.worker.now
            load.recordCompletion(nanoseconds: now > acquiredAt ? now - acquiredAt : 0)
        } else {
            load.decrementInFlight()
        }
        self.backendSlotFreed()
        if isWantedElsewhere { self.replacementOrSelf.shared.queuedDemand.changeSignal.raise() }
        self.inFlightChangeSignal.raise()
    }

}
