/// Combines local checks and peers' health reports to decide whether a backend is up and whether this node must check
/// it.
///
/// A few members check each backend (``CheckerAssignment``) and gossip their results. ``HealthConsensusRule`` determines the
/// state. This type stores the reports and requests local checks:
///
/// - *Regularly* if this node is a checker, no reports arrive, or no backend in the pool is up.
/// - *Immediately* if peers' reports or failing requests contradict the state.
/// - *At a short interval* if the backend is down by the peers' thresholds but not by the local one.
/// - *Twice more* if the whole pool was down and another backend has recovered.
/// - *Once* at startup, and occasionally while the backend is down, since all checkers may be wrong in the same way.
///
/// A report that a settled local result contradicts is refuted. The next candidate replaces that member as a checker
/// until its report changes. All `now` arguments are monotonic times with a common origin.
package struct ClusterHealthState: Sendable, Equatable {
    /// The timeouts and validity periods for health reports.
    package struct Timing: Sendable, Equatable {
        /// The maximum age of a report's last check.
        ///
        /// It is twice the longest gap between results (jittered interval plus timeout), so that one may be missed. One
        /// second is added for gossip, since unchanged reports are sent every second.
        package var reportTTL: Duration
        /// How long without a fresh peer report before this node checks the backend itself.
        ///
        /// New checkers start within ``CheckSchedule/maxFirstDelay`` and finish within a timeout, plus one second for
        /// gossip. So if all checkers die together, their successors start before the rest of the cluster does.
        package var reportTimeout: Duration
        /// How long this node trusts peers' reports that a backend is down before it checks the backend itself.
        ///
        /// This is ten check intervals, so that thirty nodes cause only as many checks as the three assigned members.
        package var downRecheckInterval: Duration
        /// How long after a successful local request peers' health reports cannot mark the backend down.
        ///
        /// Half a check interval, and at most a second. This does not delay detecting a dead backend, since the peers
        /// take longer to reach their failure threshold. With a threshold of 1, this node's first failed check
        /// suffices.
        package var successGracePeriod: Duration

        /// Derives the timing from a health check's unjittered interval and timeout.
        package init(interval: Duration, timeout: Duration) {
            let travel = Duration.seconds(1)
            let longest: Duration = interval + interval * CheckSchedule.jitter + timeout
            reportTTL = longest * 2 + travel
            reportTimeout = CheckSchedule.maxFirstDelay + timeout + travel
            downRecheckInterval = interval * 10
            successGracePeriod = min(interval / 2, travel)
        }
    }

    /// One member's health report on the backend, with ages instead of times, so that no common clock is needed.
    package struct Observation: Sendable, Equatable {
        /// Whether the backend is up by the member's thresholds.
        package var isUp: Bool
        /// The number of consecutive results that agree with ``isUp``, or 0 if the latest does not.
        package var streak: Int
        /// The time since the member's last check.
        package var age: Duration
        /// The time since the backend came up.
        ///
        /// Nil if it is down or no member saw it come up.
        package var upFor: Duration?

        package init(isUp: Bool, streak: Int, age: Duration, upFor: Duration? = nil) {
            self.isUp = isUp
            self.streak = streak
            self.age = age
            self.upFor = upFor
        }
    }

    package struct Change: Sendable, Equatable {
        package var transition: CheckHistory.Transition
        /// The required change to local checking.
        package var checkAction: CheckAction

        package init(transition: CheckHistory.Transition = .unchanged, checkAction: CheckAction = .unchanged) {
            self.transition = transition
            self.checkAction = checkAction
        }

        package static let none = Change()
    }

    /// An instruction for this node's health checker.
    package enum CheckAction: Sendable, Equatable {
        case unchanged
        /// Start periodic health checks, with a ``CheckHistory`` initialized to ``ClusterHealthState/state``.
        case startChecking
        /// Check at once, and begin regular checks if there were none.
        case checkNow
        /// Check again within ``CheckSchedule/fastRecheckDelay(threshold:using:)``.
        ///
        /// Returned repeatedly while the condition lasts.
        case checkSoon
        /// Stop local health checks, since other members check the backend.
        case stopChecking
    }

    /// The backend's effective health state, as used for load balancing.
    package internal(set) var state = CheckHistory.State.unchecked
    /// When a majority of the checkers first considered the backend up.
    ///
    /// Nil if it is not up or no member saw it come up.
    ///
    /// All nodes agree on it to within the gossip delay. A new checker adopts it from the reports it receives.
    package internal(set) var upSince: Duration?
    /// Whether this node has reached the backend itself, by a check or before this health check was configured.
    ///
    /// Until then the backend may be up by the others' health reports, although this node cannot reach it, for example because of a
    /// firewall.
    package internal(set) var wasReachedLocally: Bool
    /// Whether this node checks the backend.
    package internal(set) var isCheckingLocally = false
    /// Whether no backend of the pool is up.
    package internal(set) var isPoolDown = false
    /// The report timing, which a reload may change.
    package var timing: Timing
    let nodeName: String
    let isAddedAtRuntime: Bool
    /// The fresh reports in order of first arrival.
    ///
    /// There are so few that a linear search beats hashing.
    var records: [Record] = []
    /// The members eligible to health-check the backend, in order of preference.
    var checkerCandidates: [String] = []
    /// Members that appear to be faulty and so cannot be checkers.
    var faultyMembers: Set<String> = []
    /// The members whose health checks this node trusts: the first candidates that are neither faulty nor contradicted
    /// locally.
    var checkers: [String] = []
    /// When a request of this node to the backend was last known to have succeeded; nil before the first.
    package internal(set) var lastRequestSuccessAt: Duration?
    /// When the latest local health check finished, or nil before the first.
    var lastCheckAt: Duration?
    /// When the state last became up.
    var cameUpAt: Duration?
    /// The number of extra checks still due because another backend of the pool recovered.
    var pendingCheckCount = 0
    /// Whether requests have failed and no check has ended since.
    var hasRequestFailures = false
    /// Whether the last evaluation found a reason for an immediate check.
    var neededImmediateCheck = false
    /// When this node ran out of fresh, valid peer reports, or nil while it has one.
    var noPeerReportsSince: Duration?

    /// Creates the state for a backend without any reports.
    ///
    /// `state` is up for a backend that was in use before this check was configured. `isAddedAtRuntime` means that it
    /// joins a running pool, as on reload, and so comes up with its first result. At node startup it may have been up
    /// for long.
    package init(
        nodeName: String,
        timing: Timing,
        state: CheckHistory.State = .unchecked,
        isAddedAtRuntime: Bool = false,
        now: Duration
    ) {
        self.state = state
        self.nodeName = nodeName
        self.timing = timing
        self.isAddedAtRuntime = isAddedAtRuntime
        wasReachedLocally = state == .up
        cameUpAt = state == .up ? now : nil
        noPeerReportsSince = now
    }

    /// When ``tick(now:)`` is next due, if ever.
    package var nextEvaluationAt: Duration? {
        let stale = records.lazy.map { $0.checkedAt + timing.reportTTL }.min()
        // The peer report timeout matters only until this node starts its own health checks.
        let silence = isCheckingLocally ? nil : noPeerReportsSince.map { $0 + timing.reportTimeout }
        let look = isCheckingLocally || state != .down ? nil : lastCheckAt.map { $0 + timing.downRecheckInterval }
        return .earlier(stale, .earlier(silence, look))
    }

    /// Whether the backend is down by the peers' thresholds but not yet by the local one, so it can serve as a last
    /// resort.
    package var isDownOnlyByPeers: Bool { state == .down && localResult?.isUp == true }

    /// This node's report for its peers, with current ages, if it has one.
    package func localObservation(now: Duration) -> Observation? {
        index(of: nodeName).map { index in
            let record = records[index]
            return Observation(
                isUp: record.result.isUp,
                streak: record.streak,
                age: max(.zero, now - record.checkedAt),
                upFor: record.upSince.map { max(.zero, now - $0) }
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
