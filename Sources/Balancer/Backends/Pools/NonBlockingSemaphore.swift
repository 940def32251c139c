import Synchronization

/// A non-blocking semaphore shared by all event loops, used for example to limit connections.
package final class NonBlockingSemaphore: Sendable {
    let usedCount = Atomic<Int>(0)
    let limit: Atomic<Int>

    /// `limit` is the number of slots, or nil for no limit.
    package init(limit: Int? = nil) {
        self.limit = Atomic(limit ?? .max)
    }

    /// The number of slots in use, which can exceed a limit that was lowered.
    package var count: Int { self.usedCount.load(ordering: .relaxed) }

    /// The number of slots, or `Int.max` without a limit.
    package var capacity: Int { self.limit.load(ordering: .relaxed) }

    /// The number of free slots.
    package var freeSlotCount: Int { max(0, self.capacity - self.count) }

    package var hasFreeSlot: Bool { self.freeSlotCount > 0 }

    package var isLimited: Bool { self.capacity != .max }

    /// Acquires a slot; false when there is none.
    package func tryAcquire() -> Bool {
        let limit = self.limit.load(ordering: .relaxed)
        var seen = self.usedCount.load(ordering: .relaxed)
        while seen < limit {
            let (isTaken, now) = self.usedCount.weakCompareExchange(
                expected: seen,
                desired: seen + 1,
                ordering: .relaxed
            )
            if isTaken { return true }
            seen = now
        }
        return false
    }

    /// Acquires a slot even beyond the limit, for a resource that already exists.
    package func forceAcquire() { self.usedCount.wrappingAdd(1, ordering: .relaxed) }

    package func release() {
        let left = self.usedCount.wrappingSubtract(1, ordering: .relaxed).newValue
        assert(left >= 0, "more slots were released than acquired")
    }

    /// Changes the number of slots; returns whether there are more than before.
    @discardableResult
    package func setLimit(_ limit: Int?) -> Bool {
        let limit = limit ?? .max
        return self.limit.exchange(limit, ordering: .relaxed) < limit
    }
}
