import Synchronization

/// A counter that one event loop advances, so that other threads can tell that it has been idle without waking it.
package final class ActivityCounter: Sendable {
    private let count: Atomic<Int> = Atomic(1)

    package var value: Int { self.count.load(ordering: .relaxed) }

    package func advance() { self.count.store(self.value &+ 1, ordering: .relaxed) }
}
