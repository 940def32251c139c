package import ApusConfiguration
import Balancing
package import Base
package import Gossip
package import Health

/// All that the control side knows of one backend of a pool.
///
/// Whatever is added here goes on when the pool's list changes and after a reload:
/// ``init(_:in:former:rules:joinedAt:)`` makes the new record, and names what does not go on.
package struct SupervisedBackend: Sendable {
    /// The pool's list and its index there, which take less memory than a copy of its entry.
    private var entry: (list: [Pool.Backend], index: Int)
    /// What event loops share of it.
    package let shared: BackendShared
    /// When it joined the pool while that was in use; nil for one that was there from the beginning.
    @Boxed private(set) var joinedAt: Duration?
    /// What the checks of the cluster, or of this node alone, say; nil without a health check.
    @Boxed var verdict: ClusterVerdict?
    /// This node's own checks; nil while it makes none.
    var checker: HealthChecker?
    package var checkCounts = CheckCounts()
    var overload = OverloadDetector()
    /// When it last passed a check of this node.
    @Boxed package var passedCheckAt: Duration?
    package var causes = DownCauses()
    package var overrides = BackendOverrides()
    /// Nil until its requests have failed often enough for an ejection.
    @Boxed var ejection: PassiveEjection?
    /// When it was last logged that it fails and cannot be ejected.
    @Boxed var limitLoggedAt: Duration?
    /// How its exchanges ended until the last review.
    var totals: BackendLoad.Totals
    var successFactor = SuccessFactor()

    // MARK: As of the present snapshot

    package var state = BackendState.unchecked
    /// Whether it takes new work: more than those that are up do where too much is down.
    var isUsable = false
    /// Whether it serves the sessions that it has although it takes no new work.
    package var keepsSessions = false
    /// When a drain ends the sessions and streams that are left, in milliseconds since 1970; nil for never.
    @Boxed package var sessionsEnd: UInt64?
    /// Whether streams that it has are to end.
    var endsStreams = false
    /// Since when it has been up; nil in a pool without a slow start.
    @Boxed var rampStart: Duration?

    /// What holds for all backends of a pool.
    struct Rules {
        let nodeName: String
        let check: HealthCheck?
        /// Whether results from before say anything: another kind of check asks for something else.
        let isSameCheck: Bool
        let canEject: Bool
        let now: Duration
    }

    /// The record of a backend in a new list, or after a reload.
    ///
    /// `former`: The record until now, from which everything is taken over that is not named here; nil for a new backend.
    /// `joinedAt`: When the backend came, if it is new and the pool was in use.
    init(
        _ index: Int,
        in roster: PoolRoster,
        former: SupervisedBackend?,
        rules: Rules,
        joinedAt: Duration?
    ) {
        self = former ?? SupervisedBackend(index, in: roster, joinedAt: joinedAt)
        self.entry = (roster.configured, index)
        self.verdict = Self.verdict(former: former, rules: rules, isAdded: former != nil || joinedAt != nil)
        if self.verdict?.state != .down { self.causes.cameUp() }
        if !rules.canEject {
            self.ejection = nil
            self.causes.returned()
        }
        self.causes.setLost(self.isLost, now: rules.now)
    }

    /// A backend of which nothing is known.
    private init(_ index: Int, in roster: PoolRoster, joinedAt: Duration?) {
        self.entry = (roster.configured, index)
        self.shared = roster.backends[index]
        self.joinedAt = joinedAt
        self.totals = self.shared.load.totals
    }

    private static func verdict(former: SupervisedBackend?, rules: Rules, isAdded: Bool) -> ClusterVerdict? {
        guard let check = rules.check else { return nil }
        let timing = ClusterVerdict.Timing(interval: check.interval, timeout: check.timeout)
        if rules.isSameCheck, var verdict = former?.verdict {
            verdict.timing = timing
            return verdict
        }
        // A backend that was in use goes on serving until a new check finds it down.
        let wasInUse = former.map { $0.isUsable || $0.keepsSessions } ?? false
        return ClusterVerdict(
            own: rules.nodeName,
            timing: timing,
            state: wasInUse ? .up : .unchecked,
            isAdded: isAdded,
            now: rules.now
        )
    }
}

// MARK: What follows from it

extension SupervisedBackend {
    package var configured: Pool.Backend { self.entry.list[self.entry.index] }

    var isEjected: Bool { self.ejection?.isActive == true }

    var weight: Int { self.overrides.weight(configured: self.configured.weight) }

    /// Whether its host name has no address, so that nothing can be sent there.
    var isLost: Bool { self.configured.isLost }

    /// Whether checks say that it is down; one that is only drained or ejected is not.
    var isDown: Bool { self.verdict?.state == .down }

    /// Whether it is down because others say so, and this node's own checks have confirmed it once at most.
    var isDoubtful: Bool { self.verdict?.isDoubtful ?? false }

    /// Whether it is up only because others say so, as at a start: this node may not be able to reach it.
    var isHearsay: Bool { self.verdict.map { $0.state == .up && !$0.isReached } ?? false }

