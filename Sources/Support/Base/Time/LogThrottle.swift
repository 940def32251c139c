/// Allows one log message per key and interval.
package struct LogThrottle<Key: Hashable & Sendable>: Sendable {
    private let interval: Duration
    private let maxKeys: Int
    private var loggedAt: [Key: Duration] = [:]
    private var sweptAt: Duration = .zero

    /// Creates a throttle; while `maxKeys` keys are throttled, further keys are suppressed too.
    package init(interval: Duration = .seconds(60), maxKeys: Int = .max) {
        (self.interval, self.maxKeys) = (interval, maxKeys)
    }

    package func isDue(_ key: Key, at now: Duration) -> Bool {
        self.loggedAt[key].map { self.hasExpired($0, at: now) } ?? true
    }

    /// Returns whether a message may be logged, and if so, starts its interval.
    package mutating func allow(_ key: Key, at now: Duration) -> Bool {
        guard self.isDue(key, at: now) else { return false }
        if !(self.sweptAt..<self.sweptAt + .seconds(1)).contains(now) {
            (self.loggedAt, self.sweptAt) = (self.loggedAt.filter { !self.hasExpired($0.value, at: now) }, now)
        }
        guard self.loggedAt.count < self.maxKeys else { return false }
        self.loggedAt[key] = now
        return true
    }

    /// Returns the ongoing problems that may be logged; a problem that has ended is logged at once if it returns.
    package mutating func allow(ongoing keys: [Key], at now: Duration) -> [Key] {
        self.loggedAt = self.loggedAt.filter { keys.contains($0.key) }
        return keys.filter { self.allow($0, at: now) }
    }

    /// A clock that was set back also ends an interval.
    private func hasExpired(_ start: Duration, at now: Duration) -> Bool { now < start || now - start >= self.interval }
}
