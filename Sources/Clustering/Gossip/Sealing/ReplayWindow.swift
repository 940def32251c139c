/// An anti-replay window over a sender's latest 1,024 counters (RFC 6479).
struct ReplayWindow: Sendable, Equatable {
    /// The number of packet counters that the replay window covers.
    ///
    /// Older counters are treated as replays.
    static let size: UInt64 = 1_024

    private var bitmap = [UInt64](repeating: 0, count: Int(size) / 64)
    private var highestCounter: UInt64?
    /// When the newest counter was received.
    private var lastAdvancedAt: Duration?

    /// Whether a counter was not seen before; false for one that is older than the window.
    func isFresh(_ counter: UInt64) -> Bool {
        guard let highestCounter else { return true }
        if counter > highestCounter { return true }
        guard highestCounter - counter < Self.size else { return false }
        let (word, bit) = Self.bitPosition(counter)
        return bitmap[word] & bit == 0
    }

    /// Whether a packet arrived too long after a higher-numbered one to be explained by network reordering.
    ///
    /// It may have been captured on its way to another node and replayed here, where its counter has not been seen yet.
    func arrivedTooLateToBeReordered(_ counter: UInt64, now: Duration) -> Bool {
        guard let highestCounter, let lastAdvancedAt, counter < highestCounter else { return false }
        return now - lastAdvancedAt > Self.maxReorderDelay
    }

    /// How late an out-of-order packet may arrive and still be accepted.
    private static let maxReorderDelay = Duration.seconds(2)

    mutating func markSeen(_ counter: UInt64, now: Duration? = nil) {
        if let highestCounter, counter > highestCounter {
            clearBits(from: highestCounter + 1, count: counter - highestCounter)
            self.highestCounter = counter
            lastAdvancedAt = now
        } else if highestCounter == nil {
            highestCounter = counter
            lastAdvancedAt = now
        }
        let (word, bit) = Self.bitPosition(counter)
        bitmap[word] |= bit
    }

    /// Clears the bitmap entries for the counters that enter the replay window as it advances.
    private mutating func clearBits(from first: UInt64, count: UInt64) {
        guard count < Self.size else {
            for index in bitmap.indices { bitmap[index] = 0 }
            return
        }
        for step in 0..<count {
            let (word, bit) = Self.bitPosition(first &+ step)
            bitmap[word] &= ~bit
        }
    }

    private static func bitPosition(_ counter: UInt64) -> (word: Int, bit: UInt64) {
        let index = Int(counter % size)
        return (index / 64, 1 << UInt64(index % 64))
    }
}
