/// Accumulates the load generator's results.
struct LoadStatistics {
    private var report = LoadResults()
    private var window = LatencyHistogram()
    private var whole = LatencyHistogram()

    init(nodes: Int) {
        report.answersByNode = Array(repeating: 0, count: nodes)
    }

    mutating func recordAnswer(status: Int, node: Int, latency: Duration) {
        report.answers[min(max(status / 100, 1), 5) - 1] += 1
        report.answersByNode[node] += 1
        window.record(latency)
        whole.record(latency)
    }

    /// Counts a request without a response.
    ///
    /// `onPurpose` is true if the demo killed its node.
    mutating func recordLost(onPurpose: Bool) {
        if onPurpose { report.cut += 1 } else { report.broken += 1 }
    }

    mutating func recordMoved() {
        report.moved += 1
    }

    mutating func recordHeldBack() {
        report.heldBack += 1
    }

    mutating func recordOrder() {
        report.orders += 1
    }

    mutating func beginWindow() {
        window = LatencyHistogram()
    }

    var current: LoadResults {
        var report = report
        report.windowAnswers = window.total
        report.windowP50 = window.quantile(0.5)
        report.windowP99 = window.quantile(0.99)
        report.p50 = whole.quantile(0.5)
        report.p99 = whole.quantile(0.99)
        return report
    }
}
