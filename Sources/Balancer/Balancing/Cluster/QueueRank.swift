/// Maps priorities and arrival times to ranks, by which event loops and members serve their queued requests, lowest first.
///
/// Each priority has a range of ranks, in which a request has a *position*. In arrival order, the position is the time
/// itself. Newest first, the time is mirrored into a range that no clock reaches, so a position also tells which order it
/// belongs to. Ranks and positions of type `Int` are in microseconds.
package enum QueueRank {
    package static let lastPosition: Int = 1 << 52
    private static let ranksPerPriority: Int = lastPosition + 1

    package static func nanoseconds(_ priority: QueuePriority, arrivedAt time: UInt64, isNewestFirst: Bool) -> UInt64 {
        UInt64(microseconds(priority, position: 0)) &* 1_000
            &+ (isNewestFirst ? UInt64(lastPosition) * 1_000 &- time : time)
    }

    package static func microseconds(_ priority: QueuePriority, position: Int) -> Int {
        Int(priority.rawValue) * ranksPerPriority + min(position, lastPosition)
    }

    package static func priority(of rank: Int) -> QueuePriority { QueuePriority.allCases[rank / ranksPerPriority] }

    package static func position(of rank: Int) -> Int { rank % ranksPerPriority }

    package static func isNewestFirst(_ position: Int) -> Bool { position > lastPosition / 2 }

    /// Converts a position to a clock that is `offset` microseconds ahead.
    package static func shift(_ position: Int, by offset: Int) -> Int {
        isNewestFirst(position) ? position - offset : position + offset
    }
}
