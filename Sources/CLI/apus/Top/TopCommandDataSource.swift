import Control
import Statistics

/// Fetches the data for `apus top`.
struct TopCommandDataSource {
    /// Whether to fetch the top lists, which cover all pools.
    private let includesTopTraffic: Bool
    /// The top clients, paths and failures from the last poll, or nil if the node does not expose them.
    private(set) var topTraffic: TopTrafficReport?

    init(includesTopTraffic: Bool) { self.includesTopTraffic = includesTopTraffic }

    /// Polls the node, and throws if it does not respond.
    mutating func fetchOverview(_ client: AdminClient) throws(AdminClientError) -> ClusterOverview {
        let overview = try client.clusterOverview()
        let isWanted: Bool = includesTopTraffic && overview.mayRevealClientData == true
        topTraffic = isWanted ? try client.topTrafficReport(maxCount: 5) : nil
        return overview
    }
}
