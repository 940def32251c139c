import Testing

@testable import Demo

@Suite("Demo load statistics")
struct LoadGeneratorStatisticsTests {
    @Test("responses are counted by status class and node")
    func responses() {
        var statistics = LoadGeneratorStatistics(nodes: 3)
        for (status, node) in [(200, 0), (204, 2), (503, 2)] {
            statistics.recordResponse(status: status, node: node, latency: .milliseconds(1))
        }
        #expect(statistics.currentResults.responsesByStatusClass == [0, 2, 0, 0, 1])
        #expect(statistics.currentResults.responsesByNode == [1, 0, 2])
        #expect(statistics.currentResults.responseCount == 3 && statistics.currentResults.failureCount == 1)
    }

    @Test("lost requests are failures unless the demo killed their node")
    func lost() {
        var statistics = LoadGeneratorStatistics(nodes: 1)
        statistics.recordLostRequest(wasNodeKilled: true)
        statistics.recordLostRequest(wasNodeKilled: true)
        statistics.recordLostRequest(wasNodeKilled: false)
        #expect(
            statistics.currentResults.requestsLostToNodeKill == 2 && statistics.currentResults.noResponseCount == 1
                && statistics.currentResults.failureCount == 1
        )
    }

    @Test("a new window resets its latencies but not the overall ones")
    func window() {
        var statistics = LoadGeneratorStatistics(nodes: 1)
        for _ in 0..<99 { statistics.recordResponse(status: 200, node: 0, latency: .milliseconds(100)) }
        statistics.beginMeasurementWindow()
        statistics.recordResponse(status: 200, node: 0, latency: .milliseconds(1))
        let report = statistics.currentResults
        #expect(report.windowResponseCount == 1)
        #expect((1_000...1_063).contains(report.windowP50Latency) && (1_000...1_063).contains(report.windowP99Latency))
        #expect((100_000...106_250).contains(report.p50Microseconds))
        statistics.recordResponse(status: 200, node: 0, latency: .milliseconds(4))
        #expect(statistics.currentResults.windowMeanLatency == 2_500)
    }

    @Test("results round-trip through their line format")
    func line() {
        var statistics = LoadGeneratorStatistics(nodes: 2)
        statistics.recordResponse(status: 200, node: 1, latency: .seconds(2))
        statistics.recordFailover()
        statistics.recordSkippedRequest()
        statistics.countExecutedCommand()
        #expect(LoadGeneratorResults(encodedLine: statistics.currentResults.encodedLine) == statistics.currentResults)
        #expect(LoadGeneratorResults(encodedLine: "{}") == nil && LoadGeneratorResults(encodedLine: "") == nil)
    }
}
