import Synchronization

/// The memory that the kernel's TCP buffers may still take under the process's memory limit.
///
/// Each measurement begins a period. Buffers can fill much faster than that, so a socket that transfers data claims its
/// buffer's whole size once per period. Claims end with the period, when the next measurement shows what is really held.
/// Shared by all event loops.
package final class SocketBufferBudget: Sendable {
    /// The fraction of the unclaimed bytes that one buffer may take.
    private static let shareDivisor: Int = 8
    private static let unlimited: Int = .max / 2

    private let unclaimedBytes: Atomic<Int> = Atomic(SocketBufferBudget.unlimited)
    private let hasLimit: Atomic<Bool> = Atomic(false)
    private let periodCount: Atomic<UInt16> = Atomic(0)

    package init() {}

    var isLimited: Bool { self.hasLimit.load(ordering: .relaxed) }

    var period: UInt16 { self.periodCount.load(ordering: .relaxed) }

    /// Begins a period in which sockets may claim this many bytes; nil lifts the limit.
    package func renew(bytes: Int?) {
        self.unclaimedBytes.store(bytes ?? Self.unlimited, ordering: .relaxed)
        self.hasLimit.store(bytes != nil, ordering: .relaxed)
        self.periodCount.wrappingAdd(1, ordering: .relaxed)
    }

    /// Returns the largest size for a buffer that has claimed `claimed` bytes in this period.
    func share(claimed: Int) -> Int {
        max(claimed, (self.unclaimedBytes.load(ordering: .relaxed) + claimed) / Self.shareDivisor)
    }

    func claim(_ bytes: Int) { self.unclaimedBytes.subtract(bytes, ordering: .relaxed) }
}
