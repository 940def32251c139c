import Synchronization

/// A limit on something that many take at a time, such as connections, over all event loops.
package final class Slots: Sendable {
    let taken = Atomic<Int>(0)
    let limit: Atomic<Int>

    /// `limit`: The number of slots; nil for any number.
    package init(limit: Int? = nil) {
        self.limit = Atomic(limit ?? .max)
    }

    /// How many slots are taken now; more than there are after the limit was lowered.
    package var count: Int { self.taken.load(ordering: .relaxed) }

    /// The number of slots; the largest integer without a limit.
    package var most: Int { self.limit.load(ordering: .relaxed) }

    /// How many slots could be taken now.
    package var room: Int { max(0, self.most - self.count) }

    /// Whether a slot could be taken now.
    package var hasRoom: Bool { self.room > 0 }

    package var isLimited: Bool { self.most != .max }

    /// Acquires a slot; false when there is none.
    package func acquire() -> Bool {
        let limit = self.limit.load(ordering: .relaxed)
        var seen = self.taken.load(ordering: .relaxed)
        while seen < limit {
            let (isTaken, now) = self.taken.weakCompareExchange(
                expected: seen,
                desired: seen + 1,
                ordering: .relaxed
            )
            if isTaken { return true }
            seen = now
        }
        return false
    }

    /// Acquires a slot even where none is free: for something that exists already.
    package func acquireAnyway() { self.taken.wrappingAdd(1, ordering: .relaxed) }

    package func release() {
        let left = self.taken.wrappingSubtract(1, ordering: .relaxed).newValue
        assert(left >= 0, "more slots were given back than taken")
    }

    /// Changes the number of slots; returns whether there are more than before.
    @discardableResult
    package func setLimit(_ limit: Int?) -> Bool {
        let limit = limit ?? .max
        return self.limit.exchange(limit, ordering: .relaxed) < limit
    }
}
