/// How many requests a client may give up on before anything of their answers came.
///
/// Each costs a backend as much as one that is waited for ("rapid reset", CVE-2023-44487). People who type give up most of what
/// their browser asks for, some ten times a second. A client that does it by the thousand has its requests refused first, which
/// costs backends nothing, and then loses its connection.
struct ResetAllowance {
    /// What becomes of a client that gives up.
    enum Verdict: Equatable {
        case fine
        /// Its next requests are refused for a while.
        case refusing
        /// It goes on giving up requests, and its connection is to be ended.
        case abuse
    }

    /// Requests that may be given up in a second, for as long as it likes.
    static let perSecond = 200

    private let most: Int
    private var left: Int
    private var second: UInt64 = 0

    /// Twice as many at once as may be open at a time, so that a closed page costs nobody its connection.
    init(streams: Int) {
        self.most = 2 * max(128, streams)
        self.left = self.most
    }

    /// Whether requests that come now are to be refused.
    mutating func isRefusing(now: UInt64) -> Bool {
        self.refill(now: now)
        return self.left < 0
    }

    /// A request was given up, or refused and sent all the same.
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
