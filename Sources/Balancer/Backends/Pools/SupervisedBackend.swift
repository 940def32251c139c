package import ApusConfiguration
package import Balancing
package import Base
package import Gossip
package import Health

/// The control plane's state for one backend.
///
/// All properties survive backend list changes and reloads, unless ``init(_:in:former:rules:joinedAt:)`` resets them.
package struct SupervisedBackend: Sendable {
    /// A reference into the pool's configured backends, which takes less memory than a copy.
    private var configurationEntry: (list: [Pool.Backend], index: Int)
    package let sharedState: SharedBackendState
    /// When the backend was added to the running pool, or nil if it was present at startup.
    @Boxed private(set) var joinedAt: Duration?
    /// The combined result of this node's and the cluster's health checks; nil without a health check.
    @Boxed var healthState: BackendHealthConsensus?
    /// The local health checker, or nil while this node does not check the backend.
    var checker: HealthChecker?
    package var checkCounts = HealthCheckCounters()
    var overloadDetector = BackendOverloadDetector()
    /// When the backend last passed a local health check.
    @Boxed package var lastPassedCheckAt: Duration?
    /// Whether the backend responded to its last local health check, but with an unexpected status or content.
    var didRejectCheck: Bool = false
    /// Whether the last local health check failed before its timeout.
    var didFailCheckQuickly: Bool = false
    /// The last local health check, in a `single_active` pool.
    @Boxed var latestCheck: ActiveStateMachine.LatestCheck?
    package var downCauses = BackendDownReasons()
    package var overrides = BackendOverrides()
    /// The passive health check's ejection state; nil until the backend first reaches the failure threshold.
    @Boxed var ejection: PassiveEjection?
    /// The number of completed requests when the pool last became unused.
    var completedCountWhenUnused: Int
    /// The failures since the last success, of any kind and whether or not they can eject the backend.
    @Boxed var recentFailures: (count: Int, last: BackendFailure)?
    /// The latest failure on this node, which later successes do not clear.
    @Boxed package var lastFailure: BackendFailure?
    /// When this node last got a response other than a server error, in monotonic nanoseconds, or 0 if it never did.
    var respondedAt: UInt64 = 0

    // MARK: As of the current snapshot

    package var state = BackendState.unchecked
    package var rating: BackendRating = BackendRating()
    /// Whether the backend receives new traffic.
    ///
    /// In panic mode, this includes backends that are not up.
    var isUsable = false
    /// Whether another backend of a `single_active` pool is active, and this one's sessions must end.
    var isReplaced: Bool = false
    /// Whether the backend still serves its sticky sessions although it receives no new ones.
    package var keepsStickySessions = false
    /// The drain deadline for remaining sticky sessions and TCP streams, in Unix milliseconds; nil if there is none.
    @Boxed package var drainDeadlineMilliseconds: UInt64?
    /// Whether the backend's own drain is ignored, because too few other backends are up.
    var isSelfDrainIgnored: Bool = false
    /// The start of an operator's drain in Unix milliseconds, which repeating the command does not move.
    @Boxed var drainStartMilliseconds: UInt64?
    /// The start of the backend's own drain in Unix milliseconds; nil while its deadlines do not apply.
    @Boxed var selfDrainStartMilliseconds: UInt64?
    /// Whether the backend's TCP streams must be closed.
    var shouldCloseTCPStreams = false
    /// When a backend that is down but still responds will count as silent; nil for all other backends.
    @Boxed var silentAt: Duration?
    /// When the backend's slow start began, which is when it came up; nil without slow start.
    @Boxed var slowStartBeganAt: Duration?

    /// The settings common to all backends of a pool.
    struct PoolContext {
        let nodeName: String
        let check: HealthCheck?
        /// Whether the kind of health check is unchanged, so that earlier results still apply.
        let isHealthCheckKindUnchanged: Bool
        let canEject: Bool
        let now: Duration
    }

    /// Creates a backend's record after a list change or reload.
    ///
    /// State is inherited from `former`, which is nil for a new backend. `joinedAt` is when a new backend was added to
    /// the running pool.
    init(
        _ index: Int,
        in backendList: PoolBackendList,
        former: SupervisedBackend?,
        rules: PoolContext,
        joinedAt: Duration?
    ) {
        self = former ?? SupervisedBackend(index, in: backendList, joinedAt: joinedAt)
        self.configurationEntry = (backendList.configuredBackends, index)
        self.isReplaced = false
        self.healthState = Self.initialHealthState(
            previous: former,
            context: rules,
            isAdded: former != nil || joinedAt != nil
        )
        if self.selfDrain == nil { (self.isSelfDrainIgnored, self.selfDrainStartMilliseconds) = (false, nil) }
        if self.healthState?.state != .down { self.downCauses.clearCheckFailure() }
        if !rules.canEject {
            self.ejection = nil
            self.downCauses.clearEjection()
        }
        self.downCauses.setHostUnresolved(self.isUnresolved, now: rules.now)
    }

    /// Creates the record of a new backend.
    private init(_ index: Int, in backendList: PoolBackendList, joinedAt: Duration?) {
        self.configurationEntry = (backendList.configuredBackends, index)
        self.sharedState = backendList.backends[index]
        self.joinedAt = joinedAt
        self.completedCountWhenUnused = self.sharedState.load.totals.completedCount
    }

    private static func initialHealthState(previous former: SupervisedBackend?, context: PoolContext, isAdded: Bool)
        -> BackendHealthConsensus?
    {
        guard let check = context.check else { return nil }
        let timing = BackendHealthConsensus.Timing(interval: check.interval, timeout: check.timeout)
        if context.isHealthCheckKindUnchanged, var verdict = former?.healthState {
            verdict.timing = timing
            return verdict
        }
        // A backend that was already serving starts as up, until the newly configured health check marks it down.
        let wasInUse = former.map { $0.isUsable || $0.keepsStickySessions && !$0.awaitsFirstCheck } ?? false
        var health: BackendHealthConsensus = BackendHealthConsensus(
            nodeName: context.nodeName,
            timing: timing,
            state: wasInUse ? .up : .unchecked,
            isAddedAtRuntime: isAdded,
            now: context.now
        )
        if check.hasDrainStatuses { health.allowSelfDrain(continuing: former?.healthState) }
        return health
    }
}

