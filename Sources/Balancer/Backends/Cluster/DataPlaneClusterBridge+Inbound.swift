import Balancing
import Base
import ClientLimits
package import Gossip
import Health

/// Routes reports from other members and from the event loops to the pools.
extension DataPlaneClusterBridge {
    package func receive(_ report: LoadReport, from member: MemberIdentity, at time: Duration) {
        self.updateSameHostInstanceTable { table, _ in
            table.receive(acceptCount: report.acceptCounter, from: member, at: time)
        }
        self.silentMemberDetector.recordReport(fromMember: member.name, at: time)
        for use in report.rateLimitUsage { self.rateLimitBuckets.charge(use) }
        self.clientConnectionCounts.receive(
            report.clientCounts.map { ClientConnectionCounts.Report($0) },
            from: member.name
        )
        var counts: [Int: [ClusterLoadEstimator.Report.BackendInFlight]] = [:]
        // Skip zero in-flight counts for idle pools to save work. The loop over pools below still updates them periodically.
        for count in report.backendCounts {
            if let pool = self.poolIndexByGossipID[PoolKey(rawValue: count.key.rawValue)] {
                self.supervisors[pool].setSaturated(count.inFlight > 0, member: member.name)
            }
            guard let pool = self.poolIndexByBackend[count.key],
                count.inFlight > 0 || !self.loadTable.isIdle(poolAt: pool),
                let backend = self.supervisors[pool].backendList.index(of: count.key)
            else { continue }
            counts[pool, default: []].append(.init(backendIndex: backend, inFlight: Int(count.inFlight)))
        }
        var rates: [Int: Double] = [:]
        for rate in report.poolRates {
            guard let pool = self.poolIndexByGossipID[rate.key],
                rate.milliPicksPerSecond > 0 || !self.loadTable.isIdle(poolAt: pool)
            else {
                continue
            }
            rates[pool] = Double(rate.milliPicksPerSecond) / 1_000
        }
        let since = self.loadReportCycleStartByMember[member] ?? time
        self.loadReportCycleStartByMember[member] = since
        // One load report may cover only some pools. Once the member has had time to report them all, update every
        // pool, including those that it omits because they have no load or are not configured there.
        let isFullReportCycle = time - since >= Self.loadReportCycleDuration
        if isFullReportCycle { self.loadReportCycleStartByMember[member] = time }
        for pool in isFullReportCycle ? Array(self.supervisors.indices) : Array(Set(counts.keys).union(rates.keys)) {
            let report = ClusterLoadEstimator.Report(counts: counts[pool] ?? [], picksPerSecond: rates[pool])
            if report.hasLoad { self.loadTable.markActive(poolAt: pool) }
            self.supervisors[pool].receive(report, from: member.name, at: time)
        }
    }

    package func receive(_ message: DataPlanePeerMessage, from member: MemberIdentity) {
        guard self.transport.peers[member] != nil else { return }
        switch message {
        case .claims(let claims): self.connectionLimitEnforcer.receive(claims, from: member)
        case .grants(let grants): self.connectionLimitEnforcer.receive(grants, from: member)
        case .countUpdate(let sequence, let counts):
            guard self.silentMemberDetector.acceptInFlightUpdate(sequence: sequence, fromMember: member.name),
                let pool = counts.lazy.compactMap({ self.poolIndexByBackend[$0.key] }).first
            else { return }
            let supervisor: PoolSupervisor = self.supervisors[pool]
            var report = ClusterLoadEstimator.Report(
                counts: counts.compactMap { count in
                    supervisor.backendList.index(of: count.key).map {
                        .init(backendIndex: $0, inFlight: Int(count.inFlight))
                    }
                }
            )
            report.isCountUpdate = true
            self.loadTable.markActive(poolAt: pool)
            supervisor.receive(report, from: member.name, at: PoolSupervisor.now)
        case .overload(let key):
            if let pool = self.poolIndexByGossipID[key] { self.supervisors[pool].queueOverloaded() }
        case .outcomes(let backends):
            for outcomes in backends {
                guard let (pool, backend) = self.indices(of: outcomes.key) else { continue }
                // Members in other zones have other distances to the backends, and other clients.
                if self.supervisors[pool].zoneMap != nil, !self.transport.peersInZone.contains(member) { continue }
                self.outcomeCollector.receive(outcomes, ofBackend: backend, in: self.supervisors[pool])
            }
        }
    }

    /// Applies a member's health check results.
    package func receive(_ healthReports: [HealthReport], from member: MemberIdentity) {
        var changed: Set<Int> = []
        var concerned: Set<Int> = []
        for healthReport in healthReports {
            guard let (pool, backend) = self.indices(of: healthReport.key) else { continue }
            concerned.insert(pool)
            let observation = BackendHealthConsensus.Observation(
                isUp: healthReport.isUp,
                consecutiveResults: Int(healthReport.consecutiveResults),
                age: .milliseconds(Int64(healthReport.ageMilliseconds)),
                upFor: healthReport.upForMilliseconds.map { .milliseconds(Int64($0)) },
                drainingFor: healthReport.drainingForMilliseconds.map { .milliseconds(Int64($0)) }
            )
            if self.supervisors[pool].receive(observation, aboutBackend: backend, from: member.name) {
                changed.insert(pool)
            }
        }
        for pool in concerned where changed.contains(pool) || self.supervisors[pool].hasSlowStartChanged {
            self.supervisors[pool].scheduleSnapshotUpdate(isUrgent: true)
        }
    }

    /// Discards the state of a member that died, left or restarted.
    package func removeMemberState(_ member: MemberIdentity) {
        self.loadReportCycleStartByMember[member] = nil
        self.silentMemberDetector.forgetMember(member.name)
        self.clientConnectionCounts.removeCounts(reportedByNode: member.name)
        for supervisor in self.supervisors { supervisor.removeMemberReports(member.name) }
    }

    /// Applies what one of this node's event loops has observed.
    package func record(_ observations: LoopObservations) {
        for (name, count) in observations.queueLosses {
            let key: PoolKey = GossipKeyHasher.poolKey(name)
            guard let pool = self.poolIndexByGossipID[key].map({ self.supervisors[$0] }),
                pool.queueOverload.addLost(count, now: pool.now())
            else { continue }
            pool.queueOverloaded()
            if pool.queueOverload.endsAt != nil { self.transport.broadcast(.overload(key)) }
        }
        for (backend, observation) in observations.backends {
            guard let pool = self.poolIndexByBackend[backend.gossipID],
                let index = self.supervisors[pool].backendList.index(of: backend)
            else { continue }
            self.outcomeCollector.record(observation, ofBackend: index, in: self.supervisors[pool])
        }
    }
}
