package import ApusConfiguration
import Balancing
package import ClientLimits
import ClusterLimits
package import Gossip
import Health
package import Logging
import NIOConcurrencyHelpers
package import NIOCore

/// Connects the data plane to the cluster: routes members' reports to the pools and collects this node's reports.
///
/// Confined to the control event loop, on which the cluster runs too.
package final class DataPlaneClusterBridge: @unchecked Sendable {
    /// The interval between updates of the backends' traffic shares.
    ///
    /// In simulations, 20 ms balances as well as 5 ms at a quarter of the cost.
    private static let trafficShareRefreshInterval = TimeAmount.milliseconds(20)
    /// The interval between updates of the backends' traffic shares while there is no traffic.
    ///
    /// Wakeups are most of an idle node's CPU cost.
    private static let idleRefreshInterval = TimeAmount.milliseconds(100)
    /// The time a cluster member needs to report the load of all its pools, allowing for one lost packet.
    static let loadReportCycleDuration = Duration.seconds(2)
    /// The interval between searches for members whose health reports are wrong.
    private static let faultyMemberScanInterval = Duration.milliseconds(250)
    /// The maximum number of rate limit buckets per report, which fills most of a packet.
    private static let maxReportedRateLimitBuckets = 64
    /// The maximum number of per-client connection counts reported to members.
    private static let maxReportedClients = 16_384

    private let sameHostInstanceTable: NIOLockedValueBox<SameHostInstanceTable>
    /// Whether this instance accepts from the listening sockets that it shares with other instances on the host.
    package let acceptState: SharedSocketAcceptState
    let rateLimitBuckets: TokenBucketTable
    let clientConnectionCounts: ClientConnectionCounts
    private let logger: Logger
    var supervisors: [PoolSupervisor] = []
    var poolIndexByBackend: [BackendKey: Int] = [:]
    var poolIndexByGossipID: [PoolKey: Int] = [:]
    /// The load that this node reports for each pool, in the order of ``supervisors``.
    var loadTable = PoolLoadTable()
    private var healthCheckedPools: [PoolSupervisor] = []
    package private(set) var singleActivePools: [PoolSupervisor] = []
    /// Yields once the node has a `single_active` pool; thread-safe.
    package let singleActiveSignal: (stream: AsyncStream<Void>, continuation: AsyncStream<Void>.Continuation) =
        AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(1))
    private var liveMembers: [ClusterView.Member] = []
    private var overrideTable: OverrideTable = OverrideTable()
    private var isRetargetingScheduled: Bool = false
    /// Called with the overrides whose targets have changed, so that they are stored.
    package var onOverridesRetargeted: (([BackendOverride]) -> Void)?
    /// Members whose own health checks or network appear to be broken.
    private var faultyMembers: Set<String> = []
    /// When each member began its current cycle of load reports, which together cover all of its pools.
    var loadReportCycleStartByMember: [MemberIdentity: Duration] = [:]
    private var nextFaultyMemberScanAt = Duration.zero
    let transport = DataPlanePeerMessageSender()
    let connectionLimitEnforcer: LimitEnforcer
    private let inFlightCountBroadcaster: InFlightCountBroadcaster
    let outcomeCollector: OutcomeCollector
    var silentMemberDetector: SilentMemberDetector
    /// Called when a health report changes, so that it is sent without waiting for the periodic sample.
    package var onHealthReportsChanged: () -> Void = {}
    private var timer: Scheduled<Void>?

    package init(
        gossipInterval: Duration,
        rateLimitBuckets: TokenBucketTable,
        clientConnectionCounts: ClientConnectionCounts = ClientConnectionCounts(),
        logger: Logger
    ) {
        self.rateLimitBuckets = rateLimitBuckets
        self.clientConnectionCounts = clientConnectionCounts
        self.logger = logger
        self.connectionLimitEnforcer = LimitEnforcer(transport: self.transport, logger: logger)
        self.inFlightCountBroadcaster = InFlightCountBroadcaster(transport: self.transport)
        self.outcomeCollector = OutcomeCollector(transport: self.transport)
        self.silentMemberDetector = SilentMemberDetector(gossipInterval: gossipInterval)
        let table = SameHostInstanceTable(reportInterval: gossipInterval)
        self.acceptState = SharedSocketAcceptState(reportLifetime: table.reportLifetime)
        self.sameHostInstanceTable = NIOLockedValueBox(table)
    }

    /// The other Apus instances on this host; thread-safe.
    package var sameHostInstances: [SameHostInstance] {
        let now = PoolSupervisor.now
        return self.sameHostInstanceTable.withLockedValue { $0.otherInstances(at: now) }
    }

    /// Sets how balancing messages are sent; called once, before the cluster starts on `eventLoop`.
    package func configureTransport(
        on eventLoop: any EventLoop,
        send: @escaping (DataPlanePeerMessage, [PeerAddress]) -> Void
    ) {
        (self.transport.eventLoop, self.transport.sendPacket) = (eventLoop, send)
    }

    /// Returns why a pool's `max_connections` limits are approximate, or nil if they are exact.
    package func approximateLimitReason(ofPool name: String) -> String? {
        self.connectionLimitEnforcer.approximateLimitReason(of: GossipKeyHasher.poolKey(name))?.rawValue
    }

    /// Starts refreshing the traffic shares periodically.
    package func start(on eventLoop: any EventLoop) {
        self.scheduleRefresh(on: eventLoop, after: Self.trafficShareRefreshInterval)
    }

    private func scheduleRefresh(on eventLoop: any EventLoop, after delay: TimeAmount) {
        let bridge = NIOLoopBound(self, eventLoop: eventLoop)
        self.timer = eventLoop.scheduleTask(in: delay) {
            let isBusy = bridge.value.refreshTrafficShares()
            bridge.value.scheduleRefresh(
                on: eventLoop,
                after: isBusy ? Self.trafficShareRefreshInterval : Self.idleRefreshInterval
            )
        }
    }

    /// Stops refreshing the traffic shares.
    package func stop() {
        self.timer?.cancel()
        self.timer = nil
    }

    /// Sets the pools at startup or after a reload, and applies the current cluster state to them.
    package func setPools(_ patch: ListPatch<PoolSupervisor>) {
        let (displaced, coming) = (patch.replacedElements(in: self.supervisors), patch.changes.map(\.element))
        let before = Dictionary(displaced.map { ($0.sharedPool.settings.name, $0) }) { first, _ in first }
        patch.apply(to: &self.supervisors)
        self.loadTable.updatePools(patch)
        if (displaced + coming).contains(where: { $0.sharedPool.configuration.healthCheck != nil }) {
            self.healthCheckedPools = self.supervisors.filter { $0.sharedPool.configuration.healthCheck != nil }
            self.singleActivePools = self.healthCheckedPools.filter { $0.activeGate != nil }
            if !self.singleActivePools.isEmpty { self.singleActiveSignal.continuation.yield() }
        }
        for supervisor in displaced {
            self.connectionLimitEnforcer.unregisterPool(
                GossipKeyHasher.poolKey(supervisor.sharedPool.settings.name)
            )
            self.inFlightCountBroadcaster.removePool(supervisor)
            self.outcomeCollector.remove(supervisor)
            self.poolIndexByGossipID[GossipKeyHasher.poolKey(supervisor.sharedPool.settings.name)] = nil
            self.overrideTable.pools[supervisor.sharedPool.settings.name] = nil
            for key in supervisor.backendList.gossipIDs { self.poolIndexByBackend[key] = nil }
        }
        for (pool, supervisor) in patch.changes {
            self.poolIndexByGossipID[self.loadTable.samplers[pool].poolGossipID] = pool
            self.overrideTable.pools[supervisor.sharedPool.settings.name] = OverrideTable.PoolEntry(
                supervisor.sharedPool.configuration,
                backends: supervisor.backendList.configuredBackends
            )
            for key in supervisor.backendList.gossipIDs { self.poolIndexByBackend[key] = pool }
        }
        let haveOverridesChanged: (String) -> Bool = self.overrideTable.regroup(self.overrideTable.all)
        for supervisor in coming {
            self.connectionLimitEnforcer.register(supervisor, backendList: supervisor.backendList)
            self.outcomeCollector.watch(supervisor)
            let old = before[supervisor.sharedPool.settings.name]
            // A pool supervisor that survived the reload already knows the cluster members and backend overrides.
            guard old !== supervisor else { continue }
            if !self.liveMembers.isEmpty { supervisor.apply(self.liveMembers) }
            supervisor.setFaultyMembers(self.faultyMembers)
            supervisor.onHealthReportChanged = { [weak self] in self?.onHealthReportsChanged() }
            if let old { supervisor.copyLoadReports(from: old) }
            supervisor.setActiveStatus(old?.activeStatus)
            self.applyOverrides(to: supervisor)
        }
        if !self.overrideTable.all.isEmpty { self.applyOverrides(toPoolsWhere: haveOverridesChanged) }
    }

    /// Replaces a pool's backends and applies the cluster state to them.
    ///
    /// The cost is proportional to the size of this pool alone.
    package func replaceBackends(of supervisor: PoolSupervisor, with backends: [ApusConfiguration.Pool.Backend]) {
        let before = supervisor.backendList
        // The index is nil for a pool that a reload has added but ``setPools(_:)`` has not registered yet.
        let pool: Int? = self.poolIndexByGossipID[GossipKeyHasher.poolKey(supervisor.sharedPool.settings.name)]
            .flatMap {
                self.supervisors[$0] === supervisor ? $0 : nil
            }
        let entry: OverrideTable.PoolEntry = OverrideTable.PoolEntry(
            supervisor.sharedPool.configuration,
            backends: backends
        )
        supervisor.replaceBackends(with: backends) { backendList in
            if pool != nil { self.connectionLimitEnforcer.register(supervisor, backendList: backendList) }
            return backendList.overridesByBackend(self.overrideTable.overrides(in: entry))
        }
        guard let pool else { return }
        self.overrideTable.pools[entry.name] = entry
        if !entry.isDynamic { self.scheduleRetargeting() }
        let backendList = supervisor.backendList
        for index in backendList.removedIndices(from: before) { self.poolIndexByBackend[before.gossipIDs[index]] = nil }
        for (key, former) in zip(backendList.gossipIDs, backendList.indicesInPreviousList) where former == nil {
            self.poolIndexByBackend[key] = pool
        }
    }

    /// Returns the local pool and backend indices for a backend's gossip ID, or nil if this node has no such backend.
    func indices(of key: BackendKey) -> (pool: Int, backend: Int)? {
        guard let pool = self.poolIndexByBackend[key] else { return nil }
        return self.supervisors[pool].backendList.index(of: key).map { (pool, $0) }
    }

    /// Returns the indices of the backend that has a subject's name or, as its sole address, that address.
    private func indices(of subject: BackendOverride.Subject) -> (pool: Int, backend: Int)? {
        if let named = self.indices(of: GossipKeyHasher.backendKey(subject.backend, inPool: subject.pool)) {
            return named
        }
        guard let pool = self.poolIndexByGossipID[GossipKeyHasher.poolKey(subject.pool)] else { return nil }
        return self.supervisors[pool].backendList.indicesBySoleAddress[subject.backend].map { (pool, $0) }
    }

    // MARK: Cluster state

    package func apply(_ view: ClusterView) {
        let liveMembers = view.liveMembers
        if liveMembers != self.liveMembers {
            self.liveMembers = liveMembers
            self.transport.apply(view)
            self.connectionLimitEnforcer.apply(view)
            self.clientConnectionCounts.setClusterSize(max(1, liveMembers.count))
            for supervisor in self.supervisors { supervisor.apply(liveMembers) }
        }
        self.updateSameHostInstanceTable { $0.apply(view, at: $1) }
        self.apply(view.overrides)
    }

    package func apply(_ overrides: [BackendOverride]) {
        guard overrides != self.overrideTable.all else { return }
        self.applyOverrides(toPoolsWhere: self.overrideTable.regroup(overrides))
    }

    /// Returns the targets for a new override.
    package func targets(of subject: BackendOverride.Subject) -> [BackendOverride.Target] {
        self.overrideTable.target(named: subject.backend, inPool: subject.pool).map { [$0] } ?? []
    }

    private func applyOverrides(toPoolsWhere hasChanged: (String) -> Bool) {
        for supervisor in self.supervisors where hasChanged(supervisor.sharedPool.settings.name) {
            self.applyOverrides(to: supervisor)
        }
        self.scheduleRetargeting()
    }

    private func applyOverrides(to supervisor: PoolSupervisor) {
        let pool: OverrideTable.PoolEntry? = self.overrideTable.pools[supervisor.sharedPool.settings.name]
        supervisor.apply(supervisor.backendList.overridesByBackend(pool.map(self.overrideTable.overrides(in:))))
    }

    /// Updates the overrides' targets after the current task, which may be halfway through a reload.
    private func scheduleRetargeting() {
        guard self.onOverridesRetargeted != nil, !self.overrideTable.all.isEmpty, !self.isRetargetingScheduled,
            let eventLoop = self.supervisors.first?.eventLoop
        else { return }
        self.isRetargetingScheduled = true
        eventLoop.execute {
            self.isRetargetingScheduled = false
            let retargeted: [BackendOverride] = self.overrideTable.retargeted()
            if !retargeted.isEmpty { self.onOverridesRetargeted?(retargeted) }
        }
    }

    // MARK: Reports to members

    package func makeLoadReport(at time: Duration) -> LoadReport {
        var load = LoadReport(
            sharedSocketConnections: self.acceptState.openConnectionCount,
            acceptCounter: self.acceptState.reportedAcceptCount
        )
        self.updateSameHostInstanceTable { table, _ in table.recordLocalAcceptCount(load.acceptCounter, at: time) }
        for pool in self.supervisors.indices where !self.loadTable.isIdle(poolAt: pool) {
            if let isSaturated = self.supervisors[pool].saturation(at: time) {
                load.essentialCounts.append(
                    .init(
                        key: BackendKey(rawValue: self.loadTable.samplers[pool].poolGossipID.rawValue),
                        inFlight: isSaturated ? 1 : 0
                    )
                )
            }
            self.inFlightCountBroadcaster.enableOrDisableUpdates(
                for: self.supervisors[pool],
                roundTripTime: self.connectionLimitEnforcer.roundTripTime
            )
        }
        self.loadTable.sampleDuePools(self.supervisors, at: time)
        (load.backendCounts, load.poolRates) = (self.loadTable.backendInFlightCounts, self.loadTable.poolRequestRates)
        for count in load.backendCounts { load.inFlight &+= count.inFlight }
        // Members remove an override once no load report lists its backend.
        for override in self.overrideTable.all {
            let key: BackendKey = GossipKeyHasher.backendKey(override.subject.backend, inPool: override.subject.pool)
            guard
                let (pool, backend) = self.indices(of: override.subject)
                    ?? self.indices(of: override.currentSubjects[0])
            else { continue }
            load.essentialCounts.append(
                .init(
                    key: key,
                    inFlight: UInt32(clamping: self.supervisors[pool].selectionTable.inFlightCount(ofBackend: backend))
                )
            )
        }
        load.needsRelay = self.connectionLimitEnforcer.needsRelay
        load.rateLimitUsage = self.rateLimitBuckets.takeUsageReport(maxBuckets: Self.maxReportedRateLimitBuckets)
        load.clientCounts = self.clientConnectionCounts.reportsForPeers(maxClients: Self.maxReportedClients).map {
            LoadReport.ClientCount($0)
        }
        return load
    }

    package func healthReports(at time: Duration) -> [HealthReport] {
        self.healthCheckedPools.flatMap { supervisor in
            supervisor.backends.compactMap { backend in
                guard let observation = backend.healthState?.localObservation(now: time) else { return nil }
                return HealthReport(
                    key: backend.sharedState.gossipID,
                    isUp: observation.isUp,
                    consecutiveResults: UInt16(clamping: observation.consecutiveResults),
                    ageMilliseconds: UInt32(clamping: observation.age.nanoseconds / 1_000_000),
                    upForMilliseconds: observation.upFor.map { UInt32(clamping: $0.nanoseconds / 1_000_000) },
                    drainingForMilliseconds: observation.drainingFor.map {
                        UInt32(clamping: $0.nanoseconds / 1_000_000)
                    }
                )
            }
        }
    }

    func updateSameHostInstanceTable(_ change: (inout SameHostInstanceTable, Duration) -> Void) {
        let now = PoolSupervisor.now
        let part = self.sameHostInstanceTable.withLockedValue { table in
            change(&table, now)
            return table.acceptRole(at: now)
        }
        self.acceptState.publishAcceptRole(part, at: NIODeadline.now().uptimeNanoseconds)
    }

    /// Finds the members whose health reports should be ignored: they report most backends down that are up for this node.
    private func detectFaultyMembers() {
        var members = FaultyMemberDetector()
        for supervisor in self.healthCheckedPools {
            for case let verdict? in supervisor.backends.lazy.map(\.healthState) { members.countReports(verdict) }
        }
        let faultyMembers = members.faultyMembers
        guard faultyMembers != self.faultyMembers else { return }
        for name in faultyMembers.subtracting(self.faultyMembers).sorted() {
            self.logger.warning(
                "member reports most healthy backends as down; check its health checks and network",
                metadata: ["member": "\(name)"]
            )
        }
        self.faultyMembers = faultyMembers
        for supervisor in self.supervisors { supervisor.setFaultyMembers(faultyMembers) }
    }

    /// Updates the traffic shares and returns whether any pool has load.
    private func refreshTrafficShares() -> Bool {
        let now = PoolSupervisor.now
        var isBusy = false
        let active = self.supervisors.indices.filter { !self.loadTable.isIdle(poolAt: $0) }.map { self.supervisors[$0] }
        // Traffic shares need updating only if the cluster has other live members.
        if self.liveMembers.count > 1 {
            let silent: Set<String> = self.silentMemberDetector.silentMembers(at: now)
            let expired: Set<String> = self.silentMemberDetector.expiredMembers(at: now)
            for supervisor in active {
                supervisor.loadCoordinator?.setOverdueMembers(silent)
                supervisor.setExpiredMembers(expired)
                isBusy = supervisor.refreshTrafficShares(at: now) || isBusy
            }
        }
        if now >= self.nextFaultyMemberScanAt {
            self.nextFaultyMemberScanAt = max(self.nextFaultyMemberScanAt + Self.faultyMemberScanInterval, now)
            // Without other members, skip the scan of every backend's health reports.
            if self.liveMembers.count > 1 || !self.faultyMembers.isEmpty { self.detectFaultyMembers() }
        }
        return isBusy
    }
}
