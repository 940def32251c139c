/// Accumulates the load generator's results.
struct LoadGeneratorStatistics {
    private var accumulatedResults = LoadGeneratorResults()
    private var measurementWindowLatencies = LatencyHistogram()
    private var overallLatencies = LatencyHistogram()

    init(nodes: Int) {
        accumulatedResults.responsesByNode = Array(repeating: 0, count: nodes)
    }

    mutating func recordResponse(status: Int, node: Int, latency: Duration) {
        accumulatedResults.responsesByStatusClass[min(max(status / 100, 1), 5) - 1] += 1
        accumulatedResults.responsesByNode[node] += 1
        measurementWindowLatencies.record(latency)
        overallLatencies.record(latency)
    }

    /// Counts a request that got no response.
    ///
    /// `wasNodeKilled` is true if the demo deliberately killed its node.
    mutating func recordLostRequest(wasNodeKilled: Bool) {
        if wasNodeKilled {
            accumulatedResults.requestsLostToNodeKill += 1
        } else {
            accumulatedResults.noResponseCount += 1
        }
    }

    mutating func recordFailover() {
        accumulatedResults.failoverCount += 1
    }

    mutating func recordSkippedRequest() {
        accumulatedResults.skippedRequestCount += 1
    }

    mutating func countExecutedCommand() {
        accumulatedResults.commandCount += 1
    }

    mutating func beginMeasurementWindow() {
        measurementWindowLatencies = LatencyHistogram()
    }

    var currentResults: LoadGeneratorResults {
        var report = accumulatedResults
        report.windowResponseCount = measurementWindowLatencies.sampleCount
        report.windowMeanLatency = measurementWindowLatencies.meanMicroseconds
        report.windowP50Latency = measurementWindowLatencies.quantile(0.5)
        report.windowP99Latency = measurementWindowLatencies.quantile(0.99)
        report.p50Microseconds = overallLatencies.quantile(0.5)
        report.p99Microseconds = overallLatencies.quantile(0.99)
        return report
    }
}
