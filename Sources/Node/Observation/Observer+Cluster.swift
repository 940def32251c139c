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
        /// Nil on a standalone node.
        var cluster: ClusterService?
        /// Creates the only member report of a standalone node.
        var alone: @Sendable (_ inFlight: Int) -> MemberReport
    }

    /// Builds the cluster overview, or returns nil if the requested member is unknown.
    func overview(_ question: OverviewQuery, at asked: LocalNode) async -> ClusterOverview? {
        async let ownReport = self.report()
        async let round = self.replies(question.member, at: asked)
        let cluster = await asked.cluster?.report()
        var own = await ownReport
        // Use the node's name in the cluster, which differs after a name conflict.
        let name = cluster?.members.first(where: \.isOwn)?.identity.name ?? asked.name
        var overview = ClusterOverview()
        overview.node = name
        overview.time = Double(WallClock.milliseconds) / 1_000
        overview.member = question.member
        overview.cluster = cluster.map { ClusterStatus($0) }
        overview.members =
            cluster?.members.map { MemberReport($0) } ?? [asked.alone(Int(own.traffic.inFlight))]
        if let member = question.member, !overview.members.contains(where: { $0.name == member }) { return nil }
        let others = await round
        (overview.silent, overview.older) = (others.silent, others.older)
        overview.members.setTraffic([(name, own.traffic)] + others.reports.map { ($0, $1.traffic) })
        own.begin(as: name)
        if let member = question.member, member != name {
            own = others.reports.first?.report ?? NodeReport()
            own.begin(as: member)
        } else {
            for (member, report) in others.reports { own.add(report, of: member) }
        }
        if let pools = question.pools {
            for index in own.pools.indices where !pools.contains(own.pools[index].name) {
                own.pools[index].areBackendsLeftOut = true
            }
        }
        overview.report = own
        return overview
    }

    private func replies(_ member: String?, at asked: LocalNode) async -> MemberStatisticsCache.Round {
        guard let cluster = asked.cluster, member != asked.name else { return MemberStatisticsCache.Round() }
        guard let member else { return await self.replies.all(by: cluster) }
        return await MemberStatisticsCache.ask([member], by: cluster)
    }

    /// The delay in milliseconds after which all nodes have recorded a history step.
    private static let settlingTime: UInt64 = 1_500

    /// Returns the traffic history of the last 15 minutes.
    func courses(_ question: TimeSeriesQuery, at asked: LocalNode) async -> TimeSeriesSet {
        let after = question.after / UInt64(TrafficHistory.stepSeconds)
        // A step is numbered by the time of its beginning, but reported with the time of its end.
        let step = after > 0 ? after - 1 : 0
        var courses = TimeSeriesSet()
        if question.member == nil || question.member == asked.name {
            courses = self.courses(of: question.backend, after: step)
        }
        guard let cluster = asked.cluster, question.member != asked.name else { return courses }
        // The clocks of members may differ.
        let ask = StatisticsQuery(.courses, backend: question.backend, after: step, clock: WallClock.milliseconds)
        let bytes = Packer.bytes(ask)
        for reply in await cluster.inquire(bytes, of: question.member.map { [$0] }) {
            guard case .answered(let answer) = reply.outcome, let other = Packer.value(TimeSeriesSet.self, in: answer) else {
                continue
            }
            courses.add(other)
        }
        // Some members may not have recorded the latest step yet, so leave it for the next query.
        let settled = max(Self.settlingTime, WallClock.milliseconds) - Self.settlingTime
        courses.cut(from: settled / (UInt64(TrafficHistory.stepSeconds) * 1_000))
        return courses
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
