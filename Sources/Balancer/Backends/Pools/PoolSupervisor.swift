import ApusConfiguration
import Balancing
package import Base
import EventLoops
import Gossip
package import Health
package import Logging
import NIOConcurrencyHelpers
package import NIOCore

/// The control plane of one pool, which tracks backend state and publishes a snapshot on each change.
///
/// Its inputs are local health checks, live traffic, operator overrides and cluster reports. See `+Checks` for health
/// and `+Cluster` for reports.
///
/// Confined to the control event loop.
package final class PoolSupervisor: @unchecked Sendable {
    package let sharedPool: SharedPoolState
    var policy: PoolPolicy { self.sharedPool.settings.policy }
    /// Throttles the messages about failing backends that the ejection limit keeps in service.
    var ejectionLimitLog: LogThrottle<BackendKey> = LogThrottle()
    var degradedLog: LogThrottle<BackendKey> = LogThrottle()
    var weigher: PoolWeigher?
    /// Nil unless the node has a zone and the pool has several.
    var zoneMap: ZoneMap?
    var queueOverload: QueueOverload = QueueOverload()
    var overloadLog: LogThrottle<String> = LogThrottle()
    /// The current backend list, which all indices refer to.
    package private(set) var backendList: PoolBackendList
    /// The state of each backend.
    package internal(set) var backends: [SupervisedBackend]
    let dependencies: PoolSupervisorDependencies
    let eventLoop: any EventLoop
    let loopCallbacks: EventLoopCallbacks
    let logger: Logger
    var random: FastRandomGenerator
    private(set) var isRunning = false
    /// Whether a new snapshot is scheduled, and how soon.
    private var snapshotSchedule = SnapshotSchedule.none
    /// How long it took to build the last pool snapshot.
    private var lastSnapshotBuildDuration = Duration.zero
    var timer: Scheduled<Void>?
    var timerDeadline: Duration?
    var selectionTable: BackendSelectionTable
    /// Whether any backend is up in the current snapshot.
    var isAnyBackendUp = false
    var hold: PoolSnapshot.Hold?
    /// The cluster's choice for a `single_active` pool.
    @Boxed package internal(set) var activeStatus: ActiveStateMachine.Status?
    /// The generation of the latest backend list that had sessions only on the active backend.
    package var sweptGeneration: Int?

    /// The tasks that close the connections to drained and removed backends gradually.
    var closers: [CloserKey: Task<Void, Never>] = [:]

    // MARK: Removed backends

    /// Removed backends that may still have requests in flight.
    package var removedBackends: [RemovedBackend] = []
    /// The accumulated health check counters of removed backends.
    package private(set) var removedBackendCheckCounts = HealthCheckCounters()

    // MARK: The cluster

    /// The live members that run health checks, including this node unless it is draining.
    package var healthCheckingMembers: [String]
    /// Called when this node's own verdict on a backend changes.
    var onHealthReportChanged: () -> Void = {}
    /// Members whose health reports are ignored.
    var faultyMembers: Set<String> = []
    /// The live cluster members, in the form that ``PoolLoadCoordinator`` needs for load balancing.
    var members: [ClusterLoadEstimator.Member] = []
    /// The in-flight counts of other members, by member name and backend index.
    var inFlightCountsByMember: [String: [Int]] = [:]
    /// The members that have been silent for so long that their requests no longer count toward `max_connections`.
    var membersExcludedFromLimits: Set<String> = []
    @Boxed var loadCoordinator: PoolLoadCoordinator?
    /// Whether the pool comes from a dynamic source, such as Kubernetes, and has had no recent traffic.
    var isUnusedDynamicPool: Bool
    /// The ``PoolLoadCoordinator`` from before the backend list changed, with each backend's former index; kept until its
    /// replacement is created.
    @Boxed var previousLoadCoordinator: (PoolLoadCoordinator, indices: [Int?])?
    /// The peers that have run out of slots in this pool.
    var saturatedMembers: Set<String> = []
    /// Until when this node reports that it has run out of slots.
    var saturatedUntil: Duration?
    /// This node's share of the pool-level `max_connections`.
    var connectionLimitShare = ClusterConnectionLimitShare()

    /// Creates a supervisor, which is inactive until ``start()``.
    ///
    /// On a reload, remaining backends inherit their state from `previous`.
    package init(
        sharedPool: SharedPoolState,
        dependencies: PoolSupervisorDependencies,
        eventLoop: any EventLoop,
        logger: Logger,
        seed: UInt64,
        previous: PoolSupervisor?,
        loopCallbacks: EventLoopCallbacks
    ) {
        self.sharedPool = sharedPool
        let backendList = sharedPool.backendList
        self.backendList = backendList
        self.dependencies = dependencies
        self.eventLoop = eventLoop
        self.logger = logger
        self.loopCallbacks = loopCallbacks
        self.random = FastRandomGenerator(seed: seed)
        let (check, formerCheck) = (
            sharedPool.configuration.healthCheck, previous?.sharedPool.configuration.healthCheck
        )
        let now = dependencies.now()
        self.backends = Self.makeSupervisedBackends(
            of: backendList,
            previous: previous?.backends ?? [],
            previousIndices: previous.map { backendList.backendIndices(in: $0.backendList) }
                ?? backendList.backends.map { _ in nil },
            context: SupervisedBackend.PoolContext(
                nodeName: dependencies.nodeName,
                check: check,
                isHealthCheckKindUnchanged: check?.kind == formerCheck?.kind && check?.port == formerCheck?.port,
                canEject: backendList.canEjectBackends,
                now: now
            ),
            joinedAt: previous == nil ? nil : now
        )
        self.isUnusedDynamicPool = sharedPool.configuration.origin != nil && previous?.isUnusedDynamicPool != false
        self.healthCheckingMembers = previous?.healthCheckingMembers ?? [dependencies.nodeName]
        self.selectionTable = BackendSelectionTable(
            algorithm: sharedPool.settings.policy.algorithm,
            backends: [],
            reusing: previous?.selectionTable,
            cursor: previous == nil ? Self.initialRoundRobinCursor(dependencies, seed: seed) : nil
        )
        self.weigher = previous?.weigher
        self.zoneMap = previous?.zoneMap
        self.removedBackends = previous?.removedBackends ?? []
        self.queueOverload = previous?.queueOverload ?? QueueOverload()
        // Do not take over the health checkers yet: they keep running for the previous supervisor until this one
        // starts.
        for index in self.backends.indices { self.backends[index].checker = nil }
        self.rebuildSelectionTable()
        // A host name's addresses may have changed along with the reload.
        for backend in self.backends where backend.sharedState.setAddresses(of: backend.configuration) {
            loopCallbacks.onAddressesChanged(backend.sharedState)
        }
    }

    /// Returns the initial round robin position.
    ///
    /// It differs per cluster node to avoid lockstep, and is random without a cluster.
    private static func initialRoundRobinCursor(_ dependencies: PoolSupervisorDependencies, seed: UInt64)
        -> RoundRobinCursor
    {
        dependencies.isClustered ? RoundRobinCursor(node: dependencies.nodeName) : RoundRobinCursor(phase: seed)
    }

    /// Builds the state records for a backend list.
    ///
    /// `indices` maps each backend to its index in `former`, or nil if it is new. `joinedAt` is when the new ones were
    /// added, if known.
    private static func makeSupervisedBackends(
        of backendList: PoolBackendList,
        previous former: [SupervisedBackend],
        previousIndices indices: [Int?],
        context rules: SupervisedBackend.PoolContext,
        joinedAt: Duration?
    ) -> [SupervisedBackend] {
        backendList.backends.indices.map { index in
            SupervisedBackend(
                index,
                in: backendList,
                former: indices[index].map { former[$0] },
                rules: rules,
                joinedAt: joinedAt
            )
        }
    }

    /// Switches to a new backend list; the caller must then publish a snapshot.
    ///
    /// `removedIndices` holds the indices of removed backends. `joinedAt` is when the new ones were added, if known.
    func setBackendList(_ backendList: PoolBackendList, removedIndices: [Int], joinedAt: Duration?) {
        for index in removedIndices {
            self.backends[index].checker?.stop()
            self.removedBackendCheckCounts.add(self.backends[index].checkCounts)
        }
        let indices = backendList.indicesInPreviousList
        self.backendList = backendList
        self.backends = Self.makeSupervisedBackends(
            of: backendList,
            previous: self.backends,
            previousIndices: indices,
            context: SupervisedBackend.PoolContext(
                nodeName: self.dependencies.nodeName,
                check: self.sharedPool.configuration.healthCheck,
                isHealthCheckKindUnchanged: true,
                canEject: backendList.canEjectBackends,
                now: self.now()
            ),
            joinedAt: joinedAt
        )
        self.inFlightCountsByMember = self.inFlightCountsByMember.mapValues { counts in
            indices.map { index in index.map { counts[$0] } ?? 0 }
        }
        self.previousLoadCoordinator = self.loadCoordinator.map { ($0, indices) }
        self.loadCoordinator = nil
    }

    package var snapshot: PoolSnapshot {
        var lists: [[Bool]] = []
        /// Returns the result of a predicate for each backend.
        ///
        /// An identical earlier array is reused to save memory, since most are all true or all false.
        func flagsByBackend(_ holds: (SupervisedBackend) -> Bool) -> [Bool] {
            let list = self.backends.map(holds)
            if let known = lists.first(where: { $0 == list }) { return known }
            lists.append(list)
            return list
        }
        return PoolSnapshot(
            backendList: self.backendList,
            selectionTable: self.selectionTable,
            isUsableByBackend: flagsByBackend(\.isUsable),
            acceptsNewTrafficByBackend: flagsByBackend { $0.isUsable && $0.weight > 0 },
            isDownByBackend: flagsByBackend(\.isDown),
            keepsIdleConnectionsByBackend: flagsByBackend { $0.isUsable || $0.keepsStickySessions },
            isDrainingByBackend: flagsByBackend { $0.state == .draining },
            shouldCloseTCPStreamsByBackend: flagsByBackend(\.shouldCloseTCPStreams),
            uncheckedStickyBackends: self.uncheckedStickyBackends,
            respondingBackends: self.respondingBackends,
            servesNewestFirst: self.queueOverload.endsAt != nil
                && self.sharedPool.configuration.queue.order == .adaptive,
            hasZones: self.zoneMap != nil,
            alwaysLeavesDownBackends: self.policy.alwaysLeavesDownBackends,
            areAllBackendsOut: self.backends.allSatisfy(\.isDownOrDrained),
            hold: self.hold,
            activeGate: self.activeGate
        )
    }

    package func start() {
        self.isRunning = true
        for source in self.sharedPool.settings.sourceAddresses where StreamSocket.isUnassigned(source) {
            self.logger.error(
                "source address is not assigned to this host",
                metadata: [
                    "pool": "\(self.sharedPool.settings.name)", "address": "\(source.ipAddress ?? "")",
                    "remedy": "add it to an interface, or remove it from 'source_addresses'",
                ]
            )
        }
        self.assignHealthChecks()
        self.scheduleNextEvent()
    }

    /// Stops all health checks and timers.
    package func stop() {
        self.isRunning = false
        self.snapshotSchedule = .none
        for index in self.backends.indices {
            self.backends[index].checker?.stop()
            self.backends[index].checker = nil
        }
        for closer in self.closers.values { closer.cancel() }
        self.closers = [:]
        self.timer?.cancel()
        self.timer = nil
        self.timerDeadline = nil
    }

    /// Applies operator overrides and publishes a snapshot if any changed.
    func apply(_ overrides: [BackendOverrides]?) { if self.storeOverrides(overrides) { self.publishSnapshot() } }

    /// Stores the overrides for each backend; nil clears them all.
    ///
    /// Returns true if any changed. The caller must then publish a snapshot.
    func storeOverrides(_ overrides: [BackendOverrides]?) -> Bool {
        var isChanged = false
        for index in self.backends.indices {
            let new = overrides?[index] ?? BackendOverrides()
            guard new != self.backends[index].overrides else { continue }
            if self.backends[index].overrides.isDraining, !new.isDraining { self.recheck(backend: index) }
            self.backends[index].overrides = new
            let starts: [UInt64?] = [self.backends[index].drainStartMilliseconds, new.drain?.time.milliseconds]
            self.backends[index].drainStartMilliseconds = new.isDraining ? starts.compactMap(\.self).min() : nil
            isChanged = true
            let metadata: Logger.Metadata = [
                "weight": "\(self.backends[index].weight)", "draining": "\(new.isDraining)",
            ]
            self.log(backendIndex: index, "backend override applied", metadata)
        }
        return isChanged
    }

    // MARK: Snapshots

    /// When the next pool snapshot is scheduled to be built.
    private enum SnapshotSchedule: Int {
        case none
        /// The snapshot is built after a delay proportional to the number of backends.
        case later
        /// The pool snapshot is rebuilt at the end of this event loop iteration.
        case now
    }

    /// The delay for batching backend changes into one pool snapshot, which is multiplied by the number of backends.
    private static let batchDelayPerBackend = Duration.microseconds(10)
    /// The minimum delay worth scheduling a timer for when batching backend changes into one pool snapshot.
    private static let minBatchDelay = Duration.milliseconds(2)

    /// Schedules a rebuild of the pool snapshot, batching all backend changes until then.
    ///
    /// Set `isUrgent` if requests are going to a down backend or finding none; the snapshot is then built in this event
    /// loop iteration. Otherwise large pools wait briefly, because thousands of backends come up one by one at startup
    /// and each rebuild takes linear time.
    func scheduleSnapshotUpdate(isUrgent: Bool) {
        let batchDelay = Self.batchDelayPerBackend * self.backends.count
        let isNow = isUrgent || batchDelay < Self.minBatchDelay
        let pending = isNow ? SnapshotSchedule.now : .later
        guard pending.rawValue > self.snapshotSchedule.rawValue else { return }
        self.snapshotSchedule = pending
        let supervisor = NIOLoopBound(self, eventLoop: self.eventLoop)
        @Sendable func finish() { if supervisor.value.snapshotSchedule != .none { supervisor.value.publishSnapshot() } }
        if isNow {
            self.eventLoop.execute { finish() }
        } else {
            // Scale the delay so that building snapshots takes at most a fifth of the event loop's time.
            let delay = max(batchDelay, self.lastSnapshotBuildDuration * 4)
            self.eventLoop.scheduleTask(in: .nanoseconds(Int64(clamping: delay.nanoseconds))) { finish() }
        }
    }

    /// Builds a snapshot of the pool's backend states and publishes it to the event loops.
    package func publishSnapshot() {
        let begin = Self.now
        defer { self.lastSnapshotBuildDuration = Self.now - begin }
        self.snapshotSchedule = .none
        self.rebuildSelectionTable()
        self.loopCallbacks.publishSnapshot(self.snapshot)
        self.checkAllBackendsIfNoneUp(isAnyUp: self.isAnyBackendUp)
        self.scheduleNextEvent()
    }

    /// The current time of the supervisor's clock.
    package func now() -> Duration { self.dependencies.now() }

    /// The monotonic clock's time.
    package static var now: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }

    func log(backendIndex: Int, _ message: Logger.Message, _ metadata: Logger.Metadata, level: Logger.Level = .notice) {
        var metadata = metadata
        metadata["pool"] = "\(self.sharedPool.settings.name)"
        metadata["backend"] = "\(self.backends[backendIndex].sharedState.name)"
        self.logger.log(level: level, message, metadata: metadata)
    }
}
