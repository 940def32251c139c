import Base
import Cluster
import Control
import Gossip
import Statistics

/// Aggregates statistics for the whole cluster or one member.
extension StatisticsSampler {
    /// The node that handles an overview request.
    struct LocalNode: Sendable {
        var name: String
        /// The cluster service, or nil on a standalone node.
        var cluster: ClusterService?
        /// Creates the only member report of a standalone node.
        var standaloneMember: @Sendable (_ inFlight: Int) -> MemberReport
    }

    /// Builds the cluster overview, or returns nil if the requested member is unknown.
    func overview(_ query: OverviewQuery, at node: LocalNode) async -> ClusterOverview? {
        async let ownReport = self.report()
        async let round = self.memberReports(query.member, at: node)
        let cluster = await node.cluster?.report()
        var local = await ownReport
        // Use the node's name in the cluster, which differs after a name conflict.
        let name = cluster?.members.first(where: \.isLocal)?.identity.name ?? node.name
        var overview = ClusterOverview()
        overview.node = name
        overview.time = Double(WallClock.milliseconds) / 1_000
        overview.member = query.member
        overview.cluster = cluster.map { ClusterStatus($0) }
        overview.members =
            cluster?.members.map { MemberReport($0) } ?? [node.standaloneMember(Int(local.traffic.inFlight))]
        if let member = query.member, !overview.members.contains(where: { $0.name == member }) { return nil }
        let others = await round
        (overview.unresponsiveMembers, overview.outdatedMembers) = (others.unresponsive, others.outdated)
        overview.members.setTraffic([(name, local.traffic)] + others.reports.map { ($0, $1.traffic) })
        local.beginClusterTotal(as: name)
        if let member = query.member, member != name {
            local = others.reports.first?.report ?? NodeReport()
            local.beginClusterTotal(as: member)
        } else {
            for (member, report) in others.reports { local.add(report, of: member) }
        }
        if let pools = query.pools {
            for index in local.pools.indices where !pools.contains(local.pools[index].name) {
                local.pools[index].omitsBackends = true
            }
        }
        overview.report = local
        return overview
    }

    private func memberReports(_ member: String?, at node: LocalNode) async -> MemberStatisticsCache.QueryResult {
        guard let cluster = node.cluster, member != node.name else { return MemberStatisticsCache.QueryResult() }
        guard let member else { return await self.memberCache.fetchAll(by: cluster) }
        return await MemberStatisticsCache.fetch([member], by: cluster)
    }

    /// The delay in milliseconds after a traffic history interval ends until all nodes have recorded it.
    private static let recordingDelayMilliseconds: UInt64 = 1_500

    /// Returns the traffic history of the last 15 minutes.
    func timeSeries(_ query: TimeSeriesQuery, at node: LocalNode) async -> TimeSeriesSet {
        let after = query.after / UInt64(TrafficHistory.stepSeconds)
        // A history interval is indexed by its start time, but reported with its end time.
        let step = after > 0 ? after - 1 : 0
        var timeSeries = TimeSeriesSet()
        if query.member == nil || query.member == node.name {
            timeSeries = self.timeSeries(of: query.backend, after: step)
        }
        guard let cluster = node.cluster, query.member != node.name else { return timeSeries }
        // The clocks of members may differ.
        let memberQuery = StatisticsQuery(
            .timeSeries,
            backend: query.backend,
            after: step,
            requesterTime: WallClock.milliseconds
        )
        let bytes = Packer.bytes(memberQuery)
        for reply in await cluster.queryPeers(bytes, of: query.member.map { [$0] }) {
            guard case .responded(let response) = reply.outcome,
                let other = Packer.value(TimeSeriesSet.self, in: response)
            else {
                continue
            }
            timeSeries.add(other)
        }
        // Some members may not have recorded the latest step yet, so leave it for the next query.
        let settled = max(Self.recordingDelayMilliseconds, WallClock.milliseconds) - Self.recordingDelayMilliseconds
        timeSeries.truncate(from: settled / (UInt64(TrafficHistory.stepSeconds) * 1_000))
        return timeSeries
    }
}

extension [MemberReport] {
    /// Replaces the older gossiped traffic figures with those the members just reported, so they add up to the total.
    fileprivate mutating func setTraffic(_ reported: [(name: String, traffic: TrafficStats)]) {
        let traffic = Dictionary(reported, uniquingKeysWith: { first, _ in first })
        for index in self.indices {
            guard let traffic = traffic[self[index].name] else { continue }
            self[index].requestsPerSecond = traffic.requestsPerSecond
            self[index].inFlight = Int(traffic.inFlight)
        }
    }
}
