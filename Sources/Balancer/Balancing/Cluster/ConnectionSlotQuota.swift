import Synchronization

/// The part of a cluster-wide `max_connections` that this node may use, and how much of it is in use.
///
/// Event loops take and release slots, and the control plane sets the quota. Both numbers share one atomic word, so a
/// slot that the control plane returns to the cluster cannot be taken at the same time.
package struct ConnectionSlotQuota: Sendable, Hashable {
    /// The sentinel quota value that means no connection limit.
    package static let unlimited: Int = Int(Int32.max)
    private static let inUseMask: Int = 0xFFFF_FFFF

    /// The cache line whose upper half holds this quota's atomics; ``BackendLoad`` uses the lower half.
    private let storage: PaddedCounter
    private var quotaAndInUse: UnsafeMutablePointer<Atomic<Int>> { storage.address + 4 }
    private var rankCutoff: UnsafeMutablePointer<Atomic<Int>> { storage.address + 5 }
    private var minInFlightLimit: UnsafeMutablePointer<Atomic<Int>> { storage.address + 6 }
    private var maxInFlightLimit: UnsafeMutablePointer<Atomic<Int>> { storage.address + 7 }

    /// Creates a quota that admits every request.
    package init() { self.init(in: PaddedCounter(repeating: 0)) }

    init(in storage: PaddedCounter) {
        self.storage = storage
        stopEnforcingQuota()
    }

    package static func == (one: ConnectionSlotQuota, other: ConnectionSlotQuota) -> Bool {
        one.storage === other.storage
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(storage)) }

    package var inUse: Int { quotaAndInUse.pointee.load(ordering: .sequentiallyConsistent) & Self.inUseMask }

    // MARK: Event loops

    /// Whether ``acquire(rank:)`` would succeed now.
    package func admits(rank: UInt64) -> Bool {
        admits(rank: rank, quotaAndInUse: quotaAndInUse.pointee.load(ordering: .sequentiallyConsistent))
    }

    /// Tries to take a connection slot for a request with this ``QueueRank`` in nanoseconds.
    package func acquire(rank: UInt64) -> Bool {
        var state: Int = quotaAndInUse.pointee.load(ordering: .sequentiallyConsistent)
        while admits(rank: rank, quotaAndInUse: state) {
            let result = quotaAndInUse.pointee.compareExchange(
                expected: state,
                desired: state &+ 1,
                ordering: .sequentiallyConsistent
            )
            if result.exchanged { return true }
            state = result.original
        }
        return false
    }

    /// Takes a connection slot for a request that is already running, even if that exceeds this node's quota.
    package func forceAcquire() { quotaAndInUse.pointee.wrappingAdd(1, ordering: .sequentiallyConsistent) }

    /// Releases a connection slot, and returns whether another node may be waiting for it.
    @discardableResult
    package func release() -> Bool {
        let state: Int = quotaAndInUse.pointee.wrappingSubtract(1, ordering: .sequentiallyConsistent).oldValue
        assert(state & Self.inUseMask > 0, "more slots were released than acquired")
        return state & Self.inUseMask > state >> 32 || rankCutoff.pointee.load(ordering: .relaxed) != .max
    }

    private func admits(rank: UInt64, quotaAndInUse state: Int) -> Bool {
        state & Self.inUseMask < state >> 32 && rank / 1_000 <= rankCutoff.pointee.load(ordering: .relaxed)
    }

    // MARK: Control plane

    /// Sets how many connection slots this node may use, and returns the number in use at that moment.
    ///
    /// Requests with a rank above `rankCutoff`, in microseconds, must wait for those on other nodes. `selectionLimits` runs
    /// from the `share` to the `fullAt` of ``selectionLimits(approximate:)``.
    @discardableResult
    package func enforce(
        quota: Int,
        rankCutoff: Int,
        inFlightLimits selectionLimits: ClosedRange<Int>
    ) -> Int {
        minInFlightLimit.pointee.store(selectionLimits.lowerBound, ordering: .relaxed)
        maxInFlightLimit.pointee.store(selectionLimits.upperBound, ordering: .relaxed)
        self.rankCutoff.pointee.store(rankCutoff, ordering: .relaxed)
        while true {
            let state: Int = quotaAndInUse.pointee.load(ordering: .relaxed)
            let desired: Int = min(quota, Self.unlimited) << 32 | state & Self.inUseMask
            if quotaAndInUse.pointee.compareExchange(
                expected: state,
                desired: desired,
                ordering: .sequentiallyConsistent
            ).exchanged {
                return state & Self.inUseMask
            }
        }
    }

    /// Stops enforcing the exact quota and falls back to this node's approximate share of the limit, but at least
    /// `minLocalLimit`.
    package func stopEnforcingQuota(minLocalLimit: Int = 0) {
        enforce(quota: Self.unlimited, rankCutoff: .max, inFlightLimits: minLocalLimit...Int.max)
    }

    /// Returns the local in-flight counts at which selection skips the backend or pool, and at which that is full.
    ///
    /// The `approximate` counts apply while no quota is enforced.
    package func selectionLimits(approximate: (share: Int, fullAt: Int)) -> (share: Int, fullAt: Int) {
        let lower: Int = minInFlightLimit.pointee.load(ordering: .relaxed)
        let upper: Int = maxInFlightLimit.pointee.load(ordering: .relaxed)
        return upper == .max ? (max(lower, approximate.share), max(lower, approximate.fullAt)) : (lower, upper)
    }
}
