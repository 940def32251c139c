import ApusConfiguration
import Backends
import Balancing
import Base
import Certificates
import EventLoops
import Gossip
import Health
import Logs
import NIOConcurrencyHelpers
import NIOCore
import Routing
package import Statistics
import TLS
import Tracing

extension ProxyServer {
    /// The number of pools per report batch, which bounds memory use and the work per event loop iteration.
    static let poolsPerReportBatch = 128

    /// A copy of the backend state that a ``PoolSupervisor`` tracks, taken for a status report.
    private struct SupervisorState: Sendable {
        let backendList: PoolBackendList
        /// The state of each backend, or empty if the report omits backends.
        let backends: [SupervisedBackend]
        let removedBackendHealthCheckCounts: HealthCheckCounters
        /// The number of requests that other cluster members have in flight at each backend.
        let remoteInFlightByBackend: [Int]
        /// The fraction of its weight that each backend gets during slow start.
        let slowStartFactors: [Double]
        let evidence: [FailureEvidence?]
        let idleReasons: [BackendIdleReason?]
        let removedBackends: [RemovedBackend]
        let zones: [ZoneStatus]
        let active: ActiveBackendReport?
        var limitFallbackReason: String?
        let pool: Pool
        let isSingleActive: Bool
        /// Whether the pool has a drain deadline, and TCP or UDP listeners to which it applies.
        let endsStreams: Bool

        init(_ supervisor: PoolSupervisor, of server: ProxyServer, withBackends: Bool = true) {
            self.pool = supervisor.sharedPool.configuration
            self.isSingleActive = supervisor.sharedPool.settings.policy.eligibility == .singleActive
            self.endsStreams = self.pool.drainDeadline != nil && server.hasLayer4Listener(forPool: self.pool.name)
            self.backendList = supervisor.backendList
            self.backends = withBackends ? supervisor.backends : []
            self.removedBackendHealthCheckCounts = supervisor.removedBackendCheckCounts
            self.remoteInFlightByBackend = self.backends.indices.map(supervisor.remoteInFlightCount)
            self.evidence = self.backends.indices.map(supervisor.failureEvidence)
            self.idleReasons = withBackends ? supervisor.idleReasons : []
            self.zones = supervisor.zoneStatuses
            self.active =
                supervisor.activeStatus.map { ActiveBackendReport($0) }
                ?? (self.isSingleActive ? ActiveBackendReport() : nil)
            let now = supervisor.now()
            self.slowStartFactors = self.backends.indices.map { supervisor.slowStartFactor(ofBackend: $0, now: now) }
            self.removedBackends = supervisor.removedBackends.filter {
                $0.sharedState.load.inFlight > 0 && !$0.isRenamed
            }
        }
    }

    /// Returns the data plane's state and its cumulative traffic counters.
    ///
    /// It does not include log messages, discovery sources or readiness.
    package func report() async -> NodeReport {
        var pools: [PoolReport] = []
        var report = await self.report(includesAllBackends: true) { pools += $0 }
        report.pools = pools
        return report
    }

    /// Returns the report without its pools, which are first passed to `onPoolBatch` in ordered batches.
    ///
    /// Unless `includesAllBackends` is set, Ingress and container pools without health checks omit their backends
    /// until their first request, while all are up, since there may be tens of thousands.
    package func report(includesAllBackends: Bool, onPoolBatch: ([PoolReport]) -> Void) async -> NodeReport {
        let (supervisors, listeners, secured, unrouted) = await self.withSettledState { state in
            (state.supervisors, state.describeListeners(), state.listeners, state.unroutedPoolNames())
        }
        var report = NodeReport()
        for start in stride(from: 0, to: supervisors.count, by: Self.poolsPerReportBatch) {
            let some = Array(supervisors.dropFirst(start).prefix(Self.poolsPerReportBatch))
            var pools = await self.poolReports(
                of: some,
                firstPoolIndex: start,
                includesAllBackends: includesAllBackends
            )
            for index in pools.indices {
                if unrouted.contains(pools[index].name) { pools[index].markUnrouted() }
                report.traffic += pools[index].traffic
            }
            onPoolBatch(pools)
        }
        let counts = await MergedLoopMetrics(of: self.workers, only: MetricsSelection(includesListeners: true))
        let addresses = self.listenerAddresses
        report.listeners = listeners.map { listener in
            var listener = listener
            listener.address = addresses.first { $0.name == listener.name }?.address.text ?? ""
            listener.add(counts.metricsByListenerName[listener.name] ?? ListenerMetrics())
            listener.tcpStatsByBackend = counts.tcpTotalsByListenerName[listener.name]?.report ?? []
            for socket in secured
            where socket.name == listener.name && socket.concurrencyLimits.connectionLimiter.remainingConnections <= 0 {
                listener.waitingClients += socket.acceptor?.backlogLength ?? 0
            }
            guard let tls = secured.first(where: { $0.name == listener.name })?.tls else { return listener }
            report.certificates += tls.identities.map { CertificateInUse($0, of: "listener \(listener.name)") }
            if !tls.identities.isEmpty {
                listener.completedTLSHandshakes = Int(
                    clamping: counts.metricsByListenerName[listener.name]?.completedTLSHandshakes ?? 0
                )
            }
            listener.crlExpiriesByCA = tls.crlExpiryByCAName
            return listener
        }
        report.certificates += supervisors.flatMap { supervisor in
            let pool = supervisor.sharedPool
            return pool.allTLS.contexts.compactMap(\.identity).map {
                CertificateInUse($0, of: "pool \(pool.settings.name)")
            }
        }
        report.inFlight = counts.inFlightCount
        report.cache = self.listenerResources.cache.report
        report.addLocalResponsesToTraffic()
        let (losses, spans) = (self.accessLogs.lossCounters.totals, self.spanExporter.counts)
        report.accessLogDroppedBytes = Int(clamping: losses.droppedBytes)
        report.accessLogWriteFailures = Int(clamping: losses.writeFailures)
        report.spooledBytes = self.workers.first?.uploadSpool.usedBytes ?? 0
        report.regexesOverBudget = RegularExpression.abortedMatchCount
        report.exportedSpans = Int(clamping: spans.exported)
        report.droppedSpansByReason = [
            "refused": Int(clamping: spans.rejected), "queue_full": Int(clamping: spans.dropped),
        ]
        return report
    }

