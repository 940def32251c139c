import Backends
import Balancing

/// Counts one event loop's in-flight requests against a pool-wide `max_connections`.
///
/// A pool and its replacements after reloads share this object, so that a new limit counts the running requests.
final class PerLoopPoolInFlightCounter {
    private(set) var requestSlots: NonBlockingSemaphore?
    private(set) var clusterQuota: ConnectionSlotQuota?
    /// The number of requests that this event loop has in flight to the pool, all of which count toward `max_connections`.
    var leaseCount: Int = 0

    /// Counts the in-flight requests against the `max_connections` of the pool's newest configuration.
    func applyReloadedLimit(of sharedPool: SharedPoolState) {
        guard self.requestSlots !== sharedPool.requestSlots else { return }
        let running: Int = self.leaseCount
        for _ in 0..<running { self.releaseSlot() }
        (self.requestSlots, self.clusterQuota) = (sharedPool.requestSlots, sharedPool.connectionQuota)
        for _ in 0..<running { self.acquireSlotIgnoringLimit() }
        sharedPool.queuedDemand.changeSignal.raise()
    }

    /// Counts a request that is already in flight, even if that exceeds the pool's `max_connections`.
    func acquireSlotIgnoringLimit() {
        self.leaseCount += 1
        self.requestSlots?.forceAcquire()
        self.clusterQuota?.forceAcquire()
    }

    /// Releases one slot in the pool's `max_connections`, and returns whether another cluster node may be waiting for
    /// it.
    @discardableResult
    func releaseSlot() -> Bool {
        self.leaseCount -= 1
        self.requestSlots?.release()
        return self.clusterQuota?.release() ?? false
    }
}
