package import Synchronization

/// What the event loops know about each other's connections to one backend.
///
/// It changes when a connection opens, closes or moves, and never when a loop reuses a local one.
package final class BackendConnections: Sendable {
    private let open: Atomic<Int> = Atomic(0)
    /// The loops that have had an idle connection since they were last asked for one, most recent last.
    private let lenders: Mutex<[Int]> = Mutex([])

    package let idleTimeouts: Mutex<LearnedIdleTimeouts> = Mutex(LearnedIdleTimeouts())

    /// The number of HTTP connections, without those that authentication has pinned to a client.
    package var openCount: Int { self.open.load(ordering: .relaxed) }

    package func addOpen(_ count: Int) { self.open.wrappingAdd(count, ordering: .relaxed) }

    package func setLender(_ loop: Int, hasIdle: Bool) {
        self.lenders.withLock { lenders in
            lenders.removeAll { $0 == loop }
            if hasIdle { lenders.append(loop) }
        }
    }

    /// Returns a loop other than `loop` that probably has an idle connection.
    package func lender(for loop: Int) -> Int? {
        self.lenders.withLock { $0.last { $0 != loop } }
    }
}
