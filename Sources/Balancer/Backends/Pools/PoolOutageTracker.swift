import Synchronization

/// Tracks a period in which no backend of a pool is reachable.
///
/// Shared by all event loops.
///
/// Times are monotonic nanoseconds.
package final class PoolOutageTracker: Sendable {
    /// The time allowed for a backend restart, in nanoseconds.
    ///
    /// Once the pool has been down for longer, new requests do not wait for it to recover.
    private static let backendRestartGracePeriod: UInt64 = 10_000_000_000

    /// When the outage began, or 0 if there is none.
    private let startedAt = Atomic<UInt64>(0)
    package let waiters: WaiterCounts = WaiterCounts()

    /// The number of requests waiting for the outage to end.
    package var waitingRequestCount: Int { self.waiters.total }

    /// Starts an outage unless one is in progress.
    package func beginOutage(now: UInt64) {
        _ = self.startedAt.compareExchange(expected: 0, desired: max(1, now), ordering: .relaxed)
    }

    /// Ends the outage because a backend is reachable.
    package func endOutage() {
        if self.startedAt.load(ordering: .relaxed) != 0 { self.startedAt.store(0, ordering: .relaxed) }
    }

    /// Whether the outage is recent enough to be a backend restart, which may take as long as requests `wait`.
    package func isWithinRestartGracePeriod(wait: UInt64, now: UInt64) -> Bool {
        now < self.startedAt.load(ordering: .relaxed) &+ max(wait, Self.backendRestartGracePeriod)
    }
}
