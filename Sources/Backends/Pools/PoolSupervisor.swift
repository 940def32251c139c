import ApusConfiguration
import Balancing
import Base
import EventLoops
import Health
package import Logging
import NIOConcurrencyHelpers
package import NIOCore

/// The control side of one pool: gathers what is known of its backends, and publishes a new snapshot when it changes.
///
/// What is known comes from this node's checks and traffic, from operators, and from the cluster: `+Checks` has what
/// concerns health, `+Cluster` what other members report.
///
/// Confined to the control event loop.
package final class PoolSupervisor: @unchecked Sendable {
    /// What event loops share of the pool.
    package let shared: PoolShared
    /// The present list of backends, whose indices are used for everything here.
    package private(set) var roster: PoolRoster
    /// What is known of each backend.
    package internal(set) var backends: [SupervisedBackend]
    let surroundings: PoolSurroundings
    let eventLoop: any EventLoop
    let loops: Loops
    private let logger: Logger
    var random: FastGenerator
    private(set) var isRunning = false
    /// The next snapshot, where one is due.
    private var pendingUpdate = PendingUpdate.none
    /// How long the last one took to make.
    private var updateTime = Duration.zero
    private var timer: Scheduled<Void>?
    private var timerDue: Duration?
    private(set) var table: PickTable
    /// Whether a backend was up at the present snapshot.
    private(set) var isAnyUp = false

    // MARK: Those that have left

    /// Backends that have left the pool, and may still have work.
    package var leaving: [LeavingBackend] = []
    /// What was counted at backends that have left the pool.
    package private(set) var formerChecks = CheckCounts()

    // MARK: The cluster

    /// Living members that check, this node included unless it drains.
    package var checkingMembers: [String]
    /// Members whose reports about backends count for nothing.
    var faultyMembers: Set<String> = []
    /// The living members, as the coordinator knows them.
    var members: [WaterFilling.Member] = []
    /// What others have in flight, by member and backend.
    var othersInFlight: [String: [Int]] = [:]
    @Boxed var coordinator: PoolCoordinator?
    /// Whether it is a pool from outside of the file for which no member has had work lately; see ``isDormant``.
    var isUnused: Bool
    /// The coordinator of the list before, with the indices that the present backends had there, until there is a new one.
    @Boxed var formerCoordinator: (PoolCoordinator, indices: [Int?])?
    /// This node's part of the pool's own `max_connections`.
    var ownLimit = SharedLimit()

    /// The supervisor of a pool, which begins with ``start()``.
    ///
    /// `previous`: The supervisor before a reload, from which is taken over what is known of the backends that stay.
    package init(
        shared: PoolShared,
        surroundings: PoolSurroundings,
        eventLoop: any EventLoop,
        logger: Logger,
        seed: UInt64,
        previous: PoolSupervisor?,
        loops: Loops
    ) {
        self.shared = shared
        let roster = shared.roster
        self.roster = roster
        self.surroundings = surroundings
        self.eventLoop = eventLoop
        self.logger = logger
        self.loops = loops
        self.random = FastGenerator(seed: seed)
        let (check, formerCheck) = (shared.pool.healthCheck, previous?.shared.pool.healthCheck)
        let now = surroundings.now()
        self.backends = Self.records(
            of: roster,
            former: previous?.backends ?? [],
            indices: previous.map { roster.indices(in: $0.roster) } ?? roster.backends.map { _ in nil },
            rules: SupervisedBackend.Rules(
                nodeName: surroundings.nodeName,
                check: check,
                isSameCheck: check?.kind == formerCheck?.kind && check?.port == formerCheck?.port,
                canEject: roster.canEject,
                now: now
            ),
            joinedAt: previous == nil ? nil : now
        )
        self.isUnused = shared.pool.origin != nil && previous?.isUnused != false
        self.checkingMembers = previous?.checkingMembers ?? [surroundings.nodeName]
        self.table = PickTable(
            algorithm: BalancingAlgorithm(shared.pool.algorithm),
            backends: [],
            reusing: previous?.table,
            cursor: previous == nil ? Self.cursor(surroundings, seed: seed) : nil
        )
        // The checkers so far go on for the supervisor before, until this one starts.
        for index in self.backends.indices { self.backends[index].checker = nil }
        self.rebuild()
        // A host may have moved together with the reload.
        for backend in self.backends where backend.shared.setAddresses(of: backend.configured) {
            loops.moved(backend.shared)
        }
    }

    /// The start of round robin: each node of a cluster has its own, so that they go round out of step; a node by itself begins
    /// anywhere.
    private static func cursor(_ surroundings: PoolSurroundings, seed: UInt64) -> RoundRobinCursor {
        surroundings.isClustered ? RoundRobinCursor(node: surroundings.nodeName) : RoundRobinCursor(phase: seed)
    }

    /// The records of the backends of a list.
    ///
    /// `indices`: By backend, its index in `former`; nil for a new one. `joinedAt`: When the new ones came; nil when nobody knows.
    private static func records(
        of roster: PoolRoster,
        former: [SupervisedBackend],
        indices: [Int?],
        rules: SupervisedBackend.Rules,
        joinedAt: Duration?
    ) -> [SupervisedBackend] {
        roster.backends.indices.map { index in
            SupervisedBackend(
                index,
                in: roster,
                former: indices[index].map { former[$0] },
                rules: rules,
                joinedAt: joinedAt
            )
        }
    }

    /// Applies another list of the same pool; ``update()`` has to follow.
    ///
    /// `gone`: Indices of those that have left. `joinedAt`: When the new ones came; nil when nobody knows.
    func setRoster(_ roster: PoolRoster, gone: [Int], joinedAt: Duration?) {
        for index in gone {
            self.backends[index].checker?.stop()
            self.formerChecks.add(self.backends[index].checkCounts)
        }
        let indices = roster.formerIndices
        self.roster = roster
        self.backends = Self.records(
            of: roster,
            former: self.backends,
            indices: indices,
            rules: SupervisedBackend.Rules(
                nodeName: self.surroundings.nodeName,
                check: self.shared.pool.healthCheck,
                isSameCheck: true,
                canEject: roster.canEject,
                now: self.now()
            ),
            joinedAt: joinedAt
        )
        self.othersInFlight = self.othersInFlight.mapValues { counts in
            indices.map { index in index.map { counts[$0] } ?? 0 }
        }
        self.formerCoordinator = self.coordinator.map { ($0, indices) }
        self.coordinator = nil
    }

    package var snapshot: PoolSnapshot {
        var lists: [[Bool]] = []
        /// Equal lists share their memory; in most pools each says the same of all backends.
        func list(_ holds: (SupervisedBackend) -> Bool) -> [Bool] {
            let list = self.backends.map(holds)
            if let known = lists.first(where: { $0 == list }) { return known }
            lists.append(list)
            return list
        }
        return PoolSnapshot(
            roster: self.roster,
            table: self.table,
            isUsable: list(\.isUsable),
            takesNew: list { $0.isUsable && $0.weight > 0 },
            isDown: list(\.isDown),
            keepsConnections: list { $0.isUsable || $0.keepsSessions },
            isDrained: list { $0.state == .draining },
            endsStreams: list(\.endsStreams)
        )
    }

    package func start() {
        self.isRunning = true
        self.assignChecks()
        self.scheduleNext()
    }

    /// Ends all checks and timers.
    package func stop() {
        self.isRunning = false
        self.pendingUpdate = .none
        for index in self.backends.indices {
            self.backends[index].checker?.stop()
            self.backends[index].checker = nil
        }
        self.timer?.cancel()
        self.timer = nil
        self.timerDue = nil
    }

    /// Applies operators' decisions; makes a new snapshot when one has changed.
    func apply(_ overrides: [BackendOverrides]?) { if self.note(overrides) { self.update() } }

    /// Notes operators' decisions and returns whether one is new; ``update()`` has to follow then.
    ///
    /// `overrides`: By backend; nil where nothing is decided.
    func note(_ overrides: [BackendOverrides]?) -> Bool {
        var isChanged = false
        for index in self.backends.indices {
            let new = overrides?[index] ?? BackendOverrides()
            guard new != self.backends[index].overrides else { continue }
            self.backends[index].overrides = new
            isChanged = true
            let metadata: Logger.Metadata = [
                "weight": "\(self.backends[index].weight)", "draining": "\(new.isDraining)",
            ]
            self.log(index, "an operator's decision about a backend holds", metadata)
        }
        return isChanged
    }

    // MARK: What follows from all that is known

    /// When a new snapshot is made.
    private enum PendingUpdate: Int {
        case none
        /// After a pause that grows with the pool.
        case later
        /// At the end of this turn of the event loop.
        case now
    }

    /// For each backend the time in which others may change, too, before there is a new snapshot.
    private static let pauseForBackend = Duration.microseconds(10)
    /// The shortest pause that is worth a timer.
    private static let shortestPause = Duration.milliseconds(2)

    /// Makes a new snapshot soon, since a backend changed: one for all that change meanwhile.
    ///
    /// `isUrgent`: Whether requests suffer until then. The snapshot is made in this turn of the event loop, since requests go to a
    /// backend that is down, or there is none for them. Otherwise, in a large pool, it comes a moment later: when a node starts,
    /// thousands of backends come up one after the other, and each snapshot costs as much as the pool is large.
    func updateSoon(isUrgent: Bool) {
        let pause = Self.pauseForBackend * self.backends.count
        let isNow = isUrgent || pause < Self.shortestPause
        let pending = isNow ? PendingUpdate.now : .later
        guard pending.rawValue > self.pendingUpdate.rawValue else { return }
        self.pendingUpdate = pending
        let supervisor = NIOLoopBound(self, eventLoop: self.eventLoop)
        @Sendable func finish() { if supervisor.value.pendingUpdate != .none { supervisor.value.update() } }
        if isNow {
            self.eventLoop.execute { finish() }
        } else {
            // On a slow host, too, snapshots take at most a fifth of the event loop's time.
            let delay = max(pause, self.updateTime * 4)
            self.eventLoop.scheduleTask(in: .nanoseconds(Int64(clamping: delay.nanoseconds))) { finish() }
        }
    }

    /// Makes a new snapshot and hands it to the event loops.
    package func update() {
        let begin = Self.now
        defer { self.updateTime = Self.now - begin }
        self.pendingUpdate = .none
        self.rebuild()
        self.loops.publish(self.snapshot)
        self.setNeed(isUp: self.isAnyUp)
        self.scheduleNext()
    }

    private func rebuild() {
        let (pool, now, wall) = (self.shared.pool, self.now(), WallClock.milliseconds)
        for index in self.backends.indices {
            self.backends[index].state = self.backends[index].condition.state
            self.backends[index].rampStart = pool.slowStart == nil ? nil : self.backends[index].upSince
        }
        self.chooseUsable(now: now)
        for index in self.backends.indices {
            self.backends[index].keepsSessions = self.backends[index].mayKeepSessions(of: pool, wall: wall)
            self.backends[index].endsStreams = self.backends[index].mustEndStreams(of: pool, wall: wall)
            self.backends[index].sessionsEnd = self.backends[index].endOfSessions(of: pool)
        }
        let zones = self.surroundings.zone.map { own in
            ZonePlan.isNear(zones: self.backends.map(\.configured.zone), own: own)
        }
        let tiers = BackupTiers(
            self.backends.indices.map { index in
                self.backends[index].choice(warmth: self.warmth(index, now: now), isNear: zones?[index] ?? true)
            }
        )
        self.coordinate(tiers.inUse, now: now)
        self.table = PickTable(
            algorithm: BalancingAlgorithm(pool.algorithm),
            backends: tiers.inUse,
            reusing: self.table,
            board: self.coordinator?.board,
            spares: tiers.spares
        )
        let states = self.backends.map(\.state)
        self.isAnyUp = states.contains(.up)
        let isServing = self.backends.contains { $0.isUsable && $0.state != .unchecked && !$0.isHearsay }
        let unchecked = self.backends.count { $0.state == .unchecked || $0.state == .up && $0.isHearsay }
        self.shared.activity.wake()
        self.shared.states.withLockedValue { $0 = states }
        self.shared.isServing.withLockedValue { $0 = isServing }
        self.shared.uncheckedCount.withLockedValue { $0 = unchecked }
    }

    /// Finds out which backends may take new work.
    ///
    /// Where no other backend could, these are also ejected ones, new ones, and those that only other members found down.
    private func chooseUsable(now: Duration) {
        let wasUsable = self.backends.contains(where: \.isUsable)
        let rule = PanicRule(threshold: self.shared.pool.panicThreshold)
        for (index, isUsable) in rule.usable(self.backends.map(\.state)).enumerated() {
            self.backends[index].isUsable = isUsable
        }
        let tierInUse = self.backends.lazy.filter { $0.isUsable && $0.weight > 0 }.map(\.configured.backup).min()
        for index in self.backends.indices {
            let standsIn =
                tierInUse.map(self.backends[index].goesBefore(tier:)) ?? self.backends[index].isBetterThanNone
            if standsIn { self.backends[index].isUsable = true }
            if self.backends[index].isLost { self.backends[index].isUsable = false }
        }
        if !self.backends.contains(where: \.isUsable) {
            self.shared.outage.note(now: now.nanoseconds)
        } else if !wasUsable {
            self.shared.outage.end()
        }
    }

    // MARK: Time

    /// Sets the timer for whatever is due first; makes a new snapshot where the present one is out of date about ramps.
    func scheduleNext() {
        guard self.isRunning else { return }
        guard !self.isRampStale else { return self.update() }
        let (now, slowStart) = (self.now(), self.slowStart)
        var next: Duration? = .earlier(self.nextDrainEnd(now: now), self.nextLeavingEnd)
        // By index: an iterator would copy each of these large records.
        for index in self.backends.indices {
            next = .earlier(next, self.backends[index].nextEvent(slowStart, now: now))
        }
        guard let due = next else { return }
        if let timerDue = self.timerDue, timerDue <= due { return }
        self.timer?.cancel()
        self.timerDue = due
        let delay = TimeAmount.nanoseconds(Int64(clamping: max(.zero, due - now).nanoseconds))
        let supervisor = NIOLoopBound(self, eventLoop: self.eventLoop)
        self.timer = self.eventLoop.scheduleTask(in: delay) { supervisor.value.timePassed() }
    }

    /// The same after a check that changed only when the verdict on its backend is due: to compare all for each check would cost the
    /// square of their number.
    func scheduleNext(after backend: Int) {
        guard self.slowStart == nil, let timerDue = self.timerDue else { return self.scheduleNext() }
        if let due = self.backends[backend].verdict?.nextEvent, due < timerDue { self.scheduleNext() }
    }

    private func timePassed() {
        self.timerDue = nil
        self.timer = nil
        let now = self.now()
        var isChanged = self.endEjections(now: now)
        self.endLeavingStreams(now: now)
        if self.tickVerdicts(now: now) { isChanged = true }
        let isRamping = self.slowStart != nil && self.backends.contains { $0.rampStart != nil }
        if isChanged || isRamping || self.areDrainsStale { self.update() } else { self.scheduleNext() }
    }

    /// The time that everything here is measured in.
    package func now() -> Duration { self.surroundings.now() }

    /// The monotonic clock's time.
    package static var now: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }

    func log(_ backend: Int, _ message: Logger.Message, _ metadata: Logger.Metadata) {
        var metadata = metadata
        metadata["pool"] = "\(self.shared.settings.name)"
        metadata["backend"] = "\(self.backends[backend].shared.name)"
        self.logger.notice(message, metadata: metadata)
    }
}