// MARK: Derived state

extension SupervisedBackend {
    package var configuration: Pool.Backend { self.configurationEntry.list[self.configurationEntry.index] }

    /// Describes the failures of a backend that is up although its last requests all failed.
    package var failureDescription: String? {
        guard self.state == .up, let (count, last) = self.recentFailures, count >= (last.isConnectFailure ? 1 : 5)
        else { return nil }
        return count == 1 ? last.message : "\(count) consecutive failures, last: \(last.message)"
    }

    /// Whether the backend is reported as failing because of its connections, which a passed check disproves.
    var hasConnectionFailures: Bool {
        guard let last = self.recentFailures?.last, self.failureDescription != nil else { return false }
        return last.isConnectFailure || last.ejectionCause == .connections
    }

    /// Forgets connection failures, since on a quiet site no request may follow to do that.
    ///
    /// A check of another port, or after broken responses, proves less, so the failures must also have stopped.
    mutating func checkPassed(atTrafficAddress: Bool) {
        guard self.hasConnectionFailures else { return }
        let isDisproved: Bool = atTrafficAddress && self.recentFailures?.last.isConnectFailure == true
        if isDisproved || !self.sharedState.hasFailedSinceCheck { self.recentFailures = nil }
    }

    var isEjected: Bool { self.ejection?.isEjected == true }

    var weight: Int { self.overrides.effectiveWeight(configuredWeight: self.configuration.weight) }

    /// Whether the backend's host name has no address.
    var isUnresolved: Bool { self.configuration.isUnresolved }

    /// Whether the backend fails its health checks.
    ///
    /// Draining and ejection do not count as down.
    var isDown: Bool { self.healthState?.state == .down }

    /// Whether the backend counts as down for `pools_down`, which one that serves as a last resort does not.
    var isDownOrDrained: Bool {
        self.weight == 0 || self.state == .draining
            || self.state == .down && !(self.isUsable && self.isUsableAsLastResort)
    }

    /// Whether the backend was undrained and awaits its new health check.
    var isRechecking: Bool { self.state == .unchecked && self.healthState?.isRechecking == true }

    /// Whether the backend is down although it responds, as a replica does to a check for the primary role.
    package var failsRoleCheck: Bool { self.state == .down && self.isDown && self.didRejectCheck }

    /// Whether other members report the backend as down and at most one local check has confirmed it.
    var isReportedDownOnlyByPeers: Bool { self.healthState?.isDownOnlyByPeerReports ?? false }

    /// Whether only other members report the backend as up, as at startup.
    ///
    /// This node may be unable to reach it.
    package var isReportedUpOnlyByPeers: Bool {
        self.healthState.map { $0.state == .up && !$0.hasLocalNodeReachedBackend } ?? false
    }

    var healthInputs: BackendHealthInputs {
        BackendHealthInputs(
            healthCheckState: self.healthState?.state,
            isEjected: self.isEjected,
            isDraining: self.overrides.isDraining || self.drainsItself,
            isUnresolved: self.isUnresolved
        )
    }

    /// When the backend came up, or nil if no cluster member observed the transition.
    ///
    /// Without health checks, this is when it was added to the pool.
    var upSince: Duration? { self.healthState.map(\.upSince) ?? self.joinedAt }

    /// Whether the backend may get traffic although it is not up, when the pool has no other usable backend.
    var isUsableAsLastResort: Bool {
        switch self.state {
        case .ejected: true
        case .down: self.isReportedDownOnlyByPeers || self.isOverloaded
        // A newly added backend is awaiting its first check.
        case .unchecked: self.joinedAt != nil
        case .up, .draining: false
        }
    }

