/// Measures recurring delays on a link, as under a CPU quota, which the shortest round trip does not show.
struct StallMeter {
    private static let intervalCount: Int = 16

    /// The delay that was reached in most of the recent heartbeat intervals, which a single pause does not raise.
    private(set) var typical: Microseconds = 0
    private var peaks: [Microseconds] = Array(repeating: 0, count: intervalCount)
    private var interval: Int = 0

    mutating func record(_ delay: Microseconds) {
        peaks[interval] = max(peaks[interval], delay)
    }

    mutating func heartbeat() {
        typical = peaks.sorted()[Self.intervalCount * 3 / 8]
        interval = (interval + 1) % Self.intervalCount
        peaks[interval] = 0
    }
}
