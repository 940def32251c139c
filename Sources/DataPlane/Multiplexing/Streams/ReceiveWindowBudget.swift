import Synchronization

/// A node-wide memory budget for growing HTTP/2 and HTTP/3 stream receive windows beyond their guaranteed size.
///
/// Shared by all event loops.
package final class ReceiveWindowBudget: Sendable {
    /// The node's memory limit is divided by this to get the total budget for receive windows.
    private static let memoryLimitToBudgetRatio = 16
    /// The memory that one byte of the budget can take: a stalled stream holds up to two windows of data, in buffers
    /// that may be half empty.
    private static let maxBytesPerWindowByte: Int = 4

    private let limitBytes = Atomic(0)
    private let reservedByteCounter = Atomic(0)

    /// Creates a receive window budget for a node whose memory limit is `memoryLimit` bytes.
    package init(memoryLimit: Int) { self.update(memoryLimit: memoryLimit, room: memoryLimit) }

    var reservedBytes: Int { self.reservedByteCounter.load(ordering: .relaxed) }

    /// Adapts the budget to the node's memory limit and the bytes that it has left for optional memory.
    package func update(memoryLimit: Int, room: Int) {
        self.limitBytes.store(
            min(memoryLimit / Self.memoryLimitToBudgetRatio, max(0, room) / Self.maxBytesPerWindowByte),
            ordering: .relaxed
        )
    }

    /// Grows or shrinks one stream's share of the receive window budget by a byte count in `allowedChange`, and returns that count.
    ///
    /// The target is half of the budget that other streams have not reserved, so competing streams converge on equal
    /// shares.
    func adjustReservation(_ reservation: Int, byAmountIn allowedChange: ClosedRange<Int>) -> Int {
        while true {
            let total = self.reservedBytes
            let share = max(0, self.limitBytes.load(ordering: .relaxed) - total + reservation) / 2
            let change = min(max(share - reservation, allowedChange.lowerBound), allowedChange.upperBound)
            if change == 0
                || self.reservedByteCounter.compareExchange(
                    expected: total,
                    desired: total + change,
                    ordering: .relaxed
                ).exchanged
            {
                return change
            }
        }
    }

    func release(byteCount: Int) { self.reservedByteCounter.wrappingSubtract(byteCount, ordering: .relaxed) }
}
