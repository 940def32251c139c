import Control

/// The results of the demo's `max_connections` scenario, which sends identical traffic through clustered and standalone
/// nodes.
struct ConnectionLimitComparison {
    struct RunResult {
        /// The requests that the backends received.
        var requests: Int
        /// The requests that the backends received while they were at their limit.
        var requestsOverLimit: Int
        /// The mean and 99th percentile of the latency that clients saw, in microseconds.
        var meanLatency: Int
        var p99: Int
    }

    var clustered: RunResult
    var standalone: RunResult

    var lines: [String] {
        guard clustered.p99 > 0, standalone.p99 > 0 else {
            return ["could not compare connection limits: a run got no responses"]
        }
        var table = TextTable([
            ("MAX_CONNECTIONS \(DemoBackendMode.connectionLimit)", .left), ("BACKENDS RECEIVED", .right),
            ("OVER THE LIMIT", .right), ("CLIENT MEAN", .right), ("CLIENT P99", .right),
        ])
        for (name, run) in [("with a cluster", clustered), ("without a cluster", standalone)] {
            let share = DemoNumberFormat.percent(run.requestsOverLimit, of: run.requests)
            table.add([
                name, DemoNumberFormat.groupedDigits(run.requests),
                "\(DemoNumberFormat.groupedDigits(run.requestsOverLimit)) (\(share))",
                DemoNumberFormat.formatAsMilliseconds(microseconds: run.meanLatency),
                DemoNumberFormat.formatAsMilliseconds(microseconds: run.p99),
            ])
        }
        return table.lines
    }
}
