import Base

/// A drain that a backend has requested in its response to a health check.
package struct SelfDrain: Sendable, Equatable {
    /// The time from which the drain's deadlines run.
    package var since: Duration
    /// The status of the response; nil while only other members have seen it.
    package var status: Int?

    package var reason: String { "health check: \(status.map { "\($0)" } ?? "reported by other members")" }
}

/// Tracks whether a backend that is up drains itself.
///
/// As with failures, the members' reports trigger checks, and this node's own check decides.
extension BackendHealthConsensus {
    /// How much older a reported drain must be to be adopted, since network delays blur its age.
    private static let drainAgeTolerance: Duration = .milliseconds(100)

    struct DrainTracker: Sendable, Equatable {
        var current: SelfDrain?
        /// The earliest start to adopt from reports, which may still describe an earlier drain.
        var earliestStart: Duration?
        /// When passing checks last ended a drain.
        var returnedAt: Duration?
        /// When a report last triggered an immediate check.
        var triggeredCheckAt: Duration?
        var wasDownBeforeRecheck: Bool = false
    }

    /// The backend's own drain, which is kept during a recheck.
    package var selfDrain: SelfDrain? { drainTracker?.current }

    /// Whether a drain status now drains the backend, rather than counting as a failure.
    ///
    /// A backend that is down stays down, because a starting application server may respond to everything with 404.
    package var acceptsDrainStatus: Bool {
        if state == .down || isRechecking && drainTracker?.wasDownBeforeRecheck == true { return false }
        if state == .up, hasLocalNodeReachedBackend { return true }
        let votes: [StoredReport] = Self.reportsThatDecideState(among: peerReports)
        return votes.count { !$0.result.isUp } * 2 <= votes.count
    }

    /// Lets the backend drain itself, and continues the drain that a previously configured check found.
    package mutating func allowSelfDrain(continuing previous: BackendHealthConsensus? = nil) {
        drainTracker = previous?.drainTracker ?? DrainTracker()
    }

    /// Restarts the deadlines of the backend's own drain.
    package mutating func restartSelfDrain(now: Duration) {
        drainTracker?.current?.since = now
        drainTracker?.earliestStart = now
    }

    /// Starts or ends the drain after a local check; call it before updating ``lastCheckAt``.
    mutating func recordDrainResult(_ history: HealthCheckHistory, now: Duration) {
        if let status = history.drainStatus {
            let drain: SelfDrain = SelfDrain(since: selfDrain?.since ?? now, status: status)
            drainTracker?.current = drain
            return
        }
        guard selfDrain != nil, history.lastCheckPassed else { return }
        let votes: [StoredReport] = Self.reportsThatDecideState(among: peerReports)
        let passing: Int = votes.count { $0.result.isUp && $0.result.lastCheckPassed && $0.drainingSince == nil }
        guard lastCheckAt == nil || history.hasEnoughPasses || passing * 2 > checkerCount(with: votes) else { return }
        endSelfDrain(now: now)
        drainTracker?.returnedAt = now
        lastTransitionToUpAt = now
        if let index = indexOfReport(fromMember: nodeName) { storedReports[index].upSince = now }
    }

    /// Brings the drain in line with the health state, and adopts the greatest age that the members report.
    mutating func updateSelfDrain(_ reports: [StoredReport], now: Duration) {
        guard let tracker = drainTracker, state != .unchecked else { return }
        guard state == .up else { return endSelfDrain(now: now) }
        let reported: Duration? = reports.lazy.compactMap(\.drainingSince).min().map {
            max($0, tracker.earliestStart ?? $0)
        }
        // Until its first check, a node follows the reports.
        if !hasLocalNodeReachedBackend, !reports.isEmpty, (reported == nil) != (tracker.current == nil) {
            drainTracker?.current = reported.map { SelfDrain(since: $0) }
        } else if let reported, let drain = tracker.current, reported < drain.since - Self.drainAgeTolerance {
            drainTracker?.current?.since = reported
        }
        // Slow start must not wait until most checkers have seen the drain end.
        if let returnedAt = tracker.returnedAt { upSince = max(upSince ?? returnedAt, returnedAt) }
    }

    /// Whether a triggered check is pending, or a checker disagrees on whether the backend drains itself.
    var isSelfDrainDisputed: Bool {
        guard let tracker = drainTracker else { return false }
        if let triggeredAt = tracker.triggeredCheckAt, let lastCheckAt, lastCheckAt < triggeredAt { return true }
        return Self.reportsThatDecideState(among: peerReports).contains(where: disputesSelfDrain)
    }

    /// Returns whether a report starts or ends a drain that this node must check at once.
    mutating func triggerDrainCheck(for report: StoredReport, replacing earlier: StoredReport?, now: Duration) -> Bool {
        guard let tracker = drainTracker, disputesSelfDrain(report), earlier.map(disputesSelfDrain) != true,
            tracker.triggeredCheckAt.map({ now - $0 >= timing.interval }) ?? true
        else { return false }
        drainTracker?.triggeredCheckAt = now
        return true
    }

    private func disputesSelfDrain(_ report: StoredReport) -> Bool {
        state == .up && report.result.isUp && (report.drainingSince == nil) != (selfDrain == nil)
    }

    private mutating func endSelfDrain(now: Duration) {
        guard selfDrain != nil else { return }
        drainTracker?.current = nil
        drainTracker?.earliestStart = now
    }
}
