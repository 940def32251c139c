import Balancing
import ClusterLimits

/// Measures how long a pool's requests hold connection slots.
///
/// Moving a slot between nodes costs round trips to the coordinator, so a node with short requests keeps a share of the
/// slots instead. The measurement includes running requests and excludes failed ones, so that a few quick responses cannot
/// take a pool of long requests out of the cluster's queue order.
struct ConnectionSlotHoldTimeMeter {
    private static let measurementWindow: Microseconds = 2_000_000
    /// The minimum number of requests per measurement window for computing their mean duration.
    ///
    /// With fewer requests, the time spent asking another member for connection slots is negligible.
    private static let minRequestsPerWindow: Int = 8

    /// The mean time for which a request held a connection slot in the last window, or 0 if there were too few
    /// requests.
    private(set) var meanHoldTime: Microseconds = 0
    private var totalsAtWindowStart: (time: Microseconds, successes: Int, nanoseconds: Int)?
    /// The total time that requests have spent in flight during the current measurement window.
    private var totalHoldTimeInWindow: Microseconds = 0
    private var sampledAt: Microseconds = 0
    /// The sums of all windows, each of which counts a fifth less than the next.
    private var decayed: (holdTime: Double, count: Double) = (0, 0)

    /// The mean hold time of about the last ten seconds, or 0 if they had fewer than three requests.
    var smoothedHoldTime: Microseconds { self.decayed.count < 3 ? 0 : Int(self.decayed.holdTime / self.decayed.count) }

    /// Starts a new measurement window, because the pool's backend list changed and its request totals are no longer
    /// comparable.
    mutating func restartMeasurementWindow() { self.totalsAtWindowStart = nil }

    mutating func sample(_ loads: some Collection<BackendLoad>, now: Microseconds) {
        self.totalHoldTimeInWindow &+= loads.reduce(0) { $0 + $1.inFlight } &* (now - self.sampledAt)
        self.sampledAt = now
        if let start = self.totalsAtWindowStart, now - start.time < Self.measurementWindow { return }
        let totals: [BackendLoad.Totals] = loads.map(\.totals)
        let successes: Int = totals.reduce(0) { $0 &+ $1.completedCount &- $1.failureCount }
        let nanoseconds: Int = totals.reduce(0) { $0 &+ $1.totalNanoseconds }
        if let start = self.totalsAtWindowStart {
            let count: Int = successes &- start.successes
            let holdTime: Microseconds = max(self.totalHoldTimeInWindow, (nanoseconds &- start.nanoseconds) / 1_000)
            self.meanHoldTime = count < Self.minRequestsPerWindow ? 0 : holdTime / count
            self.decayed = (0.8 * self.decayed.holdTime + Double(holdTime), 0.8 * self.decayed.count + Double(count))
        }
        (self.totalsAtWindowStart, self.totalHoldTimeInWindow) = ((now, successes, nanoseconds), 0)
    }
}
