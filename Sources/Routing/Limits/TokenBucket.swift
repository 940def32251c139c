import ApusConfiguration

/// A token bucket whose state is one number: the moment at which it will be full again.
///
/// A request moves that moment on by the time in which a token comes. There is a token as long as the moment is not further away
/// than the bucket takes to fill up: the virtual scheduling of the generic cell rate algorithm (ITU-T I.371). Times are
/// nanoseconds of the monotonic clock.
struct TokenBucket: Sendable, Equatable {
    enum Result: Equatable {
        /// A token; the bucket will be full at this moment.
        case taken(fullAt: UInt64)
        /// None, and the next one comes in so many nanoseconds.
        case empty(wait: UInt64)
    }

    /// The longest time to fill up: longer than any configuration asks for, and short enough that sums do not overflow.
    private static let depthMax: UInt64 = 1 << 58

    /// The time in which a token comes.
    let interval: UInt64
    /// The time in which an empty bucket fills up.
    let depth: UInt64

    init(_ limit: RateLimit) {
        self.interval = max(1, limit.period.nanoseconds / UInt64(limit.requests))
        let (depth, isTooMuch) = self.interval.multipliedReportingOverflow(by: UInt64(limit.burst))
        self.depth = isTooMuch ? Self.depthMax : min(depth, Self.depthMax)
    }

    /// A bucket for so many tokens, which fills up in a minute.
    init(perMinute count: UInt64) {
        self.interval = max(1, 60_000_000_000 / count)
        self.depth = self.interval * count
    }

    /// Takes a token out of a bucket that will be full at `fullAt`; any moment that has passed means that it is full.
    func take(fullAt: UInt64, now: UInt64) -> Result {
        let next = max(fullAt, now) + self.interval
        guard next - now > self.depth else { return .taken(fullAt: next) }
        return .empty(wait: next - now - self.depth)
    }
}
