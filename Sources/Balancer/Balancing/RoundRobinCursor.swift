import Synchronization

/// The round-robin counters, shared by all event loops so that their combined traffic follows the backend weights.
///
/// It outlives a ``BackendSelectionTable``, so that a new snapshot does not start at the first backend again.
package final class RoundRobinCursor: Sendable {
    private let counters: PaddedCounter

    /// Selects the round-robin counter for the local zone, the remote zones, or the choice between the two.
    enum Counter: Int {
        case near, far, zoneChoice
    }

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

    func fetchAndIncrement(_ counter: Counter) -> UInt64 {
        UInt64(
            truncatingIfNeeded: (counters.address + counter.rawValue).pointee.wrappingAdd(1, ordering: .relaxed)
                .oldValue
        )
    }

    /// Moves the cursor back one position after a canceled pick.
    func rewind(_ counter: Counter) {
        (counters.address + counter.rawValue).pointee.wrappingSubtract(1, ordering: .relaxed)
    }

    /// Whether the next request goes to the local zone, which gets the fraction `share` of all requests.
    ///
    /// The choice is deterministic and evenly spaced, as if `share` were added to an accumulator for each request and
    /// the local zone chosen whenever it wraps past 1.
    func choosesLocalZone(share: Float) -> Bool {
        guard share < 1 else { return true }
        let step = UInt32(max(0, share) * 0x1p32)
        return UInt32(truncatingIfNeeded: fetchAndIncrement(.zoneChoice)) &* step < step
    }
}
