import Synchronization

/// The total size of the request data buffered by all event loops.
final class RequestBufferBudget: Sendable {
    /// Above this total, bodies that could be streamed are no longer buffered.
    private static let optionalBufferingLimit = 64 << 20

    private let bytes = Atomic<Int>(0)

    /// Whether optional body buffering is allowed.
    var hasRoom: Bool { self.bytes.load(ordering: .relaxed) < Self.optionalBufferingLimit }

    /// Adds to or subtracts from the total.
    func adjust(by count: Int) {
        // Most requests buffer nothing.
        if count != 0 { self.bytes.add(count, ordering: .relaxed) }
    }
}
