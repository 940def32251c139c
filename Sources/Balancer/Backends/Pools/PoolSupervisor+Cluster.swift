import ApusConfiguration
import Balancing
import Base
import ClusterLimits
import Gossip
import Health

/// The exchange of load and health reports with other cluster members.
extension PoolSupervisor {
    /// Updates the list of live members and their drain status.
    func apply(_ members: [ClusterView.Member]) {
        let names = Set(members.map(\.identity.name))
        for name in self.inFlightCountsByMember.keys where !names.contains(name) {
            self.inFlightCountsByMember[name] = nil
        }
        self.members = members.map {
            ClusterLoadEstimator.Member(name: $0.identity.name, acceptsNewRequests: !$0.metadata.isDraining)
        }
        let now = self.now()
        let hasMoreCapacity = self.loadCoordinator?.setMembers(self.members) == true
        // Refresh the traffic shares now. The periodic refresh stops when this is the only node left, so balancing
        // would otherwise keep using the departed members' load.
        if self.loadCoordinator?.refreshTargetShares(now: now) == true || hasMoreCapacity {
            self.loopCallbacks.wakeQueuedRequests()
        }
        // If every member is draining, they all keep running health checks, which the in-flight requests still depend
        // on.
        let able = members.filter { !$0.metadata.isDraining }
        let checking = (able.isEmpty ? members : able).map(\.identity.name)
        guard checking != self.healthCheckingMembers else { return }
        self.healthCheckingMembers = checking
        self.updateConnectionLimitShare()
        self.assignHealthChecks()
    }

    /// Copies members' load reports from the previous supervisor after a reload.
    ///
    /// Otherwise limits would be wrong for up to a second, until the members report again.
    func copyLoadReports(from previousSupervisor: PoolSupervisor) {
        let indices = self.backendList.backendIndices(in: previousSupervisor.backendList)
        self.saturatedUntil = previousSupervisor.saturatedUntil
        self.connectionLimitShare = previousSupervisor.connectionLimitShare
        let now = self.now()
        if let coordinator = previousSupervisor.loadCoordinator {
            self.loadCoordinator?.inheritState(
                from: coordinator,
                previousIndices: indices,
                members: self.members,
                now: now
            )
        }
        for (member, counts) in previousSupervisor.inFlightCountsByMember {
            let known = indices.enumerated().compactMap { index, previousSupervisor in
                previousSupervisor.map {
                    ClusterLoadEstimator.Report.BackendInFlight(backendIndex: index, inFlight: counts[$0])
                }
            }
            self.receive(ClusterLoadEstimator.Report(counts: known), from: member, at: now)
        }
    }

    /// Sets the members that have been silent for so long that their requests no longer count toward `max_connections`.
    ///
    /// Status output and `apus drain --wait` still show those requests, which may be running behind a network
    /// partition.
    func setExpiredMembers(_ members: Set<String>) {
        guard members != self.membersExcludedFromLimits else { return }
        for member in members where self.loadCoordinator?.dropReports(from: member) == true {
            self.loopCallbacks.wakeQueuedRequests()
        }
        for member in members { self.setSaturated(false, member: member) }
        self.membersExcludedFromLimits = members
        self.updateConnectionLimitShare()
    }

    /// Discards the reports of a member that died, left or restarted.
    func removeMemberReports(_ member: String) {
        self.setSaturated(false, member: member)
        self.inFlightCountsByMember[member] = nil
        self.updateConnectionLimitShare()
        if self.loadCoordinator?.dropReports(from: member) == true { self.loopCallbacks.wakeQueuedRequests() }
        var isChanged = false
        for index in self.backends.indices
        where self.updateHealthState(ofBackend: index, { $0.removeMember(member, now: $1) }) {
            isChanged = true
        }
        if isChanged { self.publishSnapshot() } else { self.scheduleNextEvent() }
    }

    /// Creates or updates the ``PoolLoadCoordinator`` if the pool balances by cluster-wide in-flight counts.
    func updateLoadCoordinator(_ backends: [BackendSelectionTable.Backend], now: Duration) {
        guard self.backendList.usesClusterWideLoad, !self.isLoadReportingSuspended else {
            self.previousLoadCoordinator = nil
            return
        }
        if self.loadCoordinator?.hasSameZoneRanks(as: backends) == false {
            self.previousLoadCoordinator = self.loadCoordinator.take().map { ($0, Array(backends.indices)) }
        }
        guard self.loadCoordinator == nil else {
            self.loadCoordinator?.setBackends(backends)
            return
        }
        var coordinator = PoolLoadCoordinator(node: self.dependencies.nodeName, backends: backends)
        if let (former, indices) = self.previousLoadCoordinator {
            coordinator.inheritState(from: former, previousIndices: indices, members: self.members, now: now)
        } else if !self.members.isEmpty {
            coordinator.setMembers(self.members)
        }
        self.previousLoadCoordinator = nil
        self.loadCoordinator = coordinator
    }

