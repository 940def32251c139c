import Synchronization

/// The total size of the request data buffered by all event loops.
final class RequestBufferBudget: Sendable {
    /// Above this total, bodies that could be streamed are no longer buffered.
    private static let optionalBufferingLimit = 64 << 20

    private let bytes = Atomic<Int>(0)

    /// Whether optional body buffering is allowed.
    var allowsOptionalBuffering: Bool { self.bytes.load(ordering: .relaxed) < Self.optionalBufferingLimit }

    /// Adjusts the total of buffered request bytes by a positive or negative count.
    func adjust(by count: Int) {
        // Skip the atomic update for the common case of no buffered bytes.
        if count != 0 { self.bytes.add(count, ordering: .relaxed) }
    }
}
