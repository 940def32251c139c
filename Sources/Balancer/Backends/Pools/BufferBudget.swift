import Synchronization

/// A limit on buffered bytes that all event loops share, and that no single pool can use up.
///
/// Callers ask before they read and count afterwards, so each may exceed the limit by one read.
package final class BufferBudget: Sendable {
    /// The bytes that one pool holds.
    package final class Share: Sendable {
        fileprivate let count: Atomic<Int> = Atomic(0)

        package init() {}

        package var bytes: Int { self.count.load(ordering: .relaxed) }
    }

    /// The share of requests that have no pool yet.
    package let unrouted: Share = Share()
    private let total: Atomic<Int> = Atomic(0)
    private let limit: Atomic<Int> = Atomic(.max)
    /// The bytes that the node's free memory allows, which may be more or less than the limit.
    private let grant: Atomic<Int> = Atomic(.max)

    package init() {}

    /// Whether a pool that holds `held` bytes may take more while `free` bytes are left.
    ///
    /// A pool gets three quarters of what the others leave, so some room always remains for the next one.
    package static func allowsGrowth(held: Int, free: Int) -> Bool { held / 3 < free }

    package var bufferedBytes: Int { self.total.load(ordering: .relaxed) }

    package func setLimit(_ bytes: Int) { self.limit.store(bytes, ordering: .relaxed) }

    package func setGrant(_ bytes: Int) { self.grant.store(bytes, ordering: .relaxed) }

    /// The bytes that are left of the grant; negative if more is buffered than the node's free memory allows.
    package var unusedGrant: Int { self.grant.load(ordering: .relaxed) - self.bufferedBytes }

    package var exceedsGrant: Bool { self.unusedGrant < 0 }

    /// Whether a pool may take memory that it can do without, for which both the limit and the grant must have room.
    package func hasOptionalRoom(for share: Share) -> Bool {
        let limit: Int = min(self.limit.load(ordering: .relaxed), self.grant.load(ordering: .relaxed))
        return Self.allowsGrowth(held: share.bytes, free: limit - self.bufferedBytes)
    }

    /// Whether a pool may take memory without which a request would fail.
    package func hasRoom(for share: Share) -> Bool {
        Self.allowsGrowth(held: share.bytes, free: self.limit.load(ordering: .relaxed) - self.bufferedBytes)
    }

    /// Counts bytes, or releases them if `bytes` is negative.
    package func add(_ bytes: Int, to share: Share) {
        guard bytes != 0 else { return }
        share.count.add(bytes, ordering: .relaxed)
        self.total.add(bytes, ordering: .relaxed)
    }
}
