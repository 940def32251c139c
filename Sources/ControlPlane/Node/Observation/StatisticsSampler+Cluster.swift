import Base
import Cluster
import Control
import Gossip
import Statistics

/// Aggregates statistics for the whole cluster or one member.
extension StatisticsSampler {
    /// The local node, which gathers the members' statistics for a cluster overview.
    struct LocalNode: Sendable {
        var name: String
        /// The cluster service, or nil on a standalone node.
        var cluster: ClusterService?
        /// Creates the only member report of a standalone node.
        var standaloneMember: @Sendable (_ inFlight: Int) -> MemberReport
    }

    /// Builds the cluster overview, or returns nil if the requested member is unknown.
    func overview(_ query: ClusterOverviewQuery, at node: LocalNode) async -> ClusterOverview? {
        async let ownReport = self.report()
        async let round = self.fetchMemberReports(onlyMember: query.member, localNode: node)
        let cluster = await node.cluster?.report()
        var local = await ownReport
        // Use the node's name in the cluster, which differs after a name conflict.
        let name = cluster?.members.first(where: \.isLocal)?.identity.name ?? node.name
        var overview = ClusterOverview()
        overview.respondingNode = name
        overview.snapshotUnixSeconds = Double(WallClock.unixMilliseconds) / 1_000
        overview.selectedMember = query.member
        overview.cluster = cluster.map { ClusterStatus($0) }
        overview.members = cluster?.memberReports ?? [node.standaloneMember(Int(local.traffic.inFlight))]
        if let member = query.member, !overview.members.contains(where: { $0.name == member }) { return nil }
        let others = await round
        overview.unresponsiveMembers = others.unresponsive
        overview.members.setTraffic([(name, local.traffic)] + others.reports.map { ($0, $1.traffic) })
        local.beginClusterTotal(firstMember: name)
        if let member = query.member, member != name {
            local = others.reports.first?.report ?? NodeReport()
            local.beginClusterTotal(firstMember: member)
        } else {
            for (member, report) in others.reports { local.add(report, fromMember: member) }
        }
        if let pools = query.pools {
            for index in local.pools.indices where !pools.contains(local.pools[index].name) {
                local.pools[index].omitsBackends = true
            }
        }
        overview.report = local
        return overview
    }

    /// Builds an overview from this node's latest sample, without querying the members.
    func localOverview(at node: LocalNode, cluster: ClusterReport?) -> ClusterOverview {
        var overview: ClusterOverview = ClusterOverview()
        overview.report = self.currentReport
        overview.snapshotUnixSeconds = Double(WallClock.unixMilliseconds) / 1_000
        overview.cluster = cluster.map { ClusterStatus($0) }
        overview.members = cluster?.memberReports ?? [node.standaloneMember(0)]
        return overview
    }

    private func fetchMemberReports(onlyMember member: String?, localNode: LocalNode) async
        -> MemberStatisticsCache.QueryResult
    {
        guard let cluster = localNode.cluster, member != localNode.name else {
            return MemberStatisticsCache.QueryResult()
        }
        guard let member else { return await self.memberStatisticsCache.fetchAll(from: cluster) }
        return await MemberStatisticsCache.fetch(members: [member], from: cluster)
    }

    /// The delay in milliseconds after a traffic history interval ends until all nodes have recorded it.
    private static let historyRecordingLagMilliseconds: UInt64 = 1_500

    /// Returns the traffic history of the last 15 minutes.
    func timeSeries(_ query: TimeSeriesQuery, at node: LocalNode) async -> TimeSeriesSet {
        let after = query.afterTimestamp / UInt64(TrafficHistory.stepSeconds)
        // Subtract one interval: clients identify a traffic history interval by its end time, but it is indexed by its start time.
        let step = after > 0 ? after - 1 : 0
        var timeSeries = TimeSeriesSet()
        if query.member == nil || query.member == node.name {
            timeSeries = self.timeSeries(of: query.backend, afterStep: step)
        }
        guard let cluster = node.cluster, query.member != node.name else { return timeSeries }
        // Send this node's time, so that each member can correct its time series for clock skew.
        let memberQuery = StatisticsQuery(
            .timeSeries,
            backend: query.backend,
            afterStep: step,
            requesterUnixMilliseconds: WallClock.unixMilliseconds
        )
        let bytes = BinaryPacker.encode(memberQuery)
        for reply in await cluster.queryPeers(bytes, named: query.member.map { [$0] }) {
            guard case .responded(let response) = reply.outcome,
                let other = BinaryPacker.decode(TimeSeriesSet.self, in: response)
            else {
                continue
            }
            timeSeries.add(other)
        }
        // Some members may not have recorded the latest five-second interval yet, so leave it for the next query.
        let settled =
            max(Self.historyRecordingLagMilliseconds, WallClock.unixMilliseconds) - Self.historyRecordingLagMilliseconds
        timeSeries.removePoints(fromTimeStep: settled / (UInt64(TrafficHistory.stepSeconds) * 1_000))
        return timeSeries
    }
}

extension [MemberReport] {
    /// Replaces each member's gossiped traffic statistics with those it just reported, so that they add up to the cluster total.
    fileprivate mutating func setTraffic(_ reported: [(name: String, traffic: TrafficStats)]) {
        let traffic = Dictionary(reported, uniquingKeysWith: { first, _ in first })
        for index in self.indices {
            guard let traffic = traffic[self[index].name] else { continue }
            self[index].requestsPerSecond = traffic.requestsPerSecond
            self[index].inFlight = Int(traffic.inFlight)
        }
    }
}
