package import Balancing
import ClusterLimits
import Gossip
import Synchronization

/// The backends that a pool's queued requests could use, written by the event loops and read by the control plane.
package final class QueuedRequestBackendDemand: Sendable {
    /// The first of a group of queued requests that can all use the same backends.
    package struct Waiter: Sendable, Equatable {
        /// The queued request's ``QueueRank`` in nanoseconds.
        package let rank: UInt64
        package let triedBackends: TriedBackendIndices
        /// The index of the backend that the request's sticky session is bound to, if any.
        package let stickyBackendIndex: Int?

        package init(rank: UInt64, triedBackends: TriedBackendIndices, stickyBackendIndex: Int?) {
            (self.rank, self.triedBackends, self.stickyBackendIndex) = (
                rank, triedBackends, stickyBackendIndex
            )
        }
    }

    private struct LoopDemand {
        let waiters: [Waiter]
        let selection: [Int]?
        let table: BackendSelectionTable
        let backendList: PoolBackendList
    }

    /// The number of requests that may queue in excess of `queue.limit` while this node asks the cluster for connection
    /// slots.
    static let maxExtraWaitersForClusterSlots: Int = 16_384

    /// Signaled when the request queue changes, or when a connection slot that another node may need is released.
    package let changeSignal = ControlPlaneWakeSignal()
    /// The number of queued requests whose sticky backend accepts no new sessions.
    ///
    /// They may skip ahead in the queue, since requests without such a session cannot use that backend.
    package let stickyRequestsAllowedToSkipQueue = NonBlockingSemaphore()
    package let sessions: SessionWaiters = SessionWaiters()
    private let demandByEventLoop = Mutex<[Int: LoopDemand]>([:])
    private let awaitsClusterConnectionSlot = Atomic<Bool>(false)
    private let saturated: Atomic<Bool> = Atomic(false)
    private let poolShareCanGrow: Atomic<Bool> = Atomic(false)

    /// Whether the pool's `max_connections` has free slots beyond this node's share.
    package var mayGetPoolShare: Bool {
        get { self.poolShareCanGrow.load(ordering: .relaxed) }
        set { self.poolShareCanGrow.store(newValue, ordering: .relaxed) }
    }

    /// Records that a request found no free slot, whether or not it can be queued.
    package func markSaturated() {
        if !self.saturated.load(ordering: .relaxed) { self.saturated.store(true, ordering: .relaxed) }
    }

    func takeSaturated() -> Bool { self.saturated.exchange(false, ordering: .relaxed) }

    /// Whether the last request without a connection slot was only waiting for the cluster to assign one to this node.
    ///
    /// False if the pool was full.
    package var isAwaitingClusterConnectionSlot: Bool {
        get { self.awaitsClusterConnectionSlot.load(ordering: .relaxed) }
        set { self.awaitsClusterConnectionSlot.store(newValue, ordering: .relaxed) }
    }

    /// Replaces the list of requests queued on one event loop, whose backend indices refer to `snapshot`.
    ///
    /// A `selection` replaces the backends that they could use.
    package func publish(_ waiters: [Waiter], only selection: [Int]? = nil, loop: Int, snapshot: borrowing PoolSnapshot)
    {
        let demand: LoopDemand? =
            waiters.isEmpty
            ? nil
            : LoopDemand(
                waiters: waiters,
                selection: selection,
                table: snapshot.selectionTable,
                backendList: snapshot.backendList
            )
        self.demandByEventLoop.withLock { $0[loop] = demand }
        self.changeSignal.raise()
    }

    /// Returns the rank of the first queued request that could use each backend, keyed by ``BackendKey`` raw
    /// value.
    func firstRankByBackend() -> [UInt64: Microseconds] {
        var ranks: [UInt64: Microseconds] = [:]
        for queue in self.sessions.firstQueues { ranks[queue.backend.gossipID.rawValue] = Int(queue.rank / 1_000) }
        for demand in self.demandByEventLoop.withLock({ Array($0.values) }) {
            for waiter in demand.waiters {
                let rank: Microseconds = Int(waiter.rank / 1_000)
                for index
                    in (demand.selection?.filter { !waiter.triedBackends.contains($0) }
                    ?? demand.table.candidateBackends(excluding: waiter.triedBackends))
                    + (waiter.stickyBackendIndex.map { [$0] } ?? [])
                {
                    let key: UInt64 = demand.backendList.gossipIDs[index].rawValue
                    ranks[key] = min(rank, ranks[key] ?? rank)
                }
            }
        }
        return ranks
    }
}
