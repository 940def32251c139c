import ApusConfiguration

/// A token bucket whose only state is the time at which it will be full again.
///
/// Each request advances that time by one token interval, and is allowed if the time stays within one full refill of
/// now. This is GCRA's virtual scheduling (ITU-T I.371). Times are monotonic nanoseconds.
struct TokenBucket: Sendable, Equatable {
    enum Result: Equatable {
        /// A token was taken, and the bucket will be full at `fullAt`.
        case taken(fullAt: UInt64)
        /// The bucket is empty, and the next token arrives in `wait` nanoseconds.
        case empty(wait: UInt64)
    }

    /// The cap on `fullRefillNanoseconds`: above any real configuration, and low enough that sums cannot overflow.
    private static let maxFullRefillNanoseconds: UInt64 = 1 << 58

    /// The time to refill one token, in nanoseconds.
    let tokenRefillInterval: UInt64
    /// The time to refill an empty bucket, in nanoseconds.
    let fullRefillNanoseconds: UInt64

    init(_ limit: RateLimit) {
        self.tokenRefillInterval = max(1, limit.period.nanoseconds / UInt64(limit.requestsPerPeriod))
        let (fillTime, overflow) = self.tokenRefillInterval.multipliedReportingOverflow(by: UInt64(limit.burst))
        // A delayed request waits until the tokens before its own are refilled, so `max_delay` caps the bucket's size.
        let interval: UInt64 = self.tokenRefillInterval
        let cap: UInt64 = limit.maxDelay.map { $0.nanoseconds + interval } ?? Self.maxFullRefillNanoseconds
        self.fullRefillNanoseconds = overflow ? cap : min(fillTime, cap)
    }

    /// Creates a bucket of `count` tokens that refills in one minute.
    init(perMinute count: UInt64) {
        self.tokenRefillInterval = max(1, 60_000_000_000 / count)
        self.fullRefillNanoseconds = self.tokenRefillInterval * count
    }

    /// Takes a token.
    ///
    /// A `fullAt` in the past means that the bucket is full.
    func takeToken(bucketFullAt fullAt: UInt64, now: UInt64) -> Result {
        let next = max(fullAt, now) + self.tokenRefillInterval
        guard next - now > self.fullRefillNanoseconds else { return .taken(fullAt: next) }
        return .empty(wait: next - now - self.fullRefillNanoseconds)
    }
}
