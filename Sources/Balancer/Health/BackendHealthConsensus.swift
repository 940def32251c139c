import Base

/// Combines local checks and peers' health reports to decide whether a backend is up and whether this node must check it.
///
/// A few members, the checkers, are assigned to each backend and gossip their results. ``HealthConsensusRule``
/// determines the state. This type stores the reports and requests local checks:
///
/// - *Regularly* if this node is a checker, the pool is strict, no reports arrive, or no backend in the pool is up.
/// - *Immediately* if peers' reports or failing requests contradict the state.
/// - *Immediately, then regularly* if reports disagree with this node on whether the backend drains itself.
/// - *At a short interval* if the backend is down by the peers' thresholds but not by the local one.
/// - *Twice more* if the whole pool was down and another backend has recovered.
/// - *Once* at startup, and occasionally while the backend is down, since all checkers may be wrong in the same way.
///
/// If this node's own checks consistently contradict a member's report, the report is ignored and the next candidate
/// replaces that member as a checker until its report changes. All `now` arguments are monotonic times with a common
/// origin.
package struct BackendHealthConsensus: Sendable, Equatable {
    /// The timeouts and validity periods for health reports.
    package struct Timing: Sendable, Equatable {
        /// The time between two checks.
        var interval: Duration
        /// How long a health report stays valid after the check that produced it.
        ///
        /// It is twice the longest gap between results (jittered interval plus timeout), so that one may be missed. One
        /// second is added for gossip, since unchanged reports are sent every second.
        package var reportTTL: Duration
        /// How long this node waits for a fresh health report from a peer before it checks the backend itself.
        ///
        /// It is long enough for a newly assigned member to run its first check and gossip the result. So if all
        /// members that check a backend die, their replacements report before the whole cluster starts checking.
        package var peerReportTimeout: Duration
        /// How long this node trusts peers' reports that a backend is down before it checks the backend itself.
        ///
        /// It is ten check intervals, which keeps the extra load on the backend low even though every node runs these
        /// checks.
        package var downRecheckInterval: Duration
        /// The period after a successful local request during which peers' health reports cannot mark the backend down.
        ///
        /// It is half a check interval, capped at one second. This does not delay detecting a dead backend, since the
        /// peers take longer to reach their failure threshold. With a threshold of 1, this node's first failed check
        /// suffices.
        package var requestSuccessGracePeriod: Duration

        /// Derives the timing from a health check's unjittered interval and timeout.
        package init(interval: Duration, timeout: Duration) {
            self.interval = interval
            let travel = Duration.seconds(1)
            let longest: Duration = interval + interval * HealthCheckSchedule.jitterFraction + timeout
            reportTTL = longest * 2 + travel
            peerReportTimeout = HealthCheckSchedule.maxFirstDelay + timeout + travel
            downRecheckInterval = interval * 10
            requestSuccessGracePeriod = min(interval / 2, travel)
        }
    }

    /// One member's health report on the backend, with ages instead of times, so that no common clock is needed.
    package struct Observation: Sendable, Equatable {
        /// Whether the reporting member considers the backend up, after applying its healthy and unhealthy thresholds.
        package var isUp: Bool
        /// The number of consecutive results that agree with ``isUp``, or 0 if the latest does not.
        package var consecutiveResults: Int
        /// The time since the member's last check.
        package var age: Duration
        /// The time since the backend came up.
        ///
        /// Nil if it is down or no member saw it come up.
        package var upFor: Duration?
        /// The age of the backend's own drain; nil if it does not drain itself.
        package var drainingFor: Duration?

        package init(
            isUp: Bool,
            consecutiveResults: Int,
            age: Duration,
            upFor: Duration? = nil,
            drainingFor: Duration? = nil
        ) {
            self.isUp = isUp
            self.consecutiveResults = consecutiveResults
            self.age = age
            self.upFor = upFor
            self.drainingFor = drainingFor
        }
    }

    package struct Change: Sendable, Equatable {
        package var transition: HealthCheckHistory.Transition
        /// The action that this node's health checker must take for the backend.
        package var checkAction: CheckAction

        package init(transition: HealthCheckHistory.Transition = .unchanged, checkAction: CheckAction = .unchanged) {
            self.transition = transition
            self.checkAction = checkAction
        }

        package static let none = Change()
    }

    /// An instruction for this node's health checker.
    package enum CheckAction: Sendable, Equatable {
        case unchanged
        /// Start periodic health checks, with a ``HealthCheckHistory`` initialized to ``BackendHealthConsensus/state``.
        case startChecking
        /// Run a health check now, and start periodic checks if they are not running.
        case checkNow
        /// Run the next health check early, because peers report the backend down but the local failure threshold is not reached.
        ///
        /// Returned repeatedly while that is the case.
        case checkSoon
        /// Stop local health checks, since other members check the backend.
        case stopChecking
    }

    /// The backend's effective health state, as used for load balancing.
    package internal(set) var state = HealthCheckHistory.State.unchecked
    /// When a majority of the checkers first considered the backend up.
    ///
    /// Nil if it is not up or no member saw it come up.
    ///
    /// All nodes agree on it to within the gossip delay. A new checker adopts it from the reports it receives.
    package internal(set) var upSince: Duration?
    /// Whether the backend has passed a health check from this node, or was already in service when the check was configured.
    ///
    /// Until then, peers' reports may mark the backend up even though this node cannot reach it, for example because of
    /// a firewall.
    package internal(set) var hasLocalNodeReachedBackend: Bool
    /// Whether this node checks the backend.
    package internal(set) var isCheckingLocally = false
    /// Whether this node checks the backend even if other members do.
    package var alwaysChecks: Bool = false
    /// Whether earlier results were discarded, and only this node's next check can decide the state.
    package internal(set) var isRechecking: Bool = false
    /// Whether no backend of the pool is up.
    package internal(set) var isPoolDown = false
    /// The timeouts and lifetimes of health reports, which a configuration reload may change.
    package var timing: Timing
    let nodeName: String
    let isAddedAtRuntime: Bool
    /// The members' unexpired health reports, in order of first arrival.
    ///
    /// There are so few that a linear search beats hashing.
    var storedReports: [StoredReport] = []
    /// The members eligible to health-check the backend, in order of preference.
    var membersEligibleToHealthCheck: [String] = []
    /// The members whose health checks are not trusted, because they report most backends down that this node sees as up.
    var faultyMembers: Set<String> = []
    /// The members whose health checks this node trusts: the highest-ranked ones that are not faulty and whose reports
    /// no local check has contradicted.
    var healthCheckingMemberNames: [String] = []
    /// When a request of this node to the backend was last known to have succeeded; nil before the first.
    package internal(set) var lastRequestSuccessAt: Duration?
    /// When the latest local health check finished, or nil before the first.
    var lastCheckAt: Duration?
    /// When the backend's health state last changed to up.
    var lastTransitionToUpAt: Duration?
    /// The number of extra health checks still to run on this down backend after another backend of the pool recovered.
    var remainingExtraHealthChecks = 0
    /// Whether requests to the backend have failed since the last local health check finished.
    var hasRequestFailedSinceLastCheck = false
    /// Whether the last evaluation of the backend's health called for an immediate local health check.
    var didRequestImmediateHealthCheck = false
    /// Since when this node has had no fresh, valid health report from any peer, or nil while it has one.
    var noPeerReportsSince: Duration?
    /// Nil unless the health check has drain statuses.
    @Boxed var drainTracker: DrainTracker?

    /// Creates the state for a backend that has no health reports yet.
    ///
    /// Pass up as `state` if the backend was serving before this check was configured. If `isAddedAtRuntime` is set, as
    /// on reload, the backend's uptime starts at its first passing check. Otherwise it may have been up long before
    /// this node started.
    package init(
        nodeName: String,
        timing: Timing,
        state: HealthCheckHistory.State = .unchecked,
        isAddedAtRuntime: Bool = false,
        now: Duration
    ) {
        self.state = state
        self.nodeName = nodeName
        self.timing = timing
        self.isAddedAtRuntime = isAddedAtRuntime
        hasLocalNodeReachedBackend = state == .up
        lastTransitionToUpAt = state == .up ? now : nil
        noPeerReportsSince = now
    }

    /// When the backend's health must next be re-evaluated because a report expires or a local check becomes due, if ever.
    package var nextEvaluationAt: Duration? {
        let stale = storedReports.lazy.map { $0.checkedAt + timing.reportTTL }.min()
        // A node that already checks the backend itself needs no timeout for missing peer reports.
        let silence = isCheckingLocally ? nil : noPeerReportsSince.map { $0 + timing.peerReportTimeout }
        let look = isCheckingLocally || state != .down ? nil : lastCheckAt.map { $0 + timing.downRecheckInterval }
        return .earlier(stale, .earlier(silence, look))
    }

    /// Whether peers have marked the backend down while this node's own checks still consider it up.
    ///
    /// Such a backend can serve as a last resort.
    package var isDownOnlyByPeerReports: Bool { state == .down && localCheckResult?.isUp == true }

    /// Returns this node's health report on the backend for sending to peers, with ages relative to `now`, or nil if it
    /// has none.
    package func localObservation(now: Duration) -> Observation? {
        indexOfReport(fromMember: nodeName).map { index in
            let record = storedReports[index]
            return Observation(
                isUp: record.result.isUp,
                consecutiveResults: record.streak,
                age: max(.zero, now - record.checkedAt),
                upFor: record.upSince.map { max(.zero, now - $0) },
                drainingFor: selfDrain.map { max(.zero, now - $0.since) }
            )
        }
    }
}

extension Duration? {
    /// The earlier of two optional times.
    ///
    /// It does not allocate, since it runs for each backend of large pools.
    package static func earlier(_ first: Duration?, _ second: Duration?) -> Duration? {
        guard let first, let second else { return first ?? second }
        return Swift.min(first, second)
    }
}
