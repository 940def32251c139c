package import Synchronization

/// This node's exact in-flight counter for one backend, shared by all event loops.
///
/// The object identifies the backend across snapshots. A new ``BackendSelectionTable`` given the same object keeps its counts,
/// including exchanges that began under the old table.
package final class BackendLoad: Sendable {
    /// Cumulative totals of a backend's completed exchanges.
    package struct Totals: Sendable, Equatable {
        package var completedCount: Int
        /// The total duration of the backend's completed requests, in nanoseconds.
        package var totalNanoseconds: Int
        /// The number of failures caused by the backend.
        package var failureCount: Int

        package init(completedCount: Int = 0, totalNanoseconds: Int = 0, failureCount: Int = 0) {
            self.completedCount = completedCount
            self.totalNanoseconds = totalNanoseconds
            self.failureCount = failureCount
        }
    }

    /// The counters for in-flight exchanges, completions, total nanoseconds and failures.
    ///
    /// All access is relaxed, since they guard no other memory.
    let requestCounters = PaddedCounter(repeating: 0)

    /// This node's part of the backend's `max_connections` in a cluster.
    package let connectionQuota: ConnectionSlotQuota

    /// The in-flight count up to which this node's approximate share of `max_connections` can grow, or 0 if it cannot.
    let fullAt: Atomic<Int> = Atomic(0)

    package init() { connectionQuota = ConnectionSlotQuota(in: requestCounters) }

    /// The number of HTTP requests, TCP connections or UDP sessions now in flight to the backend.
    package var inFlight: Int {
        requestCounters.address.pointee.load(ordering: .relaxed)
    }

    /// Increments the in-flight count unconditionally.
    package func incrementInFlight() {
        requestCounters.address.pointee.wrappingAdd(1, ordering: .relaxed)
    }

    /// Decrements the in-flight count.
    ///
    /// Each call must match an increment or a successful ``tryAcquire(maxInFlight:)``.
    package func decrementInFlight() {
        let left = requestCounters.address.pointee.wrappingSubtract(1, ordering: .relaxed).newValue
        assert(left >= 0, "backend in-flight count dropped below zero")
    }

    /// Decrements the in-flight count, and records the exchange's duration and whether the backend failed.
    package func recordCompletion(nanoseconds: UInt64, isFailure: Bool = false) {
        decrementInFlight()
        (requestCounters.address + 1).pointee.wrappingAdd(1, ordering: .relaxed)
        (requestCounters.address + 2).pointee.wrappingAdd(Int(truncatingIfNeeded: nanoseconds), ordering: .relaxed)
        if isFailure { (requestCounters.address + 3).pointee.wrappingAdd(1, ordering: .relaxed) }
    }

    /// Records a failure caused by the backend.
    package func recordFailure() {
        (requestCounters.address + 3).pointee.wrappingAdd(1, ordering: .relaxed)
    }

    /// The totals of the exchanges completed so far.
    package var totals: Totals {
        Totals(
            completedCount: (requestCounters.address + 1).pointee.load(ordering: .relaxed),
            totalNanoseconds: (requestCounters.address + 2).pointee.load(ordering: .relaxed),
            failureCount: (requestCounters.address + 3).pointee.load(ordering: .relaxed)
        )
    }

    /// Atomically increments the in-flight count if it is below `max`, and returns whether it did.
    package func tryAcquire(maxInFlight max: Int) -> Bool {
        requestCounters.address.pointee.tryIncrement(max: max)
    }
}

extension Atomic where Value == Int {
    /// Atomically increments the value if it is below `max`.
    package func tryIncrement(max: Int) -> Bool {
        var seen = load(ordering: .relaxed)
        while seen < max {
            let (exchanged, original) = weakCompareExchange(expected: seen, desired: seen + 1, ordering: .relaxed)
            if exchanged { return true }
            seen = original
        }
        return false
    }
}
