/// Limits how many requests a client may cancel before their responses start ("rapid reset", CVE-2023-44487).
///
/// A cancelled request costs a backend as much as a completed one. Search-as-you-type pages legitimately cancel about
/// ten per second. A client that cancels thousands first has new requests rejected, which costs backends nothing, and
/// then loses its connection.
struct RapidResetLimiter {
    /// How to treat a client after it has reset a stream.
    enum Verdict: Equatable {
        case allowed
        /// The client has exceeded the stream reset limit, so its new requests are temporarily rejected.
        case throttled
        /// The client keeps resetting streams, so its connection must be closed.
        case abuse
    }

    /// The sustained number of resets allowed per second.
    static let resetsPerSecond = 200

    private let maxResetBurst: Int
    private var remainingResets: Int
    private var currentSecond: UInt64 = 0

    /// Allows a burst of resets of twice the stream limit, so that closing a browser tab never closes the connection.
    init(maxConcurrentStreams: Int) {
        self.maxResetBurst = 2 * max(128, maxConcurrentStreams)
        self.remainingResets = self.maxResetBurst
    }

    /// Whether new requests are currently rejected.
    mutating func isThrottled(now: UInt64) -> Bool {
        self.refill(now: now)
        return self.remainingResets < 0
    }

    /// Counts a stream that the client reset or opened while throttled, and returns whether the client exceeds the
    /// limit.
    mutating func recordReset(now: UInt64) -> Verdict {
        self.refill(now: now)
        self.remainingResets -= 1
        return self.remainingResets >= 0
            ? .allowed : self.remainingResets >= -2 * self.maxResetBurst ? .throttled : .abuse
    }

    mutating func recordCompletedRequest() {
        if self.remainingResets < self.maxResetBurst { self.remainingResets += 1 }
    }

    private mutating func refill(now: UInt64) {
        let currentSecond = now / 1_000_000_000
        guard currentSecond != self.currentSecond else { return }
        self.currentSecond = currentSecond
        self.remainingResets = min(self.maxResetBurst, self.remainingResets + Self.resetsPerSecond)
    }
}
