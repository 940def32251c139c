/// An anti-replay window over a sender's latest 1,024 counters (RFC 6479).
struct ReplayWindow: Sendable, Equatable {
    /// The window size.
    ///
    /// Counters older than the window count as seen.
    static let size: UInt64 = 1_024

    private var words = [UInt64](repeating: 0, count: Int(size) / 64)
    private var newest: UInt64?
    /// When the newest counter was received.
    private var movedAt: Duration?

    /// Whether a counter was not seen before; false for one that is older than the window.
    func isFresh(_ counter: UInt64) -> Bool {
        guard let newest else { return true }
        if counter > newest { return true }
        guard newest - counter < Self.size else { return false }
        let (word, bit) = Self.bitPosition(counter)
        return words[word] & bit == 0
    }

    /// Whether a counter arrives too long after a newer one for network delay to explain, which indicates a replay of a
    /// packet sent to another node.
    func isLate(_ counter: UInt64, now: Duration) -> Bool {
        guard let newest, let movedAt, counter < newest else { return false }
        return now - movedAt > Self.delayMax
    }

    /// The maximum tolerated reordering delay.
    private static let delayMax = Duration.seconds(2)

    mutating func mark(_ counter: UInt64, now: Duration? = nil) {
        if let newest, counter > newest {
            forget(from: newest + 1, count: counter - newest)
            self.newest = counter
            movedAt = now
        } else if newest == nil {
            newest = counter
            movedAt = now
        }
        let (word, bit) = Self.bitPosition(counter)
        words[word] |= bit
    }

    /// Clears the bits of the counters that the window moves onto.
    private mutating func forget(from first: UInt64, count: UInt64) {
        guard count < Self.size else {
            for index in words.indices { words[index] = 0 }
            return
        }
        for step in 0..<count {
            let (word, bit) = Self.bitPosition(first &+ step)
            words[word] &= ~bit
        }
    }

    private static func bitPosition(_ counter: UInt64) -> (word: Int, bit: UInt64) {
        let index = Int(counter % size)
        return (index / 64, 1 << UInt64(index % 64))
    }
}
