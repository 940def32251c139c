import Backends
import Balancing
import NIOCore

/// One event loop's requests and TCP streams that wait for one backend, because it has their sticky sessions.
///
/// They share the limit and the order of the pool's queue, but stand apart so that they delay nobody else.
final class SessionQueue {
    fileprivate let backend: PerLoopBackendState
    fileprivate let waiters: PoolWaitQueue = PoolWaitQueue()
    fileprivate var count: Int = 0

    fileprivate init(_ backend: PerLoopBackendState) { self.backend = backend }
}

extension PoolAdmission {
    /// Whether a session waits for a slot of its backend on any event loop.
    @inline(__always)
    var hasWaitingSessions: Bool { self.state.isSticky && !self.shared.queuedDemand.sessions.isEmpty }

    /// The first waiter of the pool's queue on this event loop, or else of any session queue.
    var firstLocalWaiter: (any PoolWaiter)? {
        self.state.queue.first ?? self.state.sessionQueues.first?.value.waiters.first
    }

    /// Whether a waiter lacks only this node's share of a cluster-wide limit.
    func awaitsQuota(_ waiter: any PoolWaiter) -> Bool {
        guard let queue = waiter.stickySession?.queue else {
            return self.shared.queuedDemand.isAwaitingClusterConnectionSlot
        }
        return queue.backend.indexInPool.map(self.lacksOnlyQuota(at:)) == true
    }

    // MARK: Entering and leaving

    /// Queues a waiter for the backend of its session's last pick, or returns false if the pool's queue is full.
    func insertSession(_ waiter: any PoolWaiter) -> Bool {
        guard let session = waiter.stickySession, let (backend, reason) = session.wait,
            self.shared.tryEnterSessionQueue(priority: waiter.priority, awaitsQuota: reason == .quota)
        else { return false }
        self.link(waiter, to: backend)
        return true
    }

    private func link(_ waiter: any PoolWaiter, to backend: PerLoopBackendState) {
        let queue: SessionQueue = self.state.sessionQueues[ObjectIdentifier(backend)] ?? SessionQueue(backend)
        self.state.sessionQueues[ObjectIdentifier(backend)] = queue
        queue.waiters.insert(waiter)
        queue.count += 1
        waiter.stickySession?.queue = queue
        waiter.stickySession?.isQueuedBeyondLimit = self.exceedsLimit(waiter.priority)
        self.publish(queue)
    }

    func unlink(_ waiter: any PoolWaiter, from queue: SessionQueue) {
        guard queue.waiters.remove(waiter) else { return }
        waiter.stickySession?.queue = nil
        queue.count -= 1
        if queue.count == 0 { self.state.sessionQueues[ObjectIdentifier(queue.backend)] = nil }
        self.publish(queue)
    }

    /// Tells the other event loops and the cluster about a queue, unless it waits for a health check rather than a slot.
    private func publish(_ queue: SessionQueue) {
        queue.waiters.isNewestFirst = self.state.queue.isNewestFirst
        let awaitsCheck: Bool =
            queue.waiters.first?.stickySession?.wait?.reason == .firstCheck
            && queue.backend.indexInPool.map(self.snapshot.uncheckedStickyBackends.contains) == true
        let demand: QueuedRequestBackendDemand = self.shared.queuedDemand
        demand.sessions.update(
            queue.backend.shared,
            loop: self.worker.index,
            rank: queue.waiters.firstRank,
            count: awaitsCheck ? 0 : queue.count
        )
        demand.changeSignal.raise()
    }

    // MARK: Dispatching

    /// Repeats a waiter's pick, and returns whether it has left its queue, if only for another one.
    func retry(_ waiter: any PoolWaiter) -> Bool {
        if waiter.retryBackendPick() { return true }
        guard let session = waiter.stickySession, session.wait?.backend !== session.queue?.backend else { return false }
        self.unlink(waiter)
        if let backend = session.wait?.backend { self.link(waiter, to: backend) } else { self.link(waiter) }
        return true
    }

    private func retryFirst(of queue: SessionQueue) -> Bool {
        guard let waiter = queue.waiters.first else { return false }
        let outer: UInt64? = exchange(&self.state.dispatchedArrivalTime, with: waiter.arrivalTime)
        defer { self.state.dispatchedArrivalTime = outer }
        return self.retry(waiter)
    }

    /// Lets this loop's sessions pick again, since their backends may have been checked, gone down or been removed.
    func retrySessionQueues() {
        for queue in self.state.sessionQueues.values {
            self.publish(queue)
            while self.retryFirst(of: queue) {}
        }
    }

    /// Returns the first session queue of any event loop whose first waiter could get its slot now.
    func nextSessionQueue() -> SessionWaiters.Queue? {
        // The event loops of a removed pool cannot wake each other, and poll instead.
        guard self.hasWaitingSessions, !self.pool.isRetired, self.state.inFlight.requestSlots?.hasFreeSlot != false
        else { return nil }
        return self.shared.queuedDemand.sessions.firstQueues.filter { queue in
            self.pool.backendList.index(of: queue.backend).map(self.snapshot.selectionTable.hasRoomForSession) == true
                && queue.backend.load.connectionQuota.admits(rank: queue.rank)
                && self.state.inFlight.clusterQuota?.admits(rank: queue.rank) != false
        }.min { $0.rank < $1.rank }
    }

    /// Passes free slots to waiting sessions, once the requests before them in the pool's queue have had their turn.
    func dispatchSessions() {
        guard self.hasWaitingSessions, self.state.dispatchedArrivalTime == nil else { return }
        while let next = self.nextSessionQueue() {
            guard next.loop == self.worker.index else {
                return self.worker.withAdmission(of: self.shared, onLoop: next.loop) { admission in
                    // If the session has gone, the pool's queue may still be waiting for its turn.
                    if admission.nextSessionQueue() == nil {
                        admission.dispatchQueuedRequests()
                    } else {
                        admission.dispatchSessions()
                    }
                }
            }
            guard let index = self.pool.backendList.index(of: next.backend),
                let queue = self.state.sessionQueues[ObjectIdentifier(self.pool.backends[index])],
                self.retryFirst(of: queue),
                self.shared.loopWithFirstWaiter(preferring: self.worker.index) == nil
            else { return self.dispatchLater() }
        }
        guard self.exceedsLimit(.low) else { return }
        for loop in self.shared.queuedDemand.sessions.loops {
            self.worker.withAdmission(of: self.shared, onLoop: loop) { $0.rejectExcessSessions() }
        }
    }

    func dispatchLater() { self.worker.eventLoop.execute { self.dispatchQueuedRequests() } }

    private func exceedsLimit(_ priority: QueuePriority) -> Bool {
        self.shared.waiters.count(atOrAbove: priority) > self.pool.settings.maxQueuedRequests
    }

    /// Rejects the sessions beyond `queue.limit` whose backend has turned out to be full, or that a higher priority displaces.
    private func rejectExcessSessions() {
        func isExcess(_ waiter: any PoolWaiter) -> Bool {
            let isOutranked: Bool =
                self.shared.waiters.count(atOrAbove: waiter.priority) > self.shared.waiters.count(of: waiter.priority)
            return self.exceedsLimit(waiter.priority) && !self.awaitsQuota(waiter)
                && (isOutranked || self.state.queue.isNewestFirst || waiter.stickySession?.isQueuedBeyondLimit == true)
        }
        while let last = self.state.sessionQueues.values.compactMap(\.waiters.last).filter(isExcess)
            .max(by: { self.state.queue.rank(of: $0) < self.state.queue.rank(of: $1) })
        {
            last.rejectAsQueueFull()
        }
    }
}
