/// Limits retries to a percentage of the requests in the last ten seconds, plus a fixed minimum.
///
/// A failing pool therefore gets little extra load, while a low-traffic pool can still retry. Finagle and Linkerd use
/// the same rule.
struct RetryBudget {
    /// The length of the retry budget's sliding window in seconds, including the current second.
    static let windowSeconds = 10
    /// An all-zero array that retry budgets share until their first write, to save allocations.
    private static let emptyWindow = [UInt64](repeating: 0, count: Self.windowSeconds)

    private let retryPercent: UInt64?
    private let minRetriesPerWindow: UInt64
    /// A ring buffer of request counts, with one entry per second of the window.
    private var requestsBySecond = Self.emptyWindow
    private var retriesBySecond = Self.emptyWindow
    /// The most recent second of monotonic time that the window covers.
    private var latestSecond: UInt64 = 0

    /// Creates a budget.
    ///
    /// - Parameters:
    ///   - retryPercent: The retries allowed per 100 requests, or nil for no limit.
    ///   - minRetriesPerWindow: The retries allowed per window regardless of traffic.
    init(retryPercent: Int?, minRetriesPerWindow: Int) {
        self.retryPercent = retryPercent.map { UInt64($0) }
        self.minRetriesPerWindow = UInt64(minRetriesPerWindow)
    }

    /// Counts a request.
    ///
    /// `now` is monotonic time in nanoseconds.
    mutating func requestBegan(now: UInt64) {
        self.advance(to: now)
        self.requestsBySecond[Int(self.latestSecond % UInt64(Self.windowSeconds))] += 1
    }

    /// Takes one retry out of the budget; false when it is used up.
    mutating func tryConsumeRetry(now: UInt64) -> Bool {
        self.advance(to: now)
        if let percent = self.retryPercent {
            let allowed = self.minRetriesPerWindow + self.requestsBySecond.reduce(0, +) * percent / 100
            guard self.retriesBySecond.reduce(0, +) < allowed else { return false }
        }
        self.retriesBySecond[Int(self.latestSecond % UInt64(Self.windowSeconds))] += 1
        return true
    }

    /// Resets the per-second counters that have left the sliding window.
    ///
    /// A time in the past counts as the latest second.
    private mutating func advance(to now: UInt64) {
        let second = now / 1_000_000_000
        guard second > self.latestSecond else { return }
        for step in 1...min(second - self.latestSecond, UInt64(Self.windowSeconds)) {
            let index = Int((self.latestSecond + step) % UInt64(Self.windowSeconds))
            self.requestsBySecond[index] = 0
            self.retriesBySecond[index] = 0
        }
        self.latestSecond = second
    }
}

extension RetryBudget {
    /// The retries per second that a pool allows regardless of traffic, as in Finagle and Linkerd.
    private static let minRetriesPerSecond = 10

    /// Creates one event loop's share of a pool's retry budget.
    init(retryPercent: Int?, eventLoopCount: Int) {
        self.init(
            retryPercent: retryPercent,
            minRetriesPerWindow: max(1, Self.minRetriesPerSecond * Self.windowSeconds / eventLoopCount)
        )
    }
}
