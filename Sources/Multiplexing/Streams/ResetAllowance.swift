/// Limits how many requests a client may cancel before their responses start ("rapid reset", CVE-2023-44487).
///
/// A cancelled request costs a backend as much as a completed one. Search-as-you-type pages legitimately cancel about
/// ten per second. A client that cancels thousands first has new requests rejected, which costs backends nothing, and
/// then loses its connection.
struct RapidResetLimiter {
    /// The client's status after a reset.
    enum Verdict: Equatable {
        case fine
        /// New requests are rejected for a while.
        case refusing
        /// The client keeps resetting streams, so its connection must be closed.
        case abuse
    }

    /// The sustained number of resets allowed per second.
    static let perSecond = 200

    private let most: Int
    private var left: Int
    private var second: UInt64 = 0

    /// Allows a burst of twice the stream limit, so that closing a browser tab never costs the connection.
    init(streams: Int) {
        self.most = 2 * max(128, streams)
        self.left = self.most
    }

    /// Whether new requests are currently rejected.
    mutating func isRefusing(now: UInt64) -> Bool {
        self.refill(now: now)
        return self.left < 0
    }

    /// Counts a cancelled request, or one sent while throttled.
    mutating func gaveUp(now: UInt64) -> Verdict {
        self.refill(now: now)
        self.left -= 1
        return self.left >= 0 ? .fine : self.left >= -2 * self.most ? .refusing : .abuse
    }

    mutating func waited() { if self.left < self.most { self.left += 1 } }

    private mutating func refill(now: UInt64) {
        let second = now / 1_000_000_000
        guard second != self.second else { return }
        self.second = second
        self.left = min(self.most, self.left + Self.perSecond)
    }
}
