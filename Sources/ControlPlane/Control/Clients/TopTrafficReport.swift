package import Statistics

/// The body of `/v1/top`: the most frequent clients, paths and failures of the last few minutes.
package struct TopTrafficReport: Sendable, Equatable, Codable {
    package struct Row: Sendable, Equatable, Codable {
        package var name: String
        package var requestCount: Int
        /// The number of failed requests.
        ///
        /// Set for client rows only.
        package var failureCount: Int?
        /// Requests per minute, current minute first.
        ///
        /// Set for client rows only.
        package var requestsPerMinute: [Int]?

        private enum CodingKeys: String, CodingKey {
            case name, requestCount = "requests", failureCount = "failures", requestsPerMinute = "minutes"
        }
    }

    package struct RankedList: Sendable, Equatable, Codable {
        package var rows: [Row]
        /// The error bound of the approximate ranking: a row's request count may be too low by this much.
        ///
        /// An unlisted item has at most the last row's count plus this value.
        package var maxUndercount: Int

        private enum CodingKeys: String, CodingKey { case rows, maxUndercount = "error" }

        fileprivate init(_ top: TopKCounts, maxCount: Int) {
            (rows, maxUndercount) = (
                top.top(maxCount).map { Row(name: $0.key, requestCount: $0.value) }, top.maxUndercount
            )
        }
    }

    /// The number of minutes that the report covers, including the current minute.
    package var windowMinutes = TopTrafficHistory.retainedMinuteCount
    package var totalRequestCount: Int
    package var topClients: RankedList
    package var topPaths: RankedList
    package var topFailures: RankedList
    /// Live members whose requests are not included.
    package var missingMembers: [String]

    private enum CodingKeys: String, CodingKey {
        case windowMinutes = "minutes", totalRequestCount = "requests", topClients = "clients", topPaths = "paths",
            topFailures = "failures", missingMembers = "missing"
    }

    /// Creates a report with at most `maxCount` rows in each top list.
    package init(_ top: TopTrafficHistory, missingMembers: [String], maxCount: Int) {
        let sum = top.trafficByMinute.reduce(into: TopTrafficRankings()) { $0.add($1) }
        (totalRequestCount, self.missingMembers) = (sum.requestCount, missingMembers)
        (topClients, topPaths, topFailures) = (
            RankedList(sum.clients, maxCount: maxCount), RankedList(sum.paths, maxCount: maxCount),
            RankedList(sum.failures, maxCount: maxCount)
        )
        for (index, row) in topClients.rows.enumerated() {
            topClients.rows[index].failureCount = min(row.requestCount, sum.failingClients.countsByItem[row.name] ?? 0)
            topClients.rows[index].requestsPerMinute = top.trafficByMinute.map {
                $0.clients.countsByItem[row.name] ?? 0
            }
        }
    }
}

/// Provides sampled live requests, and rankings of the busiest clients and paths, for the whole cluster.
package protocol LiveTrafficInspector: Sendable {
    /// Returns the requests that matched this filter since the previous poll.
    ///
    /// The first poll starts the sampling.
    func pollSampledRequests(matching filter: RequestTailFilter) async -> SampledRequestBatch
    func topTrafficReport(maxCount: Int) async -> TopTrafficReport
}
