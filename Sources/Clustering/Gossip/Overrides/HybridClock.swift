/// The hybrid logical clock that orders overrides: the later of the wall clock and the latest observed timestamp.
///
/// Timestamps more than ``maxSkewMilliseconds`` ahead of the local wall clock are ignored, so one fast clock cannot
/// advance the others.
struct HybridClock: Sendable {
    /// How far a remote timestamp may be ahead of the local wall clock, in milliseconds.
    static let maxSkewMilliseconds: UInt64 = 3_600_000
    private var latestTimestamp = HybridTime(milliseconds: 0)

    /// Returns a timestamp later than all previous ones and than `earlier`, if given.
    mutating func nextTimestamp(wallMilliseconds: UInt64, after earlier: HybridTime?) -> HybridTime {
        let floor = HybridTime(milliseconds: min(wallMilliseconds, GossipWireFormat.maxTimestampMilliseconds))
        let timestamp = max(floor, Self.successor(of: latestTimestamp))
        // If the previous override's timestamp is ahead of this clock, return its successor so that the new override
        // wins, but do not advance the clock that far.
        if let earlier, earlier >= timestamp { return Self.successor(of: earlier) }
        latestTimestamp = timestamp
        return timestamp
    }

    /// Advances the clock to a remote timestamp, or returns false if that is too far ahead.
    mutating func observe(_ timestamp: HybridTime, wallMilliseconds: UInt64) -> Bool {
        guard timestamp.milliseconds <= wallMilliseconds &+ Self.maxSkewMilliseconds else { return false }
        latestTimestamp = max(latestTimestamp, timestamp)
        return true
    }

    private static func successor(of timestamp: HybridTime) -> HybridTime {
        timestamp.counter < .max
            ? HybridTime(milliseconds: timestamp.milliseconds, counter: timestamp.counter + 1)
            : HybridTime(milliseconds: timestamp.milliseconds.saturatingAdd(1))
    }
}

/// A hybrid logical clock timestamp (Kulkarni et al., 2014), which orders overrides across nodes.
package struct HybridTime: Hashable, Sendable, Comparable {
    /// The physical part of the timestamp, in milliseconds since 1970.
    ///
    /// It is the later of the creating node's wall clock and the latest timestamp that the node had seen.
    package var milliseconds: UInt64
    /// The logical counter that orders timestamps within the same millisecond.
    package var counter: UInt32

    package init(milliseconds: UInt64, counter: UInt32 = 0) {
        self.milliseconds = milliseconds
        self.counter = counter
    }

    package static func < (one: HybridTime, other: HybridTime) -> Bool {
        one.milliseconds == other.milliseconds
            ? one.counter < other.counter : one.milliseconds < other.milliseconds
    }
}
