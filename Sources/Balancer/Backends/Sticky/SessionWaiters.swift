import Gossip
import Synchronization

/// A summary of the requests that wait for their sticky session's backend, shared by the event loops of a pool.
package final class SessionWaiters: Sendable {
    /// The requests that wait for one backend on one event loop.
    package struct Queue: Sendable {
        package let backend: SharedBackendState
        package let loop: Int
        /// The ``QueueRank`` of the first request in nanoseconds.
        package let rank: UInt64
        fileprivate let count: Int
    }

    /// The queues of each backend, ordered by rank.
    private let queues: Mutex<[BackendKey: [Queue]]> = Mutex([:])
    private let backendCount: Atomic<Int> = Atomic(0)

    package var isEmpty: Bool { self.backendCount.load(ordering: .sequentiallyConsistent) == 0 }

    /// Replaces an event loop's summary for a backend; a count of 0 removes it.
    package func update(_ backend: SharedBackendState, loop: Int, rank: UInt64, count: Int) {
        self.queues.withLock { queues in
            var list: [Queue] = queues.removeValue(forKey: backend.gossipID) ?? []
            list.removeAll { $0.loop == loop && $0.backend === backend }
            if count > 0 {
                let position: Int = list.firstIndex { $0.rank > rank } ?? list.count
                list.insert(Queue(backend: backend, loop: loop, rank: rank, count: count), at: position)
            }
            if !list.isEmpty { queues[backend.gossipID] = list }
            self.backendCount.store(queues.count, ordering: .sequentiallyConsistent)
        }
        // Pairs with the fence in `hasWaitersAfterSlotRelease`.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
    }

    /// The rank of the first request that waits for a backend, or `UInt64.max` if there is none.
    package func firstRank(at backend: SharedBackendState) -> UInt64 {
        self.queues.withLock { $0[backend.gossipID]?.first?.rank ?? .max }
    }

    /// The queue that gets the next free slot, for each backend that has one.
    package var firstQueues: [Queue] { self.queues.withLock { $0.values.compactMap(\.first) } }

    package var loops: Set<Int> { self.queues.withLock { Set($0.values.joined().map(\.loop)) } }

    /// The number of waiting requests by ``BackendKey`` raw value.
    var counts: [UInt64: Int] {
        self.queues.withLock { queues in
            Dictionary(uniqueKeysWithValues: queues.map { ($0.key.rawValue, $0.value.reduce(0) { $0 + $1.count }) })
        }
    }
}
