import Control
import Statistics

/// Fetches the data for `apus top`.
struct TopCommandDataSource {
    /// The top clients, paths and failures from the last poll, or nil if the node does not expose them.
    private(set) var topTraffic: TopTrafficReport?

    /// Polls the node, and throws if it does not respond.
    mutating func fetchOverview(_ client: AdminClient) throws(AdminClientError) -> ClusterOverview {
        let overview = try client.clusterOverview()
        topTraffic = overview.mayRevealClientData == true ? try client.topTrafficReport(maxCount: 5) : nil
        return overview
    }
}