    /// Whether this backend, still unchecked at startup, gets traffic because it has priority over backup tier `tier`.
    ///
    /// Otherwise a backup that happens to pass its first health check sooner, such as a standby database, would receive
    /// the traffic.
    func isPreferredWhileUnchecked(overBackupTier tier: Int) -> Bool {
        self.state == .unchecked && self.joinedAt == nil && !self.isRechecking && self.configuration.backupLevel < tier
    }

    /// Whether the backend is overloaded rather than down: its health checks time out while requests still succeed.
    ///
    /// Error statuses disqualify it only for the detector's backoff, since only a request can show that they have ended.
    private var isOverloaded: Bool {
        self.overloadDetector.isOverloaded && (!self.keepsFailing || self.keepsSendingErrors)
    }

    private var keepsFailing: Bool {
        self.sharedState.failureStreak.count >= BackendOverloadDetector.maxConsecutiveFailures
    }

    private var keepsSendingErrors: Bool { self.keepsFailing && self.lastFailure?.ejectionCause == .statuses }

    /// Updates overload detection with a finished health check and the request outcomes since the previous check.
    mutating func healthCheckEnded(timeoutPhase: BackendOverloadDetector.CheckTimeoutPhase?, now: Duration) {
        self.recordRequestSuccesses(now: now)
        let errors: Int = self.keepsSendingErrors ? self.sharedState.failureStreak.count : 0
        self.overloadDetector.healthCheckEnded(
            timedOutIn: timeoutPhase,
            failedRequests: self.sharedState.takeFailedRequestCount() + errors
        )
    }

    private mutating func recordRequestSuccesses(now: Duration) {
        guard self.healthState != nil, self.sharedState.failureStreak.takeSucceededSinceLastCall() else { return }
        self.healthState?.recordRequestSuccess(now: now)
        self.overloadDetector.requestSucceeded()
    }

    /// The time of the backend's next timer-driven change, if any.
    func nextTimerDeadline(_ slowStart: SlowStartRamp?, now: Duration) -> Duration? {
        let step = slowStart?.nextWeightUpdateAt(upSince: self.slowStartBeganAt, now: now)
        let health: Duration? = .earlier(self.healthState?.nextEvaluationAt, self.silentAt)
        return .earlier(self.ejection?.ejectedUntil, .earlier(health, step))
    }

    /// Returns the backend's entry for the load balancing table.
    func selectionTableEntry(slowStartFactor: Double, zone: ZoneMap.Zone?)
        -> BackendSelectionTable.Backend
    {
        var choice = BackendSelectionTable.Backend(
            name: self.sharedState.name,
            weight: self.weight,
            isUsable: self.isUsable,
            load: self.sharedState.load,
            maxConnections: self.configuration.maxConnections,
            weightFactor: Float(slowStartFactor),
            zoneRank: zone?.rank ?? 0
        )
        choice.distance = zone?.distance ?? 0
        choice.servesStickySessions = self.keepsStickySessions
        choice.backupTier = self.configuration.backupLevel
        choice.takesLastRetries =
            self.state == .ejected && !self.isUsable && !self.isRechecking && !self.isUnresolved
        return choice
    }

    /// Whether requests are in flight or have finished since the pool became unused.
    var hasRecentTraffic: Bool {
        self.sharedState.load.inFlight > 0
            || self.sharedState.load.totals.completedCount != self.completedCountWhenUnused
    }

    /// Applies an event to the backend's health state; returns nil if the pool has no health check.
    mutating func updateHealthState(
        now: Duration,
        _ event: (inout BackendHealthConsensus, Duration) -> BackendHealthConsensus.Change
    ) -> BackendHealthConsensus.Change? {
        // Record successful requests first, since a recent success can keep the event from marking the backend down.
        self.recordRequestSuccesses(now: now)
        return self.healthState?.apply(event, now: now)
    }
}

extension BackendHealthConsensus {
    fileprivate mutating func apply(_ event: (inout Self, Duration) -> Change, now: Duration) -> Change {
        event(&self, now)
    }
}

/// The active operator overrides of one backend.
package struct BackendOverrides: Sendable, Equatable {
    @Boxed package var weight: BackendOverride?
    @Boxed package var drain: BackendOverride?

    package init(weight: BackendOverride? = nil, drain: BackendOverride? = nil) {
        self.weight = weight
        self.drain = drain
    }

    /// Returns the overridden weight, or else `configuredWeight`.
    package func effectiveWeight(configuredWeight: Int) -> Int {
        self.weight?.value.map { min(Int($0), 256) } ?? configuredWeight
    }

    var isDraining: Bool { self.drain?.value.map { $0 > 0 } ?? false }
}

package struct HealthCheckCounters: Sendable, Equatable {
    package var successes: UInt64 = 0
    package var failures: UInt64 = 0
    /// The number of ejections by passive health checks.
    package var ejections: UInt64 = 0

    package init() {}

    mutating func add(_ other: HealthCheckCounters) {
        self.successes &+= other.successes
        self.failures &+= other.failures
        self.ejections &+= other.ejections
    }
}