    var condition: BackendCondition {
        BackendCondition(
            check: self.verdict?.state,
            isEjected: self.isEjected,
            isDraining: self.overrides.isDraining,
            isLost: self.isLost
        )
    }

    /// Since when it has been up; nil when nobody saw it come up.
    ///
    /// Without checks it is up since it joined the pool.
    var upSince: Duration? { self.verdict.map(\.upSince) ?? self.joinedAt }

    /// Whether it may serve although it is not up, where no other backend can.
    var isBetterThanNone: Bool {
        switch self.state {
        case .ejected: true
        case .down: self.isDoubtful || self.isOverloaded
        // The first check of a new one is under way.
        case .unchecked: self.joinedAt != nil
        case .up, .draining: false
        }
    }

    /// Whether it serves before its first check has ended, since a backup of that tier would get the work otherwise.
    ///
    /// At a start it is chance whose check ends first, and a standby database must not get writes by chance.
    func goesBefore(tier: Int) -> Bool {
        self.state == .unchecked && self.joinedAt == nil && self.configured.backup < tier
    }

    /// Whether health checks time out while requests succeed.
    ///
    /// The failure streak adds the error statuses of passive health.
    private var isOverloaded: Bool {
        self.overload.isOverloaded && self.shared.streak.count < OverloadDetector.failureLimit
    }

    /// Compares a finished health check with the outcome of the requests since the previous one.
    mutating func checkEnded(timeout: OverloadDetector.Timeout?, now: Duration) {
        self.collectSuccess(now: now)
        self.overload.checkEnded(timeout: timeout, failedRequests: self.shared.takeFailedRequests())
    }

    private mutating func collectSuccess(now: Duration) {
        guard self.verdict != nil, self.shared.streak.takeSuccess() else { return }
        self.verdict?.served(now: now)
        self.overload.requestSucceeded()
    }

    /// When time alone changes something about it; nil for never.
    func nextEvent(_ slowStart: SlowStartRamp?, now: Duration) -> Duration? {
        let step = slowStart?.nextStep(upSince: self.rampStart, now: now)
        return .earlier(self.ejection?.until, .earlier(self.verdict?.nextEvent, step))
    }

    /// What the pool's table picks by; `warmth`: the part of its weight that it gets while it warms up.
    func choice(warmth: Double, isNear: Bool) -> PickTable.Backend {
        var choice = PickTable.Backend(
            name: self.shared.name,
            weight: self.weight,
            isUsable: self.isUsable,
            load: self.shared.load,
            maxConnections: self.configured.maxConnections,
            share: Float(warmth) * self.successFactor.factor,
            isNear: isNear
        )
        choice.keepsSessions = self.keepsSessions
        choice.backup = self.configured.backup
        return choice
    }

    /// Looks at how exchanges ended since the last time; returns whether the backend gets another share of the work for it.
    mutating func reviewOutcomes() -> Bool {
        let totals = self.shared.load.totals
        let failed = totals.failed &- self.totals.failed
        let ended = totals.ended &- self.totals.ended
        self.totals = totals
        return self.successFactor.tick(successes: ended - failed, failures: failed)
    }

    /// Whether exchanges are in flight, or have ended since the last review.
    var hasUnreviewedWork: Bool { self.shared.load.inFlight > 0 || self.shared.load.totals.ended != self.totals.ended }

    /// Begins anew with reviews, as if no exchange had ended yet.
    mutating func forgetOutcomes() { (self.totals, self.successFactor) = (self.shared.load.totals, SuccessFactor()) }

    /// Applies an event to the verdict; nil without one.
    mutating func judge(
        now: Duration,
        _ event: (inout ClusterVerdict, Duration) -> ClusterVerdict.Change
    ) -> ClusterVerdict.Change? {
        // Successful requests count before anything that may take the backend out.
        self.collectSuccess(now: now)
        return self.verdict?.apply(event, now: now)
    }
}

extension ClusterVerdict {
    fileprivate mutating func apply(_ event: (inout Self, Duration) -> Change, now: Duration) -> Change {
        event(&self, now)
    }
}

/// What operators have decided about one backend and not taken back.
package struct BackendOverrides: Sendable, Equatable {
    @Boxed package var weight: Decision?
    @Boxed package var drain: Decision?

    package init(weight: Decision? = nil, drain: Decision? = nil) {
        self.weight = weight
        self.drain = drain
    }

    /// The weight in force where the configuration says `configured`.
    package func weight(configured: Int) -> Int {
        self.weight?.value.map { min(Int($0), 256) } ?? configured
    }

    /// Whether it takes no new work.
    var isDraining: Bool { self.drain?.value.map { $0 > 0 } ?? false }
}

package struct CheckCounts: Sendable, Equatable {
    package var successes: UInt64 = 0
    package var failures: UInt64 = 0
    /// Times that live traffic took it out.
    package var ejections: UInt64 = 0

    package init() {}

    mutating func add(_ other: CheckCounts) {
        self.successes &+= other.successes
        self.failures &+= other.failures
        self.ejections &+= other.ejections
    }
}
