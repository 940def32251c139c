import Base
import Cluster
import NIOConcurrencyHelpers
import Statistics

/// Caches the other members' statistics, so they are queried about once a second however many clients watch.
final class MemberStatisticsCache: Sendable {
    /// The statistics reports received from other members, and the members that sent none.
    struct QueryResult: Sendable {
        var reports: [(member: String, report: NodeReport)] = []
        var unresponsive: [String] = []
    }

    private static let maxAge = Duration.milliseconds(800)

    private let lastQuery = NIOLockedValueBox<(time: Duration, round: Task<QueryResult, Never>)?>(nil)

    /// Queries all other members, unless a recent result is cached.
    func fetchAll(from cluster: ClusterService) async -> QueryResult {
        let now = StatisticsSampler.now
        let round = self.lastQuery.withLockedValue { last in
            if let last, now - last.time < Self.maxAge { return last.round }
            let round = Task { await Self.fetch(members: nil, from: cluster) }
            last = (now, round)
            return round
        }
        return await round.value
    }

    /// Fetches the statistics of the named members, or of all members if `memberNames` is nil.
    ///
    /// With `pool`, it fetches the current state of only that pool.
    static func fetch(members memberNames: Set<String>?, pool: String? = nil, from cluster: ClusterService) async
        -> QueryResult
    {
        var query: StatisticsQuery = StatisticsQuery(.report)
        query.pool = pool
        var round = QueryResult()
        for reply in await cluster.queryPeers(BinaryPacker.encode(query), named: memberNames) {
            switch reply.outcome {
            case .responded(let bytes):
                if let report = BinaryPacker.decode(NodeReport.self, in: bytes) {
                    round.reports.append((reply.memberName, report))
                } else {
                    round.unresponsive.append(reply.memberName)
                }
            case .noResponse: round.unresponsive.append(reply.memberName)
            }
        }
        return round
    }
}
