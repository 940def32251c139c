/// A token bucket that limits the rate of events.
package struct EventRateLimiter: Sendable {
    private let burst: Double
    private let perSecond: Double
    private var tokens: Double
    private var lastRefillTime = Duration.zero

    /// Creates a full bucket of `burst` tokens that refills at `perSecond`.
    package init(burst: Double, perSecond: Double) {
        self.burst = burst
        self.perSecond = perSecond
        tokens = burst
    }

    /// Takes a token and returns true if one is available; `now` is monotonic time.
    package mutating func tryAcquire(at now: Duration) -> Bool {
        if tokens < burst {
            tokens = min(burst, tokens + (now - lastRefillTime).seconds * perSecond)
        }
        lastRefillTime = now
        guard tokens >= 1 else { return false }
        tokens -= 1
        return true
    }
}

extension Duration {
    /// The duration in fractional seconds.
    package var seconds: Double {
        Double(components.seconds) + Double(components.attoseconds) * 1e-18
    }
}
