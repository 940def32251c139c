/// Maps arrival times to ranks, by which event loops and members serve their queued requests, lowest first.
///
/// In arrival order, the rank is the time itself. Newest first, the time is mirrored into a range that no clock reaches,
/// so a rank also tells which order it belongs to.
package enum QueueRank {
    /// The highest rank, in microseconds.
    package static let last: Int = 1 << 52

    package static func nanoseconds(arrivedAt time: UInt64, isNewestFirst: Bool) -> UInt64 {
        isNewestFirst ? UInt64(last) * 1_000 &- time : time
    }

    package static func isNewestFirst(_ microseconds: Int) -> Bool { microseconds > last / 2 }

    /// Converts a rank to a clock that is `offset` microseconds ahead.
    package static func shift(_ microseconds: Int, by offset: Int) -> Int {
        isNewestFirst(microseconds) ? microseconds - offset : microseconds + offset
    }
}
