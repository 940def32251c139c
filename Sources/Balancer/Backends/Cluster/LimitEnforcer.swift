import ApusConfiguration
import Balancing
import Base
import ClusterLimits
import Gossip
import Logging
import NIOCore

/// Enforces `max_connections` across the cluster by driving ``ConnectionLimitStateMachine``.
///
/// Confined to the control event loop.
final class LimitEnforcer: @unchecked Sendable {
    private struct LimitedPool {
        let supervisor: PoolSupervisor
        let limits: [LocalConnectionLimit]
        var holdTime: ConnectionSlotHoldTimeMeter
    }

    private let stateMachine = ConnectionLimitStateMachine()
    private let transport: DataPlanePeerMessageSender
    private let logger: Logger
    private var pools: [PoolKey: LimitedPool] = [:]
    private var poolsByLimitKey: [UInt64: PoolKey] = [:]
    /// The pools that have signaled a change in their demand for connection slots, which has yet to be processed.
    private var changedPools: Set<PoolKey> = []
    /// Caps how often the event loops of a saturated pool wake the control loop.
    private var controlLoopWakeBudget = SendBudget(interval: 500, burst: 64)
    private var timer: (at: Microseconds, task: Scheduled<Void>)?
    private var exactnessLog: LimitExactnessLog = LimitExactnessLog()

    init(transport: DataPlanePeerMessageSender, logger: Logger) {
        (self.transport, self.logger) = (transport, logger)
        self.stateMachine.context.reportedUsage = { [weak self] key, member in
            guard let self, let pool = self.poolsByLimitKey[key], let supervisor = self.pools[pool]?.supervisor else {
                return nil
            }
            return supervisor.reportedUsage(
                of: member.name,
                backend: supervisor.backendList.index(of: BackendKey(rawValue: key))
            )
        }
    }

    var roundTripTime: Microseconds { self.stateMachine.roundTripTime }
    var needsRelay: Bool { self.stateMachine.needsRelay(now: self.transport.now) }

    /// Returns why a pool's cluster-wide `max_connections` is enforced only approximately, or nil if it is exact.
    func approximateLimitReason(of pool: PoolKey) -> InexactConnectionLimitReason? {
        guard self.stateMachine.approximateLimitReason == nil, self.stateMachine.coordinatorIdentity != nil else {
            return self.stateMachine.approximateLimitReason
        }
        return self.pools[pool]?.limits.contains { $0.isEnforcedApproximately } == true ? .slowLink : nil
    }

    /// Registers a pool's connection limits, which must happen before the event loops see `backendList`.
    func register(_ supervisor: PoolSupervisor, backendList: PoolBackendList) {
        guard supervisor.sharedPool.isClustered else { return }
        let pool: PoolKey = GossipKeyHasher.poolKey(supervisor.sharedPool.settings.name)
        var previous: LimitedPool? = self.pools[pool]
        previous?.holdTime.restartMeasurementWindow()
        self.unregisterPool(pool)
        var limits: [LocalConnectionLimit] = []
        func configureLimit(_ value: Int?, key: UInt64, server: Int = 0, slots: ConnectionSlotQuota?) {
            guard let slots else { return self.stateMachine.removeLimit(key: key) }
            guard let value else { return self.stateMachine.removeLimit(on: slots) }
            limits.append(self.stateMachine.setLimit(maxConnections: value, key: key, server: server, slots: slots))
            self.poolsByLimitKey[key] = pool
        }
        configureLimit(
            supervisor.sharedPool.configuration.maxConnections,
            key: pool.rawValue,
            slots: supervisor.sharedPool.connectionQuota
        )
        let limited: [Pool.Backend] = backendList.configuredBackends.filter { $0.maxConnections != nil }
        let namesPerServer: [Endpoint: Int] = Dictionary(limited.map { ($0.server, 1) }, uniquingKeysWith: +)
        for (configured, backend) in zip(backendList.configuredBackends, backendList.backends) {
            // A server that is listed twice has two limits.
            let isIdentified: Bool = namesPerServer[configured.server] == 1 && !configured.isOnThisHost
            configureLimit(
                configured.maxConnections,
                key: backend.gossipID.rawValue,
                server: isIdentified ? Int(XXH64.hash(configured.server.text, seed: pool.rawValue) >> 15) : 0,
                slots: backend.load.connectionQuota
            )
        }
        guard !limits.isEmpty else { return }
        self.pools[pool] = LimitedPool(
            supervisor: supervisor,
            limits: limits,
            holdTime: previous?.holdTime ?? ConnectionSlotHoldTimeMeter()
        )
        self.changedPools.insert(pool)
        self.scheduleStateMachineRun(at: 0)
    }

    /// Stops tracking a pool's connection limits.
    ///
    /// Its in-flight requests still count toward them until they end.
    func unregisterPool(_ pool: PoolKey) {
        for limit in self.pools.removeValue(forKey: pool)?.limits ?? [] {
            (limit.isRemovedFromConfiguration, limit.queuedRequests, self.poolsByLimitKey[limit.limitKey]) = (
                true, nil, nil
            )
        }
    }

