/// Enforces a minimum average transfer rate over the time spent waiting for the client.
///
/// Otherwise a client that trickles bytes could hold a connection and a backend forever.
struct MinimumTransferRateTracker {
    /// The minimum rate in bytes per second.
    private let minBytesPerSecond: UInt64
    /// The nanoseconds of waiting for the client that are allowed before the minimum rate applies.
    private let gracePeriod: UInt64
    /// The total nanoseconds spent waiting, excluding the current wait.
    private var waitedNanoseconds: UInt64 = 0
    /// When the current wait for the client began, in monotonic nanoseconds, or nil if not waiting.
    private var waitStartedAt: UInt64?

    init(minBytesPerSecond: UInt64, gracePeriod: UInt64) {
        self.minBytesPerSecond = minBytesPerSecond
        self.gracePeriod = gracePeriod
    }

    /// Stops counting time against the client's minimum transfer rate, because the client has made progress.
    mutating func endWaitingForClient(now: UInt64) {
        if let waitStartedAt = self.waitStartedAt { self.waitedNanoseconds &+= now &- waitStartedAt }
        self.waitStartedAt = nil
    }

    /// Starts the clock when the exchange is blocked only on the client.
    mutating func beginWaitingForClient(now: UInt64) {
        self.waitStartedAt = self.waitStartedAt ?? now
    }

    /// Whether transferring `transferredBytes` in the time waited is below the minimum rate.
    func isTooSlow(transferredBytes: UInt64) -> Bool {
        guard self.waitedNanoseconds > self.gracePeriod else { return false }
        return Double(transferredBytes) < Double(self.waitedNanoseconds - self.gracePeriod) / 1e9
            * Double(self.minBytesPerSecond)
    }
}
