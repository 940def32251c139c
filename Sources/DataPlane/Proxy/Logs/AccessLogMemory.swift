import Backends
import Logs
import Synchronization

/// The ``OptionalMemory`` that holds the queued lines of all access logs, including those that a reload has replaced.
final class AccessLogMemory: Sendable {
    /// One output's part; stalled outputs, however many, cannot take all the room from the others.
    private struct Share: LogMemoryShare {
        let memory: AccessLogMemory
        let share: BufferBudget.Share = BufferBudget.Share()

        func isWithinBudget(isBehind: Bool) -> Bool {
            let (budget, used) = (self.memory.budget, self.memory.budget.bufferedBytes)
            let limit: Int = self.memory.limitBytes.load(ordering: .relaxed)
            let reserve: Int = self.memory.reservedBytes.load(ordering: .relaxed)
            let room: Int = max(reserve, min(limit - used, budget.unusedGrant) + used)
            return BufferBudget.allowsGrowth(held: self.share.bytes, free: (isBehind ? room / 4 * 3 : room) - used)
        }

        func add(_ bytes: Int) { self.memory.budget.add(bytes, to: self.share) }
    }

    /// The limit for all outputs together on a node with plenty of memory.
    private static let maxBytes: Int = 128 << 20

    let budget: BufferBudget = BufferBudget()
    private let limitBytes: Atomic<Int> = Atomic(AccessLogMemory.maxBytes)
    /// The bytes that need no grant, so that healthy outputs lose no lines while memory is short.
    private let reservedBytes: Atomic<Int> = Atomic(0)

    func makeShare() -> any LogMemoryShare { Share(memory: self) }

    func setMemoryLimit(_ bytes: Int) {
        let limit: Int = min(bytes / 8, Self.maxBytes)
        self.budget.setLimit(limit)
        self.limitBytes.store(limit, ordering: .relaxed)
        self.reservedBytes.store(min(bytes / 64, limit), ordering: .relaxed)
    }
}
