/// Times a node's load reports by the wall clock, so that members with synchronized clocks send them together.
///
/// A receiver then wakes once for several reports, and waking costs more than a report does. Nothing else depends on
/// the clocks, since reports are valid in any order.
struct ReportSchedule {
    private let intervalMilliseconds: UInt64
    private let relayOffset: UInt64

    /// `relayOffset` is a random number, which shifts the reports in a cluster with relays.
    init(interval: Duration, relayOffset: UInt64) {
        self.intervalMilliseconds = UInt64(max(1, (interval / .milliseconds(1)).rounded()))
        self.relayOffset = relayOffset % self.intervalMilliseconds
    }

    /// Returns the time until the next report: at most an interval, and at least half of one for steady request rates.
    ///
    /// A relay forwards reports together with its own, so it would hold aligned ones for a whole interval.
    func delay(wallMilliseconds: UInt64, usesRelays: Bool) -> Duration {
        let elapsed: UInt64 = (wallMilliseconds &+ (usesRelays ? self.relayOffset : 0)) % self.intervalMilliseconds
        return .milliseconds(self.intervalMilliseconds - min(elapsed, self.intervalMilliseconds / 2))
    }
}
