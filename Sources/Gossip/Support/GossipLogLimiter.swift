import Base

/// Rate-limits log events by category, so that events an outsider can trigger do not suppress the others.
struct GossipLogLimiter: Sendable {
    private static let limitLogInterval = Duration.seconds(60)
    private static let trackedLimitsMax = 16
    private var events = EventRateLimiter(burst: 128, perSecond: 10)
    private var malformed = EventRateLimiter(burst: 4, perSecond: 0.2)
    private var limits: [String: Duration] = [:]

    /// Returns whether an event may be logged now, and counts it.
    mutating func allow(_ event: GossipLogEvent, at now: Duration) -> Bool {
        switch event {
        case .limitReached(let text):
            if let last = limits[text], now - last < Self.limitLogInterval { return false }
            if limits.count >= Self.trackedLimitsMax {
                limits = limits.filter { now - $0.value < Self.limitLogInterval }
                guard limits.count < Self.trackedLimitsMax else { return false }
            }
            limits[text] = now
            return true
        case .malformed: return malformed.allow(at: now)
        default: return events.allow(at: now)
        }
    }
}