    func apply(_ view: ClusterView) {
        self.stateMachine.setMembers(
            view.liveMembers.map(\.identity),
            local: view.localIdentity,
            now: self.transport.now
        )
        self.scheduleStateMachineRun(at: 0)
    }

    func receive(_ message: ConnectionSlotMessage<ConnectionSlotClaim>, from member: MemberIdentity) {
        self.stateMachine.receive(message, from: member, now: self.transport.now)
        self.scheduleStateMachineRun(at: 0)
    }

    func receive(_ message: ConnectionSlotMessage<ConnectionSlotGrant>, from member: MemberIdentity) {
        self.stateMachine.receive(message, from: member, now: self.transport.now)
        self.advanceStateMachine()
    }

    private func advanceStateMachine() {
        let now: Microseconds = self.transport.now
        if self.stateMachine.sendHeartbeatsIfDue(now: now) {
            for (key, pool) in self.pools where !pool.supervisor.sharedPool.idleFlag.isIdle {
                self.pools[key]?.holdTime.sample(pool.supervisor.backendList.backends.lazy.map(\.load), now: now)
                self.changedPools.insert(key)
            }
        }
        if !self.changedPools.isEmpty, self.stateMachine.coordinatorIdentity != nil,
            self.controlLoopWakeBudget.tryTakeToken(now: now)
        {
            for pool in self.changedPools { self.sampleConnectionDemand(ofPool: pool) }
            self.changedPools = []
        }
        let output: ConnectionLimitStateMachine.Output = self.stateMachine.takeOutput(now: now)
        for pool in Set(output.changedLimitKeys.compactMap { self.poolsByLimitKey[$0] }) {
            guard let supervisor = self.pools[pool]?.supervisor else { continue }
            supervisor.loadCoordinator?.publishInFlightLimits()
            supervisor.updateConnectionLimitShare()
            supervisor.loopCallbacks.wakeQueuedRequests()
            // Requests that were queued for a full backend may now be waiting on the pool's `max_connections` instead,
            // so report the pool's demand again to the member that grants connection slots.
            if supervisor.sharedPool.connectionQuota != nil { self.changedPools.insert(pool) }
        }
        for (message, recipient) in output.packets { self.transport.send(message, to: recipient) }
        if !self.pools.isEmpty {
            let reason: InexactConnectionLimitReason? = self.stateMachine.approximateLimitReason
            self.exactnessLog.update(reason: reason, at: .microseconds(now), to: self.logger)
        }
        guard self.stateMachine.coordinatorIdentity != nil else { return }
        self.scheduleStateMachineRun(
            at: min(
                self.stateMachine.nextSendDeadline,
                self.changedPools.isEmpty ? .max : self.controlLoopWakeBudget.nextTokenAt
            )
        )
    }

    /// Passes a pool's queued requests and slots in use to the connection limit state machine.
    private func sampleConnectionDemand(ofPool key: PoolKey) {
        guard let pool = self.pools[key], let eventLoop = self.transport.eventLoop else { return }
        let shared: SharedPoolState = pool.supervisor.sharedPool
        shared.queuedDemand.changeSignal.arm { [weak self] in
            eventLoop.execute { [weak self] in
                self?.changedPools.insert(key)
                self?.advanceStateMachine()
            }
        }
        var ranks: [UInt64: Microseconds] = shared.queuedDemand.firstRankByBackend()
        // Ignore queued requests whose backends are all full. They cannot use a free slot of the pool's
        // `max_connections`, and would block newer requests that can.
        let fullBackends = Set(pool.limits.lazy.filter { $0.isFull }.map { $0.limitKey })
        ranks[key.rawValue] = ranks.lazy.filter { !fullBackends.contains($0.key) }.map(\.value).min()
        // A request that waits for its sticky session's backend claims no slot of another.
        var sessions: [UInt64: Int] = shared.queuedDemand.sessions.counts
        let others: Int = shared.queuedRequestCount - sessions.values.reduce(0, +)
        sessions[key.rawValue] = sessions.filter { !fullBackends.contains($0.key) }.values.reduce(0, +)
        for limit in pool.limits {
            let waiterCount: Int = max(1, others + (sessions[limit.limitKey] ?? 0))
            limit.queuedRequests = ranks[limit.limitKey].map { (waiterCount, $0) }
            limit.meanRequestDuration = pool.holdTime.meanHoldTime
            limit.smoothedRequestDuration = pool.holdTime.smoothedHoldTime
        }

        let now: Microseconds = self.transport.now
        self.stateMachine.reportUsage(ofAlternatives: pool.limits.filter { $0.limitKey == key.rawValue }, now: now)
        self.stateMachine.reportUsage(ofAlternatives: pool.limits.filter { $0.limitKey != key.rawValue }, now: now)
    }

    /// Schedules the connection limit state machine to run no later than `time`.
    private func scheduleStateMachineRun(at time: Microseconds) {
        guard let eventLoop = self.transport.eventLoop, time < self.timer?.at ?? .max else { return }
        self.timer?.task.cancel()
        let task: Scheduled<Void> = eventLoop.scheduleTask(deadline: .uptimeNanoseconds(UInt64(clamping: time) * 1_000))
        { [weak self] in
            self?.timer = nil
            self?.advanceStateMachine()
        }
        self.timer = (time, task)
    }
}