    /// Applies a member's in-flight counts.
    func receive(_ report: ClusterLoadEstimator.Report, from member: String, at time: Duration) {
        // Skip repeated empty load reports for an unused pool. Thousands of pools may get one every two seconds, and
        // only the first has any effect.
        if self.isLoadReportingSuspended, report.counts.isEmpty, !report.hasLoad,
            self.inFlightCountsByMember[member] != nil
        {
            return
        }
        var counts = self.inFlightCountsByMember[member] ?? self.backends.map { _ in 0 }
        for count in report.counts where counts.indices.contains(count.backendIndex) {
            counts[count.backendIndex] = count.inFlight
        }
        self.inFlightCountsByMember[member] = counts
        if self.isUnusedDynamicPool, report.hasLoad { self.markPoolUsed() }
        self.updateConnectionLimitShare()
        if self.loadCoordinator?.receive(report, from: member, now: time) == true {
            self.loopCallbacks.wakeQueuedRequests()
        }
    }

    /// Sets the members whose health reports are ignored.
    func setFaultyMembers(_ members: Set<String>) {
        guard members != self.faultyMembers else { return }
        self.faultyMembers = members
        self.assignHealthChecks()
    }

    /// Applies a member's health report and returns whether the backend's health state changed.
    func receive(_ observation: BackendHealthConsensus.Observation, aboutBackend backendIndex: Int, from member: String)
        -> Bool
    {
        self.updateHealthState(ofBackend: backendIndex) { $0.receiveReport(from: member, observation, now: $1) }
    }

    /// Returns this node's in-flight counts for sending to other members.
    func makeLoadReport(at time: Duration) -> ClusterLoadEstimator.Report {
        self.markUsedIfTrafficIsRecent()
        guard !self.isLoadReportingSuspended else { return ClusterLoadEstimator.Report(counts: []) }
        self.recordInFlightCountSentToPeers()
        if let published = self.loadCoordinator?.makeLoadReport(now: time) {
            if published.hasMoreCapacity { self.loopCallbacks.wakeQueuedRequests() }
            return published.report
        }
        return ClusterLoadEstimator.Report(
            counts: self.backends.indices.map { index in
                ClusterLoadEstimator.Report.BackendInFlight(
                    backendIndex: index,
                    inFlight: self.selectionTable.inFlightCount(ofBackend: index)
                )
            }
        )
    }

    /// Updates the backends' traffic shares and returns whether the pool has load.
    func refreshTrafficShares(at time: Duration) -> Bool {
        self.markUsedIfTrafficIsRecent()
        self.loadCoordinator?.reshuffleTieBreakRanks(wallClockMilliseconds: WallClock.unixMilliseconds)
        if self.loadCoordinator?.refreshTargetShares(now: time) == true { self.loopCallbacks.wakeQueuedRequests() }
        return self.loadCoordinator?.isIdle == false
    }

    /// Whether any other cluster member last reported requests in flight for this pool.
    var hasRequestsInFlightOnPeers: Bool { self.inFlightCountsByMember.values.contains { $0.contains { $0 > 0 } } }

    /// The number of requests that other members last reported in flight at a backend.
    package func remoteInFlightCount(ofBackend backendIndex: Int) -> Int {
        self.inFlightCountsByMember.values.reduce(0) {
            $0 &+ ($1.indices.contains(backendIndex) ? $1[backendIndex] : 0)
        }
    }
}

// MARK: Dormant pools

extension PoolSupervisor {
    /// Whether load reporting and coordination are suspended for this unused pool; peers then assume zero load.
    ///
    /// This saves work with thousands of rarely used Ingresses. A pool with connection limits is never dormant, since
    /// the limits must apply cluster-wide from the first request.
    var isLoadReportingSuspended: Bool { self.isUnusedDynamicPool && !self.backendList.hasConnectionLimits }

    private func markUsedIfTrafficIsRecent() {
        if self.isUnusedDynamicPool, self.backends.contains(where: \.hasRecentTraffic) { self.markPoolUsed() }
    }

