package import Statistics

/// The body of `/v1/top`: who has asked most in the last minutes, for what, and what has failed.
package struct TopReport: Sendable, Equatable, Codable {
    package struct Row: Sendable, Equatable, Codable {
        package var name: String
        package var requests: Int
        /// Of a client: how many of its requests have failed.
        package var failures: Int?
        /// Of a client: its requests in each minute, the present one first.
        package var minutes: [Int]?

        private enum CodingKeys: String, CodingKey { case name, requests, failures, minutes }
    }

    package struct List: Sendable, Equatable, Codable {
        package var rows: [Row]
        /// By how much a count may be too low; what has no row has no more than the last row and this.
        package var error: Int

        private enum CodingKeys: String, CodingKey { case rows, error }

        fileprivate init(_ top: TopCounts, most: Int) {
            (rows, error) = (top.first(most).map { Row(name: $0.key, requests: $0.value) }, top.error)
        }
    }

    /// The present one included.
    package var minutes = TopMinutes.count
    package var requests: Int
    package var clients: List
    package var paths: List
    package var failures: List
    /// Living members whose requests are missing.
    package var missing: [String]

    private enum CodingKeys: String, CodingKey { case minutes, requests, clients, paths, failures, missing }

    /// `most`: Rows of each list.
    package init(_ top: TopMinutes, missing: [String], most: Int) {
        let sum = top.minutes.reduce(into: TopTraffic()) { $0.add($1) }
        (requests, self.missing) = (sum.requests, missing)
        (clients, paths, failures) = (
            List(sum.clients, most: most), List(sum.paths, most: most), List(sum.failures, most: most)
        )
        for (index, row) in clients.rows.enumerated() {
            clients.rows[index].failures = min(row.requests, sum.failingClients.counts[row.name] ?? 0)
            clients.rows[index].minutes = top.minutes.map { $0.clients.counts[row.name] ?? 0 }
        }
    }
}

/// Knows the requests of all nodes.
package protocol RequestDesk: Sendable {
    /// Those that have matched since the last question with this filter; the first question begins the watch.
    func requests(_ filter: RequestFilter) async -> RequestSample
    func top(most: Int) async -> TopReport
}
