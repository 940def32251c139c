/// How many requests may reach a second backend: a share of those that came within ten seconds, and a few whatever came.
///
/// So a pool that fails gets little more than its load, and one with little traffic can still retry; the same rule as in
/// Finagle and Linkerd.
struct RetryBudget {
    /// Seconds that count, the one that is under way included.
    static let window = 10
    /// Budgets share it until they count something.
    private static let nothing = [UInt64](repeating: 0, count: Self.window)

    private let percent: UInt64?
    private let minimum: UInt64
    /// Requests by second, modulo the window.
    private var requests = Self.nothing
    private var retries = Self.nothing
    /// The last second that was seen.
    private var second: UInt64 = 0

    /// A budget.
    ///
    /// - Parameters:
    ///   - percent: Retries for a hundred requests; nil for no bound.
    ///   - minimum: Retries within the window that are allowed without any request.
    init(percent: Int?, minimum: Int) {
        self.percent = percent.map { UInt64($0) }
        self.minimum = UInt64(minimum)
    }

    /// A request came; `now` is in nanoseconds of the monotonic clock.
    mutating func requestBegan(now: UInt64) {
        self.advance(to: now)
        self.requests[Int(self.second % UInt64(Self.window))] += 1
    }

    /// Takes one retry out of the budget; false when it is used up.
    mutating func take(now: UInt64) -> Bool {
        self.advance(to: now)
        if let percent = self.percent {
            let allowed = self.minimum + self.requests.reduce(0, +) * percent / 100
            guard self.retries.reduce(0, +) < allowed else { return false }
        }
        self.retries[Int(self.second % UInt64(Self.window))] += 1
        return true
    }

    /// Forgets the seconds that are too long ago; a time before the last one counts as that.
    private mutating func advance(to now: UInt64) {
        let second = now / 1_000_000_000
        guard second > self.second else { return }
        for step in 1...min(second - self.second, UInt64(Self.window)) {
            let place = Int((self.second + step) % UInt64(Self.window))
            self.requests[place] = 0
            self.retries[place] = 0
        }
        self.second = second
    }
}

extension RetryBudget {
    /// Retries a second that a pool may always make, as in Finagle and Linkerd.
    private static let alwaysAllowed = 10

    /// One event loop's part of a pool's budget.
    init(percent: Int?, loops: Int) {
        self.init(percent: percent, minimum: max(1, Self.alwaysAllowed * Self.window / loops))
    }
}