    /// Marks the pool as unused after a period without traffic on any member.
    func markPoolUnused() {
        guard !self.isUnusedDynamicPool, self.sharedPool.configuration.origin != nil else { return }
        self.isUnusedDynamicPool = true
        guard self.isLoadReportingSuspended else { return }
        for index in self.backends.indices {
            self.backends[index].completedCountWhenUnused = self.backends[index].sharedState.load.totals.completedCount
        }
        if self.loadCoordinator.take() != nil { self.publishSnapshot() }
    }

    private func markPoolUsed() {
        let wasDormant = self.isLoadReportingSuspended
        self.isUnusedDynamicPool = false
        guard wasDormant, self.backendList.usesClusterWideLoad else { return }
        self.publishSnapshot()
        // Reapply the peers' last known in-flight counts, since the next load report for an idle pool may take seconds.
        for (member, counts) in self.inFlightCountsByMember {
            let known = counts.enumerated().map {
                ClusterLoadEstimator.Report.BackendInFlight(backendIndex: $0, inFlight: $1)
            }
            self.receive(ClusterLoadEstimator.Report(counts: known), from: member, at: self.now())
        }
    }
}

extension ClusterLoadEstimator.Report {
    /// Whether requests are arriving or in flight.
    var hasLoad: Bool { self.picksPerSecond ?? 0 > 0 || self.counts.contains { $0.inFlight > 0 } }
}

// MARK: Pool-level `max_connections`

/// Divides the pool's `max_connections` among the cluster members, in the same way as a backend's limit.
extension PoolSupervisor {
    /// Recomputes this node's share of the pool's `max_connections` from the other members' load reports.
    func updateConnectionLimitShare() {
        guard let slots = self.sharedPool.requestSlots, let max = self.sharedPool.configuration.maxConnections else {
            return
        }
        let approximate: (share: Int, fullAt: Int) = self.connectionLimitShare.localLimit(
            clusterLimit: max,
            peersInFlight: self.inFlightCountsByMember.reduce(0) {
                self.membersExcludedFromLimits.contains($1.key) ? $0 : $1.value.reduce($0, +)
            },
            saturatedPeers: self.saturatedMembers.compactMap { self.reportedUsage(of: $0, backend: nil)?.inFlight },
            nodeCount: Set(self.healthCheckingMembers).union([self.dependencies.nodeName]).count,
            arePeerCountsKnown: !self.inFlightCountsByMember.isEmpty
        )
        let (limit, fullAt): (Int, Int) =
            self.sharedPool.connectionQuota?.selectionLimits(approximate: approximate)
            ?? (approximate.share, approximate.share)
        let couldGrow: Bool = self.sharedPool.queuedDemand.mayGetPoolShare
        let canGrow: Bool = fullAt > limit
        self.sharedPool.queuedDemand.mayGetPoolShare = canGrow
        if slots.setLimit(limit) || couldGrow && !canGrow { self.loopCallbacks.wakeQueuedRequests() }
    }

    /// Returns what a member last reported for a backend or the whole pool, or nil if it has gone silent.
    func reportedUsage(of member: String, backend: Int?) -> ReportedUsage? {
        guard let counts = self.inFlightCountsByMember[member], !self.membersExcludedFromLimits.contains(member) else {
            return nil
        }
        return ReportedUsage(
            inFlight: backend.map { counts[$0] } ?? counts.reduce(0, +),
            isSaturated: self.saturatedMembers.contains(member)
        )
    }

    func setSaturated(_ isSaturated: Bool, member: String) {
        if isSaturated { self.saturatedMembers.insert(member) } else { self.saturatedMembers.remove(member) }
        self.loadCoordinator?.saturatedMembers = self.saturatedMembers
    }

    /// Whether this node has run out of slots within the last second, or nil once the peers must know that it has not.
    func saturation(at time: Duration) -> Bool? {
        if self.sharedPool.queuedDemand.takeSaturated() || self.sharedPool.queuedRequestCount > 0 {
            self.saturatedUntil = time + .seconds(1)
        }
        return self.saturatedUntil.flatMap { time < $0 + .seconds(10) ? time < $0 : nil }
    }

    /// Records the in-flight count that is being reported to other members.
    func recordInFlightCountSentToPeers() {
        guard let slots = self.sharedPool.requestSlots else { return }
        self.connectionLimitShare.recordInFlightCountSentToPeers(slots.count)
        self.updateConnectionLimitShare()
    }
}
