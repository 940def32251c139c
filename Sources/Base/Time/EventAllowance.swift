/// A bucket of tokens: bounds how often something happens, with bursts.
package struct EventAllowance: Sendable {
    private let burst: Double
    private let perSecond: Double
    private var tokens: Double
    private var updated = Duration.zero

    /// A full bucket.
    ///
    /// - Parameters:
    ///   - burst: Tokens it holds.
    ///   - perSecond: Tokens that come back each second.
    package init(burst: Double, perSecond: Double) {
        self.burst = burst
        self.perSecond = perSecond
        tokens = burst
    }

    /// Takes a token when there is one.
    ///
    /// - Parameter now: The monotonic time.
    /// - Returns: Whether there was one.
    package mutating func allow(at now: Duration) -> Bool {
        if tokens < burst {
            tokens = min(burst, tokens + (now - updated).seconds * perSecond)
        }
        updated = now
        guard tokens >= 1 else { return false }
        tokens -= 1
        return true
    }
}

extension Duration {
    /// The duration in seconds, rounded.
    package var seconds: Double {
        Double(components.seconds) + Double(components.attoseconds) * 1e-18
    }
}
