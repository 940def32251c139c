package import Synchronization

/// A limit on something that many take at a time, such as connections, over all event loops.
///
/// Each unit of the limit is called a place here, and a slot elsewhere: it is taken, and given back later.
package final class Places: Sendable {
    @usableFromInline
    let taken = Atomic<Int>(0)
    @usableFromInline
    let limit: Atomic<Int>

    /// `limit`: The number of places; nil for any number.
    package init(limit: Int? = nil) {
        self.limit = Atomic(limit ?? .max)
    }

    /// How many places are taken now; more than there are after the limit was lowered.
    @inlinable
    package var count: Int { self.taken.load(ordering: .relaxed) }

    /// The number of places; the largest integer without a limit.
    @inlinable
    package var most: Int { self.limit.load(ordering: .relaxed) }

    /// How many places could be taken now.
    @inlinable
    package var room: Int { max(0, self.most - self.count) }

    /// Whether a place could be taken now.
    package var hasRoom: Bool { self.room > 0 }

    package var isLimited: Bool { self.most != .max }

    /// Takes a place; false when there is none.
    @inlinable
    package func take() -> Bool {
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

    /// Takes a place even where none is free: for something that exists already.
    @inlinable
    package func takeAnyway() { self.taken.wrappingAdd(1, ordering: .relaxed) }

    @inlinable
    package func giveBack() {
        let left = self.taken.wrappingSubtract(1, ordering: .relaxed).newValue
        assert(left >= 0, "more places were given back than taken")
    }

    /// Changes the number of places; returns whether there are more than before.
    @discardableResult
    package func setLimit(_ limit: Int?) -> Bool {
        let limit = limit ?? .max
        return self.limit.exchange(limit, ordering: .relaxed) < limit
    }
}
