/// Accumulates the load generator's results.
struct LoadStatistics {
    private var report = LoadResults()
    private var window = LatencyHistogram()
    private var overall = LatencyHistogram()

    init(nodes: Int) {
        report.responsesByNode = Array(repeating: 0, count: nodes)
    }

    mutating func recordResponse(status: Int, node: Int, latency: Duration) {
        report.responsesByStatusClass[min(max(status / 100, 1), 5) - 1] += 1
        report.responsesByNode[node] += 1
        window.record(latency)
        overall.record(latency)
    }

    /// Counts a request without a response.
    ///
    /// `onPurpose` is true if the demo killed its node.
    mutating func recordLost(onPurpose: Bool) {
        if onPurpose { report.lostToKill += 1 } else { report.noResponseCount += 1 }
    }

    mutating func recordFailover() {
        report.failedOver += 1
    }

    mutating func recordSkipped() {
        report.skipped += 1
    }

    mutating func recordCommand() {
        report.commandCount += 1
    }

    mutating func beginWindow() {
        window = LatencyHistogram()
    }

    var current: LoadResults {
        var report = report
        report.windowResponses = window.total
        report.windowP50 = window.quantile(0.5)
        report.windowP99 = window.quantile(0.99)
        report.p50 = overall.quantile(0.5)
        report.p99 = overall.quantile(0.99)
        return report
    }
}