    /// Reports one batch of pools, the first of which has index `firstPoolIndex`.
    private func poolReports(of supervisors: [PoolSupervisor], firstPoolIndex: Int, includesAllBackends: Bool) async
        -> [PoolReport]
    {
        let selection = MetricsSelection(
            poolNames: supervisors.map(\.sharedPool.settings.name),
            firstPoolIndex: firstPoolIndex
        )
        var counts = await MergedLoopMetrics(of: self.workers, only: selection)
        let used = Set(counts.countsByBackendID.values.map(\.poolName))
            .union(counts.metricsByPoolName.filter { $0.value.clientsWithoutBackend > 0 }.keys)
        let gathered = self.controlLoop.submit {
            supervisors.map { supervisor in
                let pool = supervisor.sharedPool.configuration
                let isWanted =
                    includesAllBackends || pool.origin == nil || pool.healthCheck != nil || used.contains(pool.name)
                    || supervisor.backends.contains { $0.state != .up }
                var state = SupervisorState(supervisor, of: self, withBackends: isWanted)
                state.limitFallbackReason = self.clusterBridge.approximateLimitReason(ofPool: pool.name)
                return state
            }
        }
        // This cannot fail, because the control loop runs until the node exits.
        let supervisions = (try? await gathered.get()) ?? []
        counts.mergeRemovedBackendCounts(currentBackends: supervisions.map(\.backendList))
        return zip(supervisors, supervisions).map { self.poolReport($0.sharedPool, counts, $1) }
    }

    /// Reports the backends to which an override of this name applies, or returns nil if the pool does not exist.
    ///
    /// Other backends are skipped, so it is fast even for a large pool.
    package func report(ofBackend name: String, inPool poolName: String) async -> [BackendReport]? {
        let supervisors = await self.withSettledState { $0.supervisors }
        guard let supervisor = supervisors.first(where: { $0.sharedPool.settings.name == poolName }),
            let supervision = try? await self.controlLoop.submit({ SupervisorState(supervisor, of: self) }).get()
        else { return nil }
        func matches(_ backend: Pool.Backend) -> Bool { backend.overrideNames.contains(name) }
        let backendList = supervision.backendList
        let matching = zip(backendList.configuredBackends, backendList.backends).filter { matches($0.0) }.map {
            ObjectIdentifier($0.1)
        }
        let counts = await MergedLoopMetrics(
            of: self.workers,
            only: MetricsSelection(poolNames: [poolName], backendIDs: Set(matching))
        )
        return Self.backendReports(counts, supervision, where: matches)
    }

    /// Reports the states of a pool's backends without their counters, or returns nil if the pool does not exist.
    ///
    /// A backend counts as unchecked until this node has reached it. Call this on the control loop.
    package func stateOnControlLoop(ofPool name: String) -> PoolReport? {
        let supervisor: PoolSupervisor? = self.state.withLockedValue { state in
            state.poolIndices[name].map { state.supervisors[$0] }
        }
        guard let supervisor else { return nil }
        var pool: PoolReport = self.poolReport(
            supervisor.sharedPool,
            MergedLoopMetrics(),
            SupervisorState(supervisor, of: self)
        )
        for (index, backend) in supervisor.backends.enumerated()
        where backend.state == .up && backend.isReportedUpOnlyByPeers {
            pool.backends[index].state = .unchecked
        }
        return pool
    }

