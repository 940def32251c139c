package import Base

/// Estimates the number of distinct sticky sessions in 512 bytes.
///
/// Uses linear counting with 4,096 bits, which is accurate to a few percent up to about ten thousand sessions. The
/// bitmaps of event loops and members are merged, so each session counts once.
package struct StickySessionCountEstimator: Sendable, Equatable {
    private static let bitCount = 4_096
    /// The number of sticky sessions decoded from a JSON report, which has only the estimate and not the bitmap behind it.
    private var sessionCountFromJSONReport = 0
    private var bitmapWords: [UInt64] = []

    package init() {}

    package init(reportedCount: Int) { self.sessionCountFromJSONReport = reportedCount }

    /// Records a session by its uniformly distributed hash.
    package mutating func insert(_ sessionHash: UInt64) {
        if bitmapWords.isEmpty { bitmapWords = Array(repeating: 0, count: Self.bitCount / 64) }
        bitmapWords[Int(sessionHash >> 6) % bitmapWords.count] |= 1 << (sessionHash & 63)
    }

    package func merged(with other: StickySessionCountEstimator) -> StickySessionCountEstimator {
        guard !bitmapWords.isEmpty, !other.bitmapWords.isEmpty else { return bitmapWords.isEmpty ? other : self }
        var union = self
        union.bitmapWords = zip(bitmapWords, other.bitmapWords).map { $0 | $1 }
        return union
    }

    package var estimate: Int {
        guard !bitmapWords.isEmpty else { return sessionCountFromJSONReport }
        let count = bitmapWords.reduce(0) { $0 + $1.nonzeroBitCount }
        // Each session sets one random bit. With k of n bits set, it takes n / (n - k) sessions on average to set
        // another, so sum that over the set bits.
        let keys = (0..<count).reduce(0) { $0 + Double(Self.bitCount) / Double(Self.bitCount - $1) }
        return Int(keys.rounded())
    }
}

extension StickySessionCountEstimator: BinaryPackable {
    package mutating func pack(_ packer: inout BinaryPacker) {
        var all = bitmapWords.isEmpty ? Array(repeating: 0, count: Self.bitCount / 64) : bitmapWords
        for index in all.indices { packer.packInteger(&all[index]) }
        bitmapWords = all
    }
}

/// The distinct sticky sessions of the current and previous minute.
package struct RecentStickySessions: Sendable, Equatable {
    private var currentUnixMinute: UInt32 = 0
    private var current = StickySessionCountEstimator()
    private var previous = StickySessionCountEstimator()

    package init() {}

    /// Records a sticky session by its hash.
    ///
    /// `unixSeconds` is in Unix seconds.
    package mutating func insert(_ sessionHash: UInt64, unixSeconds: UInt32) {
        rotate(to: unixSeconds / 60)
        current.insert(sessionHash)
    }

    /// Returns the sticky sessions of the current and previous minute, or nil if there were none.
    package func combinedEstimator(now: UInt32) -> StickySessionCountEstimator? {
        var copy = self
        copy.rotate(to: now / 60)
        let count = copy.current.merged(with: copy.previous)
        return count.estimate > 0 ? count : nil
    }

    private mutating func rotate(to minute: UInt32) {
        guard minute != self.currentUnixMinute else { return }
        previous = minute == self.currentUnixMinute &+ 1 ? current : StickySessionCountEstimator()
        current = StickySessionCountEstimator()
        self.currentUnixMinute = minute
    }
}
