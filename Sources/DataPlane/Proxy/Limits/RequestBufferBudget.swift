import Synchronization

/// The total size of the request data buffered by all event loops.
final class RequestBufferBudget: Sendable {
    /// The node-wide total of buffered request bytes above which bodies that could be streamed are no longer buffered.
    private static let optionalBufferingLimit = 64 << 20

    private let bufferedBytes = Atomic<Int>(0)

    /// Whether the node has enough memory left to buffer request bodies that could be streamed instead.
    var hasCapacityForOptionalBuffering: Bool {
        self.bufferedBytes.load(ordering: .relaxed) < Self.optionalBufferingLimit
    }

    /// Adjusts the total of buffered request bytes by a positive or negative count.
    func adjustBufferedBytes(by delta: Int) {
        // Skip the atomic update for the common case of no buffered bytes.
        if delta != 0 { self.bufferedBytes.add(delta, ordering: .relaxed) }
    }
}