    private func hasLayer4Listener(forPool name: String) -> Bool {
        self.state.withLockedValue { state in
            guard let index = state.poolIndices[name] else { return false }
            return state.configuration.listeners.contains { listener in
                listener.tcpRoutes?.contains { $0.poolIndex == index } == true
                    || listener.udpSessionLimits != nil && listener.routes.contains { $0.target == .pool(index) }
            }
        }
    }

    /// Returns the number of exchanges in flight, without building a full report.
    package func inFlightCount() async -> Int {
        var sum = 0
        for worker in self.workers { sum += (try? await worker.eventLoop.submit { worker.inFlightCount }.get()) ?? 0 }
        return sum
    }

    /// For each pool, whether any backend is up.
    package var hasUpBackendByPool: [Bool] {
        self.state.withLockedValue { $0.pools }.map { $0.backendStates.withLockedValue { $0.contains(.up) } }
    }

    /// The number of backends whose first health check on this node is pending, regardless of results from other nodes.
    package var pendingFirstHealthCheckCount: Int {
        self.state.withLockedValue { $0.poolsAffectingReadiness() }.reduce(0) {
            $0 + $1.uncheckedBackendCount.withLockedValue { $0 }
        }
    }

    /// Whether every pool has a usable backend or has finished its first health checks.
    package var areAllPoolsReady: Bool {
        self.state.withLockedValue { $0.pools }.allSatisfy(\.isAnyBackendUpOrAllChecked)
    }

    /// Names of pools marked `critical` that have no usable backend.
    package var criticalPoolsDown: [String] {
        self.state.withLockedValue { $0.poolsAffectingReadiness() }
            .filter { $0.settings.isRequiredForReadiness && !$0.hasReachedUsableBackend.withLockedValue { $0 } }
            .map(\.settings.name)
    }

    /// Whether a pool has a usable backend, as `critical` requires; nil for an unknown pool.
    package func hasUsableBackend(inPool name: String) -> Bool? {
        let pool: SharedPoolState? = self.state.withLockedValue { state in
            state.poolIndices[name].map { state.supervisors[$0].sharedPool }
        }
        return pool?.hasReachedUsableBackend.withLockedValue { $0 }
    }

    private func poolReport(
        _ sharedPool: SharedPoolState,
        _ loopMetrics: MergedLoopMetrics,
        _ supervisorState: SupervisorState
    ) -> PoolReport {
        var pool = PoolReport()
        pool.name = sharedPool.settings.name
        pool.algorithm = sharedPool.configuration.algorithm.rawValue
        pool.hashOverflows = sharedPool.hashLoadBound?.divertedRequestCount
        pool.responseBufferBytes = sharedPool.reportedResponseBufferBytes
        pool.configurationSource = sharedPool.configuration.origin
        pool.lacksHealthyContainers =
            pool.configurationSource != nil && supervisorState.backendList.backends.isEmpty
            && supervisorState.pool.namespace == nil
        pool.tlsVerification = sharedPool.tls.map { $0.tlsSettings.verifiesCertificate ? "verified" : "unverified" }
        pool.backends = Self.backendReports(loopMetrics, supervisorState) { _ in true }
        pool.removedBackendCounts = .init(
            loopMetrics.removedBackendCountsByPool[pool.name] ?? BackendTrafficCounts(),
            supervisorState.removedBackendHealthCheckCounts
        )
        pool.countsAfterRemoval = .init(
            loopMetrics.countsAfterRemovalByPool[pool.name] ?? BackendTrafficCounts(),
            HealthCheckCounters()
        )
        if supervisorState.backendList.hasConnectionLimits {
            pool.connectionLimitMode = supervisorState.limitFallbackReason == nil ? "exact" : "approximate"
            pool.approximateLimitReason = supervisorState.limitFallbackReason
        }
        pool.maxConnections = supervisorState.pool.maxConnections
        pool.active = supervisorState.active
        pool.hasHealthCheck = sharedPool.configuration.healthCheck != nil
        if !supervisorState.zones.isEmpty {
            pool.zones = supervisorState.zones.map { zone in
                PoolReport.Zone(
                    name: zone.name,
                    roundTripSeconds: zone.roundTripMicroseconds.map { Double($0) / 1e6 },
                    share: (zone.share * 1_000).rounded() / 1_000,
                    spillReason: zone.spillReason?.rawValue
                )
            }
        }
        pool.stickyEntryCount = sharedPool.backendList.keyTable.map(self.stickyKeys.count(in:))
        pool.addQueues(of: sharedPool)
        pool.add(loopMetrics.metricsByPoolName[pool.name] ?? PoolMetrics())
        return pool
    }

