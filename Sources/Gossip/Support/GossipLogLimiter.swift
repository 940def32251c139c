import Base

/// Rate-limits gossip log events per category, so that a flood of one, such as malformed packets, does not hide the others.
struct GossipLogLimiter: Sendable {
    private static let limitWarningInterval = Duration.seconds(60)
    private static let maxTrackedLimitWarnings = 16
    private var eventLimiter = EventRateLimiter(burst: 128, perSecond: 10)
    private var malformedPacketLimiter = EventRateLimiter(burst: 4, perSecond: 0.2)
    private var lastWarningTimeByLimitName: [String: Duration] = [:]

    /// Returns whether an event may be logged now, and counts it.
    mutating func allow(_ event: GossipLogEvent, at now: Duration) -> Bool {
        switch event {
        case .limitReached(let limit): return allowLimitWarning(limit.rawValue, at: now)
        case .clockSkew(let member): return allowLimitWarning("clock skew of \(member)", at: now)
        case .malformed: return malformedPacketLimiter.tryAcquire(at: now)
        default: return eventLimiter.tryAcquire(at: now)
        }
    }

    private mutating func allowLimitWarning(_ limitName: String, at now: Duration) -> Bool {
        if let last = lastWarningTimeByLimitName[limitName], now - last < Self.limitWarningInterval { return false }
        if lastWarningTimeByLimitName.count >= Self.maxTrackedLimitWarnings {
            lastWarningTimeByLimitName = lastWarningTimeByLimitName.filter {
                now - $0.value < Self.limitWarningInterval
            }
            guard lastWarningTimeByLimitName.count < Self.maxTrackedLimitWarnings else { return false }
        }
        lastWarningTimeByLimitName[limitName] = now
        return true
    }
}
