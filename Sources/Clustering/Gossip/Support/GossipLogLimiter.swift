import Base

/// Rate-limits gossip log events per category, so that a flood of one, such as malformed packets, does not hide the others.
struct GossipLogLimiter: Sendable {
    private var eventLimiter = EventRateLimiter(burst: 128, perSecond: 10)
    private var malformedPacketLimiter = EventRateLimiter(burst: 4, perSecond: 0.2)
    private var warnings: LogThrottle<String> = LogThrottle(maxKeys: 16)

    /// Returns whether an event may be logged now, and counts it.
    mutating func allow(_ event: GossipLogEvent, at now: Duration) -> Bool {
        switch event {
        case .limitReached(let limit): return warnings.allow(limit.rawValue, at: now)
        case .clockSkew(let member): return warnings.allow("clock skew of \(member)", at: now)
        case .malformed: return malformedPacketLimiter.tryAcquire(at: now)
        default: return eventLimiter.tryAcquire(at: now)
        }
    }
}