    /// Reports the current backends, followed by removed ones that still have requests in flight.
    private static func backendReports(
        _ loopMetrics: MergedLoopMetrics,
        _ supervisorState: SupervisorState,
        where isIncluded: (Pool.Backend) -> Bool
    ) -> [BackendReport] {
        let (backendList, now) = (supervisorState.backendList, WallClock.unixMilliseconds)
        // The wall-clock time at which the monotonic clock was 0.
        let origin = WallClock.unixNanoseconds &- NIODeadline.now().uptimeNanoseconds
        // A check that several backends pass does not test for a role.
        let hasStandbys: Bool =
            supervisorState.isSingleActive && supervisorState.backends.count { $0.state == .up } == 1
        let current = supervisorState.backends.indices.filter { isIncluded(backendList.configuredBackends[$0]) }.map {
            index in
            var backend = BackendReport(backendList.configuredBackends[index], backendList.backends[index])
            let sum = loopMetrics.countsByBackendID[ObjectIdentifier(backendList.backends[index])]
            let known = supervisorState.backends[index]
            backend.counts = .init(sum?.counts ?? BackendTrafficCounts(), known.checkCounts)
            backend.idleConnections = sum?.idleConnectionCount ?? 0
            let checkedAt = UInt64(clamping: known.lastPassedCheckAt?.nanoseconds ?? 0)
            let last = max(sum?.counts.lastSuccessTime ?? 0, checkedAt)
            if last > 0 { backend.lastSuccessUnixSeconds = Int((origin &+ last) / 1_000_000_000) }
            backend.traffic = TrafficStats(
                requests: sum?.counts.requests ?? 0,
                failures: sum?.counts.failures ?? 0,
                inFlight: backend.inFlight.local,
                durationBucketCounts: sum?.durationHistogram?.bucketCounts ?? []
            )
            let overrides = known.overrides
            backend.weight = overrides.effectiveWeight(configuredWeight: backend.configuredWeight)
            backend.weightOverride = overrides.weight.flatMap { .init($0, now: now) { Int($0) } }
            backend.drainOverride = overrides.drain.flatMap { .init($0, now: now) { $0 > 0 } }
            backend.state = BackendReport.State(rawValue: known.state.reportedName) ?? .down
            backend.inFlight.cluster += supervisorState.remoteInFlightByBackend[index]
            backend.setWeightFactors(known.rating, slowStart: supervisorState.slowStartFactors[index])
            backend.drainReason = known.selfDrain?.reason
            backend.failing = known.failureDescription
            backend.recentFailures = supervisorState.evidence[index].map { FailureReport($0, last: known.lastFailure) }
            backend.servesStickySessions = known.keepsStickySessions
            if known.keepsStickySessions { backend.recentStickySessions = sum?.stickySessionCount }
            if known.keepsStickySessions || supervisorState.endsStreams {
                backend.drainDeadlineUnixSeconds = known.drainDeadlineMilliseconds.map { Int(clamping: $0 / 1_000) }
            }
            backend.tunnelDeadlineUnixSeconds = known.tunnelDeadline(of: supervisorState.pool).map {
                Int(clamping: $0 / 1_000)
            }
            backend.isStandby = hasStandbys && known.failsRoleCheck
            backend.idleReason = (backend.isStandby ? .standby : supervisorState.idleReasons[index])?.rawValue
            backend.downStatus = known.downCauses.primaryCause.map { cause in
                .init(reason: cause.message, elapsedSeconds: max(.zero, PoolSupervisor.now - cause.since) / .seconds(1))
            }
            return backend
        }
        guard !supervisorState.removedBackends.isEmpty else { return current }
        let names = Set(current.map(\.name))
        return current
            + supervisorState.removedBackends.filter {
                isIncluded($0.configuration) && !names.contains($0.sharedState.name)
            }.map {
                leaving in
                var backend = BackendReport(leaving.configuration, leaving.sharedState)
                backend.traffic.inFlight = UInt32(clamping: backend.inFlight.local)
                backend.idleReason = BackendIdleReason.removed.rawValue
                return backend
            }
    }
}

extension NodeReport {
    /// Adds locally generated responses to the total traffic.
    fileprivate mutating func addLocalResponsesToTraffic() {
        let own = self.listeners.reduce(0) { sum, listener in
            sum + listener.localResponsesByStatus.values.reduce(0, +) + listener.errorsByReason.values.reduce(0, +)
        }
        self.traffic += TrafficStats(requests: UInt64(own), failures: 0, inFlight: 0)
        self.traffic.inFlight = UInt32(clamping: self.inFlight)
    }
}

extension CertificateInUse {
    fileprivate init(_ identity: TLSIdentity, of user: String) {
        self.init(presentedBy: user, file: identity.files.certificatePath, expiryUnixSeconds: identity.notAfter)
        self.warningSeconds = identity.expiryWarningSeconds
    }
}
