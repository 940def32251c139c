import Backends
import Logs
import Synchronization

/// The ``OptionalMemory`` that holds the queued lines of all access logs, including those that a reload has replaced.
final class AccessLogMemory: Sendable {
    /// One output's part; a stalled output cannot take all the room from the others.
    private struct Share: LogMemoryShare {
        let memory: AccessLogMemory
        let share: BufferBudget.Share = BufferBudget.Share()

        var isWithinBudget: Bool {
            let budget: BufferBudget = self.memory.budget
            let reserve: Int = self.memory.reservedBytes.load(ordering: .relaxed)
            return budget.hasOptionalRoom(for: self.share)
                || BufferBudget.allowsGrowth(held: self.share.bytes, free: reserve - budget.bufferedBytes)
        }

        func add(_ bytes: Int) { self.memory.budget.add(bytes, to: self.share) }
    }

    let budget: BufferBudget = BufferBudget()
    /// The bytes that need no grant, so that healthy outputs lose no lines while memory is short.
    private let reservedBytes: Atomic<Int> = Atomic(0)

    func makeShare() -> any LogMemoryShare { Share(memory: self) }

    func setMemoryLimit(_ bytes: Int) {
        self.budget.setLimit(bytes / 8)
        self.reservedBytes.store(bytes / 64, ordering: .relaxed)
    }
}
