/// Limits how many requests a client may cancel before their responses start ("rapid reset", CVE-2023-44487).
///
/// A cancelled request costs a backend as much as a completed one. Search-as-you-type pages legitimately cancel about
/// ten per second. A client that cancels thousands first has new requests rejected, which costs backends nothing, and
/// then loses its connection.
struct RapidResetLimiter {
    /// The client's status after a reset.
    enum Verdict: Equatable {
        case allowed
        /// New requests are rejected for a while.
        case throttled
        /// The client keeps resetting streams, so its connection must be closed.
        case abuse
    }

    /// The sustained number of resets allowed per second.
    static let resetsPerSecond = 200

    private let burst: Int
    private var remainingResets: Int
    private var currentSecond: UInt64 = 0

    /// Allows a burst of resets of twice the stream limit, so that closing a browser tab never closes the connection.
    init(streams: Int) {
        self.burst = 2 * max(128, streams)
        self.remainingResets = self.burst
    }

    /// Whether new requests are currently rejected.
    mutating func isThrottled(now: UInt64) -> Bool {
        self.refill(now: now)
        return self.remainingResets < 0
    }

    /// Counts a cancelled request, or one sent while throttled.
    mutating func recordReset(now: UInt64) -> Verdict {
        self.refill(now: now)
        self.remainingResets -= 1
        return self.remainingResets >= 0 ? .allowed : self.remainingResets >= -2 * self.burst ? .throttled : .abuse
    }

    mutating func recordCompletion() { if self.remainingResets < self.burst { self.remainingResets += 1 } }

    private mutating func refill(now: UInt64) {
        let currentSecond = now / 1_000_000_000
        guard currentSecond != self.currentSecond else { return }
        self.currentSecond = currentSecond
        self.remainingResets = min(self.burst, self.remainingResets + Self.resetsPerSecond)
    }
}
