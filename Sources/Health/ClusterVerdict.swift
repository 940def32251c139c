/// Decides on one node whether a backend is up and whether the node must check it itself, from own checks and others' findings.
///
/// A few members check each backend (``CheckerAssignment``) and send their results to the others. ``HealthRule`` decides about
/// the state; this type stores the opinions and makes the node check the backend itself when that is necessary:
///
/// - *Regularly* when it is one of the checkers, when it receives no opinions, and while no backend of the pool is up.
/// - *At once* when others' findings, or failing requests, contradict the state.
/// - *Soon again* when the backend is down by the others' thresholds but not by this node's own.
/// - *Twice more* when all backends of the pool were down and another one has come back.
/// - *Once* at the start, and now and then while a backend is down, since all checkers may be wrong in the same way.
///
/// An opinion that a settled result of this node's own checks contradicts is refuted. Its member is then no checker of this
/// backend until it changes its opinion; the next member in order takes its place.
package struct ClusterVerdict: Sendable, Equatable {
    /// How old an opinion may be, and how long to wait for one.
    package struct Timing: Sendable, Equatable {
        /// Opinions whose last check is longer ago than this do not count.
        ///
        /// Twice the longest time between two results (an interval with its jitter, and a timeout), so that one result may be
        /// missing. One second is added for the transfer, since unchanged opinions are sent every second.
        package var freshFor: Duration
        /// The time without any recent opinion of another member after which this node checks the backend itself.
        ///
        /// New checkers begin within ``CheckSchedule/firstWithin`` and have a result within a timeout; one second is added for
        /// the transfer. So when all checkers of a backend die together, their successors begin first, and not the whole cluster
        /// at once.
        package var patience: Duration
        /// How long this node relies on others' opinions that a backend is down, before it checks that itself.
        ///
        /// Ten intervals: thirty nodes that check so rarely cause as many checks as the three checkers.
        package var trust: Duration
        /// How long after a successful request the others' opinions cannot take the backend out of use.
        ///
        /// Half an interval, and at most a second. This does not delay taking out a backend that dies: its checkers need longer
        /// from the first failed check to the one that reaches their threshold. With a threshold of 1, this node's own first
        /// failed check is enough.
        package var proof: Duration

        /// The times for a health check.
        ///
        /// - Parameters:
        ///   - interval: Between two checks of one backend, before jitter.
        ///   - timeout: For one check.
        package init(interval: Duration, timeout: Duration) {
            let travel = Duration.seconds(1)
            let longest: Duration = interval + interval * CheckSchedule.jitter + timeout
            freshFor = longest * 2 + travel
            patience = CheckSchedule.firstWithin + timeout + travel
            trust = interval * 10
            proof = min(interval / 2, travel)
        }
    }

    /// One member's opinion on the backend, with ages instead of times, so that no common clock is needed.
    package struct Observation: Sendable, Equatable {
        /// Whether the backend is up by the member's thresholds.
        package var isUp: Bool
        /// Results in a row that agree with ``isUp``; 0 when the latest does not.
        package var streak: Int
        /// Time since the member's last check of it.
        package var age: Duration
        /// Time since it came up; nil when it is down, or nobody saw it come up.
        package var upFor: Duration?

        package init(isUp: Bool, streak: Int, age: Duration, upFor: Duration? = nil) {
            self.isUp = isUp
            self.streak = streak
            self.age = age
            self.upFor = upFor
        }
    }

    package struct Change: Sendable, Equatable {
        package var verdict: CheckHistory.Transition
        /// The change of this node's own checks.
        package var checks: Checks

        package init(verdict: CheckHistory.Transition = .unchanged, checks: Checks = .unchanged) {
            self.verdict = verdict
            self.checks = checks
        }

        package static let none = Change()
    }

    /// What to do about this node's own checks.
    package enum Checks: Sendable, Equatable {
        case unchanged
        /// Begin to check, with a ``CheckHistory`` that begins with ``ClusterVerdict/state``.
        case begin
        /// Check at once, and begin regular checks if there were none.
        case now
        /// Check again within ``CheckSchedule/soonDelay(threshold:using:)``, or earlier if that is due. Repeated while it holds.
        case soon
        /// Stop checking, since others do it.
        case end
    }

    /// Members whose opinions are kept, at most; several times as many as check one backend.
    package static let observersMax = 16

    /// The state that balancing uses.
    package internal(set) var state = CheckHistory.State.unchecked
    /// When the backend came up; nil when it is not up, or nobody saw it come up.
    ///
    /// All nodes agree on it, to within the time that opinions take to spread.
    ///
    /// It is the moment at which a majority of its checkers counted it as up. A new checker takes it over from the opinions it
    /// received.
    package internal(set) var upSince: Duration?
    /// Whether this node has reached the backend itself, by a check or before this health check was configured.
    ///
    /// Until then the backend may be up by the others' opinions, although this node cannot reach it, for example because of a
    /// firewall.
    package internal(set) var isReached: Bool
    /// Whether this node checks the backend.
    package internal(set) var isChecking = false
    /// Whether no backend of the pool is up.
    package internal(set) var isNeeded = false
    /// How old an opinion may be, and how long to wait for one; a reload may change it.
    package var timing: Timing
    let own: String
    let isAdded: Bool
    /// The recent opinions, in the order in which members first stated one; so few that searching them costs less than hashing
    /// names.
    var records: [Record] = []
    /// The members that may check the backend, in order.
    var candidates: [String] = []
    /// Members that seem to have a fault of their own, and so cannot be checkers.
    var faulty: Set<String> = []
    /// The members that this node relies on: the first candidates that are neither faulty nor refuted.
    var checkers: [String] = []
    /// When a request of this node to the backend was last known to have succeeded; nil before the first.
    package internal(set) var servedAt: Duration?
    /// When this node's latest own check ended; nil before the first.
    var lookedAt: Duration?
    /// Since when the state has been up.
    var cameUpAt: Duration?
    /// Checks still to be made because another backend of the pool has come back.
    var looksOwed = 0
    /// Whether requests have failed and no check has ended since.
    var isFailing = false
    /// Whether there was a reason for an immediate check when that was last determined.
    var wasInDoubt = false
    /// Since when there has been no recent, valid opinion of another member; nil while there is one.
    var silentSince: Duration?

    /// A backend without any opinion yet.
    ///
    /// - Parameters:
    ///   - own: This node's name.
    ///   - timing: How old an opinion may be, and how long to wait for one.
    ///   - state: The state at the beginning: up for a backend that was in use before it had this check.
    ///   - isAdded: Whether it joins a pool that is in use, as by a reload: then it comes up with its first result. At a node's
    ///     own start it may have been up for long before the first result.
    ///   - now: The time since an arbitrary origin; never goes back.
    package init(
        own: String,
        timing: Timing,
        state: CheckHistory.State = .unchecked,
        isAdded: Bool = false,
        now: Duration
    ) {
        self.state = state
        self.own = own
        self.timing = timing
        self.isAdded = isAdded
        isReached = state == .up
        cameUpAt = state == .up ? now : nil
        silentSince = now
    }

    /// When ``tick(now:)`` has something to do; nil for never.
    package var nextEvent: Duration? {
        let stale = records.lazy.map { $0.checkedAt + timing.freshFor }.min()
        // The event is only needed until this node has begun to check.
        let silence = isChecking ? nil : silentSince.map { $0 + timing.patience }
        let look = isChecking || state != .down ? nil : lookedAt.map { $0 + timing.trust }
        return .earlier(stale, .earlier(silence, look))
    }

    /// Whether the backend is down by the others' thresholds but not yet by this node's own: it is still better than none.
    package var isDoubtful: Bool { state == .down && finding?.isUp == true }

    /// This node's own opinion, for the others; nil while there is none.
    ///
    /// - Parameter now: The time since the same origin.
    /// - Returns: The opinion, with its present ages.
    package func ownObservation(now: Duration) -> Observation? {
        index(of: own).map { index in
            let record = records[index]
            return Observation(
                isUp: record.finding.isUp,
                streak: record.streak,
                age: max(.zero, now - record.checkedAt),
                upFor: record.upSince.map { max(.zero, now - $0) }
            )
        }
    }
}

extension Duration? {
    /// The earlier of two times that may be missing; allocates nothing, since it is asked for each backend of large pools.
    package static func earlier(_ first: Duration?, _ second: Duration?) -> Duration? {
        guard let first, let second else { return first ?? second }
        return Swift.min(first, second)
    }
}
