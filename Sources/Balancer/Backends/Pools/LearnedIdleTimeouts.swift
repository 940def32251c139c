/// The idle times at which a backend has closed connections, and may do so again.
///
/// A restart looks like a timeout, so each time is only avoided: an older or younger connection is still reused, and one
/// that outlasts a time disproves it. Times are nanoseconds.
package struct LearnedIdleTimeouts: Sendable {
    /// A connection that has been idle for less is never avoided.
    package static var minIdleTime: UInt64 { 100_000_000 }
    private static let capacity: Int = 4

    private struct Timeout {
        let time: UInt64
        var closeCount: Int = 1

        /// Covers a request's way to the backend, and servers that check their timers once per second.
        var margin: UInt64 { min(1_000_000_000, self.time / 2) }
        var window: Range<UInt64> { self.time - self.margin..<self.time + self.margin }
    }

    /// In the order of their last close.
    private var timeouts: [Timeout] = []

    /// Records that the backend closed a connection after this idle time.
    package mutating func recordClose(after time: UInt64) {
        // An earlier close follows from the response, as at a server's request limit.
        guard time >= 2 * Self.minIdleTime else { return }
        self.recordOpen(after: time)
        var timeout: Timeout = Timeout(time: time)
        if let index = self.timeouts.firstIndex(where: { max($0.time, time) - min($0.time, time) < $0.margin / 4 }) {
            timeout = self.timeouts.remove(at: index)
            timeout.closeCount += 1
        } else if self.timeouts.count == Self.capacity {
            // A restart closes many connections, but none that is older than the real timeout.
            let longest: UInt64? = self.timeouts.map(\.time).max()
            let others: [Int] = self.timeouts.indices.filter { self.timeouts[$0].time != longest }
            self.timeouts.remove(at: others.min { self.timeouts[$0].closeCount < self.timeouts[$1].closeCount } ?? 0)
        }
        self.timeouts.append(timeout)
    }

    /// Records that a connection was still open after this idle time.
    package mutating func recordOpen(after time: UInt64) { self.timeouts.removeAll { $0.window.upperBound <= time } }

    /// Returns the idle time by which the backend will have closed a connection, or nil if no close is near.
    package func expectedClose(after time: UInt64) -> UInt64? {
        self.timeouts.lazy.map(\.window).filter { $0.contains(time) }.map(\.upperBound).max()
    }
}
