import Control
import Statistics

/// Fetches the data for `apus top`.
///
/// Older releases report no rates, so these are computed from counter deltas between polls and cover only that node.
struct TopCommandDataSource {
    /// A timestamped report from a node on an older release.
    private struct Snapshot {
        var time: ContinuousClock.Instant
        var pools: [PoolReport]
    }

    private var previousSnapshot: Snapshot?
    /// The top clients, paths and failures from the last poll, or nil if the node does not expose them.
    private(set) var topTraffic: TopTrafficReport?

    /// Polls the node, and throws if it does not respond.
    mutating func fetchOverview(_ client: AdminClient) throws(AdminClientError) -> ClusterOverview {
        do {
            let overview = try client.clusterOverview()
            topTraffic = overview.mayRevealClientData == true ? try client.topTrafficReport(maxCount: 5) : nil
            return overview
        } catch .rejected(status: 404, _) {
            return try fetchOverviewFromOlderNode(client)
        }
    }

    private mutating func fetchOverviewFromOlderNode(_ client: AdminClient) throws(AdminClientError) -> ClusterOverview
    {
        let status = try client.status()
        var overview = ClusterOverview()
        (overview.respondingNode, overview.cluster) = (status.name, status.cluster)
        overview.members = try client.members()
        overview.outdatedMembers = overview.members.filter { $0.state == .alive && !$0.isLocal }.map(\.name)
        let now = Snapshot(time: .now, pools: try client.pools())
        defer { previousSnapshot = now }
        overview.report.pools = now.pools.map { pool in
            var pool = pool
            for index in pool.backends.indices {
                pool.backends[index].traffic = traffic(of: pool.backends[index], in: pool, at: now.time)
            }
            pool.traffic = pool.backends.map(\.traffic).reduce(TrafficStats(), +)
            return pool
        }
        overview.report.traffic = overview.report.pools.map(\.traffic).reduce(TrafficStats(), +)
        return overview
    }

    private func traffic(of backend: BackendReport, in pool: PoolReport, at time: ContinuousClock.Instant)
        -> TrafficStats
    {
        let now = Self.cumulativeTraffic(backend)
        let earlierPool = previousSnapshot?.pools.first { $0.name == pool.name }
        guard let previousSnapshot, let earlier = earlierPool?.backends.first(where: { $0.name == backend.name }) else {
            return TrafficStats(requests: 0, failures: 0, inFlight: backend.inFlight.cluster)
        }
        return now.ratesPerMinute(
            since: Self.cumulativeTraffic(earlier),
            seconds: (time - previousSnapshot.time) / .seconds(1)
        )
    }

    private static func cumulativeTraffic(_ backend: BackendReport) -> TrafficStats {
        let (counts, inFlight) = (backend.counts, backend.inFlight.cluster)
        return TrafficStats(requests: UInt64(counts.requests), failures: UInt64(counts.failures), inFlight: inFlight)
    }
}
