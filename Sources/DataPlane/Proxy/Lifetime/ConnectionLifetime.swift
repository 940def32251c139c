import ApusConfiguration

/// The age and request count of an HTTP client connection, which determine when the node closes it gracefully.
///
/// The node sends `Connection: close` or GOAWAY. The client then reconnects through the layer 4 load balancer in front
/// of Apus, possibly to another host. All times are monotonic nanoseconds.
struct ConnectionLifetime {
    /// A listener's limits on each connection; `.max` means unlimited.
    struct Limits {
        let age: UInt64
        let requests: UInt32

        init(_ limits: Listener.Limits) {
            self.age = limits.maxConnectionAge?.nanoseconds ?? .max
            self.requests = limits.requestsPerConnection.map { UInt32(clamping: $0) } ?? .max
        }
    }

    /// The minimum age in nanoseconds at which a drain closes a connection, so that clients do not reconnect in a tight
    /// loop.
    private static let minAgeToCloseDuringDrain: UInt64 = 1_000_000_000
    /// The nanoseconds for which a client connection counts as active after a request begins.
    private static let activePeriodAfterRequest: UInt64 = 10_000_000_000

    private let openedAt: UInt64
    private var lastRequestAt: UInt64 = 0
    private var requestCount: UInt32 = 0
    /// A random fraction, in units of 1/65,536, that keeps connections from all closing at the same time.
    private let closeTimeJitter: UInt16
    var isMarkedForClose = false

    init(openedAt: UInt64 = 0, random: UInt64 = 0) {
        self.openedAt = openedAt
        self.closeTimeJitter = UInt16(truncatingIfNeeded: random)
    }

    var hasServedRequest: Bool { self.requestCount > 0 }

    /// Counts a request, and marks the connection for graceful close if it has reached its age or request limit.
    mutating func requestBegan(limits: Limits, now: UInt64) {
        self.lastRequestAt = now
        if self.requestCount < .max - 1 { self.requestCount += 1 }
        if self.requestCount >= limits.requests || self.isExpired(limits: limits, now: now) {
            self.isMarkedForClose = true
        }
    }

    /// Whether the connection has reached the maximum age, which jitter shortens by up to a fifth.
    func isExpired(limits: Limits, now: UInt64) -> Bool {
        limits.age != .max && now >= self.openedAt + limits.age - self.scaledByJitter(limits.age / 5)
    }

    /// Whether this connection's randomly assigned close time within the drain `drainWindow` has passed.
    func isDueToClose(drainStartedAt: UInt64, drainWindow: UInt64, now: UInt64) -> Bool {
        now >= max(drainStartedAt, self.openedAt) + self.scaledByJitter(drainWindow)
            && now >= self.openedAt + Self.minAgeToCloseDuringDrain
    }

    func hasRecentRequest(now: UInt64) -> Bool {
        self.hasServedRequest && now < self.lastRequestAt + Self.activePeriodAfterRequest
    }

    private func scaledByJitter(_ duration: UInt64) -> UInt64 { (duration >> 16) * UInt64(self.closeTimeJitter) }
}
