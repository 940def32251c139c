package import Statistics

/// The body of `/v1/top`: the most frequent clients, paths and failures of the last few minutes.
package struct TopReport: Sendable, Equatable, Codable {
    package struct Row: Sendable, Equatable, Codable {
        package var name: String
        package var requests: Int
        /// The number of failed requests.
        ///
        /// Set for client rows only.
        package var failures: Int?
        /// Requests per minute, current minute first.
        ///
        /// Set for client rows only.
        package var minutes: [Int]?

        private enum CodingKeys: String, CodingKey { case name, requests, failures, minutes }
    }

    package struct List: Sendable, Equatable, Codable {
        package var rows: [Row]
        /// The maximum undercount.
        ///
        /// An unlisted item has at most the last row's count plus this value.
        package var error: Int

        private enum CodingKeys: String, CodingKey { case rows, error }

        fileprivate init(_ top: TopCounts, maxCount: Int) {
            (rows, error) = (top.top(maxCount).map { Row(name: $0.key, requests: $0.value) }, top.error)
        }
    }

    /// The window length in minutes, including the current one.
    package var minutes = TopTrafficHistory.retainedMinuteCount
    package var requests: Int
    package var clients: List
    package var paths: List
    package var failures: List
    /// Live members whose requests are not included.
    package var missingMembers: [String]

    private enum CodingKeys: String, CodingKey {
        case minutes, requests, clients, paths, failures, missingMembers = "missing"
    }

    /// Creates a report with at most `most` rows per list.
    package init(_ top: TopTrafficHistory, missingMembers: [String], maxCount: Int) {
        let sum = top.minutes.reduce(into: TopTraffic()) { $0.add($1) }
        (requests, self.missingMembers) = (sum.requests, missingMembers)
        (clients, paths, failures) = (
            List(sum.clients, maxCount: maxCount), List(sum.paths, maxCount: maxCount),
            List(sum.failures, maxCount: maxCount)
        )
        for (index, row) in clients.rows.enumerated() {
            clients.rows[index].failures = min(row.requests, sum.failingClients.counts[row.name] ?? 0)
            clients.rows[index].minutes = top.minutes.map { $0.clients.counts[row.name] ?? 0 }
        }
    }
}

/// Provides request samples and top lists for the whole cluster.
package protocol RequestInspector: Sendable {
    /// Returns the requests that matched since the last poll with this filter.
    ///
    /// The first poll starts the watch.
    func requests(_ filter: RequestFilter) async -> RequestSample
    func top(maxCount: Int) async -> TopReport
}
