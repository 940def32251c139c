package import Balancing
import Synchronization

/// The number of requests of each priority in a queue that spans all event loops.
///
/// A request competes for room only with its own and higher priorities. If it overfills the queue, the event loop that
/// holds a request of a lower priority must evict that one.
package struct WaiterCounts: ~Copyable, Sendable {
    /// The width of each count, which holds twice the highest `queue.limit`.
    private static let bits: Int = 21
    /// All counts in one word, so that every reader sees a consistent set.
    private let packed: Atomic<Int> = Atomic(0)

    package var total: Int { self.count(atOrAbove: .low) }

    package func count(of priority: QueuePriority) -> Int {
        Self.count(of: priority, in: self.packed.load(ordering: .sequentiallyConsistent))
    }

    package func count(atOrAbove priority: QueuePriority) -> Int {
        Self.count(atOrAbove: priority, in: self.packed.load(ordering: .sequentiallyConsistent))
    }

    /// Counts a request unless `limit` requests of the same or a higher priority are waiting.
    package func tryAdd(_ priority: QueuePriority, limit: Int) -> Bool {
        var counts: Int = self.packed.load(ordering: .sequentiallyConsistent)
        while Self.count(atOrAbove: priority, in: counts) < limit {
            let result: (exchanged: Bool, original: Int) = self.packed.compareExchange(
                expected: counts,
                desired: counts + 1 << Self.shift(of: priority),
                ordering: .sequentiallyConsistent
            )
            if result.exchanged { return true }
            counts = result.original
        }
        return false
    }

    package func remove(_ priority: QueuePriority) {
        self.packed.wrappingSubtract(1 << Self.shift(of: priority), ordering: .sequentiallyConsistent)
    }

    private static func shift(of priority: QueuePriority) -> Int { Int(priority.rawValue) * self.bits }

    private static func count(of priority: QueuePriority, in counts: Int) -> Int {
        (counts >> self.shift(of: priority)) & (1 << self.bits - 1)
    }

    private static func count(atOrAbove priority: QueuePriority, in counts: Int) -> Int {
        self.count(of: .high, in: counts) + (priority == .high ? 0 : self.count(of: .normal, in: counts))
            + (priority == .low ? self.count(of: .low, in: counts) : 0)
    }
}
