/// A token bucket that caps the rate of packets or wakeups.
package struct SendBudget: Sendable {
    /// The time it takes to refill one token, which sets the maximum sustained rate.
    package var tokenRefillInterval: Microseconds
    private let burst: Int
    /// The time at which the token bucket will be full again.
    private var bucketFullAt: Microseconds = 0

    package init(interval: Microseconds, burst: Int) {
        (self.tokenRefillInterval, self.burst) = (interval, burst)
    }

    /// The earliest time at which ``tryTakeToken(now:)`` succeeds.
    package var nextTokenAt: Microseconds { bucketFullAt - (burst - 1) * tokenRefillInterval }

    /// The earliest time at which the token bucket is half full.
    var bucketHalfFullAt: Microseconds { bucketFullAt - burst / 2 * tokenRefillInterval }

    /// Takes one token, or returns false if there is none.
    package mutating func tryTakeToken(now: Microseconds) -> Bool {
        guard now >= nextTokenAt else { return false }
        bucketFullAt = max(bucketFullAt, now) + tokenRefillInterval
        return true
    }
}
