import Base

/// Rate-limits log events by category, so that events an outsider can trigger do not suppress the others.
struct GossipLogLimiter: Sendable {
    private static let limitLogInterval = Duration.seconds(60)
    private static let maxTrackedLimits = 16
    private var eventLimiter = EventRateLimiter(burst: 128, perSecond: 10)
    private var malformedPacketLimiter = EventRateLimiter(burst: 4, perSecond: 0.2)
    private var lastLoggedAtByLimit: [String: Duration] = [:]

    /// Returns whether an event may be logged now, and counts it.
    mutating func allow(_ event: GossipLogEvent, at now: Duration) -> Bool {
        switch event {
        case .limitReached(let text):
            if let last = lastLoggedAtByLimit[text], now - last < Self.limitLogInterval { return false }
            if lastLoggedAtByLimit.count >= Self.maxTrackedLimits {
                lastLoggedAtByLimit = lastLoggedAtByLimit.filter { now - $0.value < Self.limitLogInterval }
                guard lastLoggedAtByLimit.count < Self.maxTrackedLimits else { return false }
            }
            lastLoggedAtByLimit[text] = now
            return true
        case .malformed: return malformedPacketLimiter.allow(at: now)
        default: return eventLimiter.allow(at: now)
        }
    }
}
