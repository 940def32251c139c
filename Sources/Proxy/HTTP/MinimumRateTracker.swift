/// Enforces a minimum average transfer rate over the time spent waiting for the client.
///
/// Otherwise a client that trickles bytes could hold a connection and a backend forever.
struct MinimumRateTracker {
    /// The minimum rate in bytes per second.
    private let rate: UInt64
    /// The initial grace period in nanoseconds.
    private let gracePeriod: UInt64
    /// The total nanoseconds spent waiting, excluding the current wait.
    private var waitedNanoseconds: UInt64 = 0
    /// The start of the current wait, or nil if not waiting.
    private var waitStart: UInt64?

    init(rate: UInt64, gracePeriod: UInt64) {
        self.rate = rate
        self.gracePeriod = gracePeriod
    }

    /// Stops the clock when the client makes progress.
    mutating func endWaitingForClient(now: UInt64) {
        if let waitStart = self.waitStart { self.waitedNanoseconds &+= now &- waitStart }
        self.waitStart = nil
    }

    /// Starts the clock when the exchange is blocked only on the client.
    mutating func beginWaitingForClient(now: UInt64) {
        self.waitStart = self.waitStart ?? now
    }

    /// Whether transferring `bytes` in the time waited is below the minimum rate.
    func isTooSlow(bytes: UInt64) -> Bool {
        guard self.waitedNanoseconds > self.gracePeriod else { return false }
        return Double(bytes) < Double(self.waitedNanoseconds - self.gracePeriod) / 1e9 * Double(self.rate)
    }
}
