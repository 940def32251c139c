import Backends
import NIOCore
import Synchronization

/// Divides the node's free memory among the buffers that requests can do without.
///
/// Each use registers a ``BufferBudget``, asks `hasOptionalRoom(for:)` before it allocates, and counts what it holds.
/// Every measurement of the node's memory renews the grants. Shared by all event loops.
final class OptionalMemory: Sendable {
    /// Frees a use's memory until its budget no longer exceeds its grant; called on each event loop.
    typealias Reclaim = @Sendable (Worker) -> Void

    private struct Use {
        let budget: BufferBudget
        /// Nil if the bytes are the only copy, and so stay until their receiver takes them.
        let reclaim: Reclaim?
    }

    private let uses: Mutex<[Use]> = Mutex([])

    /// Adds a use; among those that can be reclaimed, the one added last gives way first.
    func register(_ budget: BufferBudget, reclaim: Reclaim? = nil) {
        self.uses.withLock { $0.append(Use(budget: budget, reclaim: reclaim)) }
    }

    /// Adds a use that frees many small blocks, which the allocator would not return to the OS by itself.
    func registerCache(_ budget: BufferBudget, reclaim: @escaping Reclaim) {
        self.register(budget) { worker in
            let before: Int = budget.bufferedBytes
            reclaim(worker)
            // Otherwise the next measurement would find the same shortage, until the cache is empty.
            if before - budget.bufferedBytes >= 1 << 20 { HeapTrimmer.trim() }
        }
    }

    /// Renews the grants from a measurement, in which `usedBytes` includes the optional memory.
    func update(usedBytes: Int, limit: Int) -> MemoryUsage {
        self.uses.withLock { uses in
            let held: Int = uses.reduce(0) { $0 + $1.budget.bufferedBytes }
            let usage: MemoryUsage = MemoryUsage(bytes: usedBytes, optionalBytes: min(held, usedBytes), limit: limit)
            var room: Int = usage.room + usage.optionalBytes
            for use in uses where use.reclaim == nil { room -= use.budget.bufferedBytes }
            // Memory that cannot be taken back gets only half of what the rest leaves, so that traffic can still grow.
            for use in uses where use.reclaim == nil {
                use.budget.setGrant(max(0, room + use.budget.bufferedBytes) / 2)
            }
            for use in uses where use.reclaim != nil {
                use.budget.setGrant(max(0, room))
                room -= use.budget.bufferedBytes
            }
            return usage
        }
    }

    /// Takes back what exceeds the grants, and completes on the worker's event loop once all loops have done so.
    func reclaim(from worker: Worker) -> EventLoopFuture<Void> {
        let due: [Reclaim] = self.uses.withLock { $0.filter(\.budget.exceedsGrant).compactMap(\.reclaim) }
        let results: [EventLoopFuture<Void>] = due.flatMap { reclaim in
            worker.allWorkers.map { other in other.eventLoop.submit { reclaim(other) } }
        }
        return EventLoopFuture.andAllComplete(results, on: worker.eventLoop)
    }
}
