import Synchronization

/// The round-robin counters, shared by all event loops so that their combined traffic follows the backend weights.
///
/// It outlives a ``BackendSelectionTable``, so that a new snapshot does not start at the first backend again.
package final class RoundRobinCursor: Sendable {
    private let counters: PaddedCounter

    /// The number of the counter for the choice between tiers, which follows one counter per zone rank.
    static let tierChoice: Int = TierID.maxZoneRanks

    /// Creates a cursor at `phase`, modulo the schedule's period.
    ///
    /// Different phases keep nodes from starting with the same backend.
    package init(phase: UInt64 = 0) {
        counters = PaddedCounter(repeating: Int(truncatingIfNeeded: phase))
    }

    /// Creates a cursor whose phase derives from the node's name, so that cluster nodes are out of step.
    package convenience init(node: String) {
        self.init(phase: XXH64.hash(node))
    }

    func fetchAndIncrement(_ counter: Int) -> UInt64 {
        UInt64(
            truncatingIfNeeded: (counters.address + counter).pointee.wrappingAdd(1, ordering: .relaxed)
                .oldValue
        )
    }

    /// Moves the cursor back one position after a canceled pick.
    func rewind(_ counter: Int) {
        (counters.address + counter).pointee.wrappingSubtract(1, ordering: .relaxed)
    }

}
