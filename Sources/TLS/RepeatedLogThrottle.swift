/// Throttles log messages about ongoing problems: each is logged when it appears and then once per interval.
package struct RepeatedLogThrottle: Sendable {
    /// Seconds between repetitions of a message.
    private let intervalSeconds: Int
    /// When each reason was last logged, in Unix seconds.
    private var lastLoggedAtByReason: [String: Int] = [:]

    package init(intervalSeconds: Int) { self.intervalSeconds = intervalSeconds }

    /// Returns the error messages that are due to be logged at `now`, in Unix seconds.
    package mutating func reasonsToLog(_ reasons: [String], at now: Int) -> [String] {
        let before = self.lastLoggedAtByReason
        let due = reasons.filter { reason in
            before[reason].map { !($0..<$0 + self.intervalSeconds).contains(now) } ?? true
        }
        self.lastLoggedAtByReason = before.filter { reasons.contains($0.key) }
        for reason in due { self.lastLoggedAtByReason[reason] = now }
        return due
    }
}
