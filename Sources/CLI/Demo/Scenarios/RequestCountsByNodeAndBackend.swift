/// How each node distributed its requests over the backends during an interval.
struct RequestCountsByNodeAndBackend {
    /// Below this number of requests, counts are shown instead of percentages.
    private static let minRequestsForPercentage = 20

    /// The requests in the interval, by node and backend.
    let countsByNodeAndBackend: [[String: Int]]

    /// Computes the requests between two counter snapshots.
    ///
    /// A restarted node counts from its restart.
    init(from first: [[String: Int]], to second: [[String: Int]]) {
        countsByNodeAndBackend = zip(first, second).map { first, second in
            Dictionary(
                uniqueKeysWithValues: second.map { name, count in
                    let earlier = first[name] ?? 0
                    return (name, count >= earlier ? count - earlier : count)
                }
            )
        }
    }

    /// Formats a backend's share of each node's requests.
    func formatRequestShare(of kind: DemoBackendKind, nodeNames: [String]) -> String {
        zip(nodeNames, countsByNodeAndBackend).map { name, counts in
            let total = counts.values.reduce(0, +)
            let part = counts[kind.rawValue] ?? 0
            let share =
                total >= Self.minRequestsForPercentage ? "\((part * 100 + total / 2) / total) %" : "\(part) of \(total)"
            return "\(share) at \(name)"
        }.joined(separator: ", ")
    }
}
