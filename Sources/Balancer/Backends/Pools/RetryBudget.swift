import Synchronization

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

    /// Counts requests.
    ///
    /// `now` is monotonic time in nanoseconds.
    mutating func requestBegan(now: UInt64, count: UInt64 = 1) {
        self.advance(to: now)
        self.requestsBySecond[Int(self.latestSecond % UInt64(Self.windowSeconds))] += count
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

/// A pool's retry budget, shared by all event loops.
package final class SharedRetryBudget: Sendable {
    /// The retries per second that a pool allows regardless of traffic, as in Finagle and Linkerd.
    private static let minRetriesPerSecond: Int = 10

    private let budget: Mutex<RetryBudget>
    /// The requests of the second that ``countedAt`` is in, which are counted without the lock.
    private let newRequests: Atomic<UInt64> = Atomic(0)
    private let countedAt: Atomic<UInt64> = Atomic(0)

    init(retryPercent: Int?) {
        self.budget = Mutex(
            RetryBudget(
                retryPercent: retryPercent,
                minRetriesPerWindow: Self.minRetriesPerSecond * RetryBudget.windowSeconds
            )
        )
    }

    package func requestBegan(now: UInt64) {
        if now / 1_000_000_000 > self.countedAt.load(ordering: .relaxed) / 1_000_000_000 {
            self.budget.withLock { self.addNewRequests(to: &$0, now: now) }
        }
        self.newRequests.wrappingAdd(1, ordering: .relaxed)
    }

    package func tryConsumeRetry(now: UInt64) -> Bool {
        self.budget.withLock { budget in
            self.addNewRequests(to: &budget, now: now)
            return budget.tryConsumeRetry(now: now)
        }
    }

    private func addNewRequests(to budget: inout RetryBudget, now: UInt64) {
        budget.requestBegan(
            now: self.countedAt.exchange(now, ordering: .relaxed),
            count: self.newRequests.exchange(0, ordering: .relaxed)
        )
    }
}
