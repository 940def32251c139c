import Testing

@testable import Demo

@Suite("The demo's summary")
struct DemoSummaryTests {
    private static let comparison = BalancingComparison(
        requestsPerSecond: 400,
        clustered: .init(
            durationSeconds: 5.04,
            responses: 2_000,
            peakToMeanLoad: 1.052,
            p50Microseconds: 45_000,
            p99Microseconds: 180_400
        ),
        standalone: .init(
            durationSeconds: 5,
            responses: 1_990,
            peakToMeanLoad: nil,
            p50Microseconds: 50_000,
            p99Microseconds: 412_000
        )
    )

    private func lines(comparison: BalancingComparison? = DemoSummaryTests.comparison, omitted: [DemoScenario] = [])
        -> [String]
    {
        var load = LoadGeneratorResults()
        load.responsesByStatusClass = [0, 12_340, 0, 0, 5]
        load.requestsLostToNodeKill = 7
        load.noResponseCount = 2
        load.failoverCount = 31
        var line = DemoBackendReport()
        line.requestCount = 100
        let backends = DemoBackendKind.allCases.map { (kind: $0, line: line) }
        return DemoSummary(
            loadResults: load,
            backends: backends,
            balancingComparison: comparison,
            omittedScenarios: omitted,
            elapsed: .seconds(60)
        ).lines
    }

    @Test("scripts can parse the total and failed request counts")
    func parseable() throws {
        let requests = try #require(lines().compactMap { $0.firstMatch(of: /^requests +([0-9,]+)/) }.first)
        #expect(requests.1 == "12,354")
        let failures = try #require(
            lines().compactMap { $0.firstMatch(of: /failures seen by clients .*[^0-9]([0-9]+) got no response/) }.first
        )
        #expect(failures.1 == "2")
    }

    @Test("requests lost to the kill are not counted as failures")
    func cut() throws {
        let failures = try #require(lines().first { $0.hasPrefix("failures seen by clients") })
        #expect(failures.contains("7 (5 got 5xx, 2 got no response)"))
        let cut = try #require(lines().first { $0.hasPrefix("lost to kill -9") })
        #expect(cut.contains("  7 (expected"))
    }

    @Test("the comparison shows both runs with their durations")
    func sides() {
        #expect(
            Self.comparison.lines == [
                "400 REQUESTS/S    SECONDS  RESPONSES  MAX/MEAN LOAD      P50       P99",
                "clustered nodes       5.0      2,000           1.05  45.0 ms  180.4 ms",
                "standalone nodes      5.0      1,990              -  50.0 ms  412.0 ms",
            ]
        )
        #expect(lines().suffix(3) == Self.comparison.lines[...])
    }

    @Test("the limit comparison shows the backends' counts and the clients' latencies")
    func limits() {
        let comparison = ConnectionLimitComparison(
            clustered: .init(requests: 120, requestsOverLimit: 0, meanLatency: 125_000, p99: 240_000),
            standalone: .init(requests: 120, requestsOverLimit: 66, meanLatency: 170_500, p99: 330_000)
        )
        #expect(
            comparison.lines == [
                "MAX_CONNECTIONS 1  BACKENDS RECEIVED  OVER THE LIMIT  CLIENT MEAN  CLIENT P99",
                "with a cluster                   120       0 (0.0 %)     125.0 ms    240.0 ms",
                "without a cluster                120     66 (55.0 %)     170.5 ms    330.0 ms",
            ]
        )
    }

    @Test("a run that fell behind is not compared", arguments: [0, 1_200])
    func behind(responses: Int) {
        for run in [\BalancingComparison.clustered, \.standalone] {
            var comparison = Self.comparison
            comparison[keyPath: run].responses = responses
            #expect(comparison.lines == ["could not compare: this machine is too busy for 400 requests a second"])
        }
    }

    @Test("omitted scenarios are listed")
    func omitted() {
        let lines = lines(comparison: nil, omitted: [.kill, .comparison])
        #expect(lines.contains { $0.hasPrefix("no comparison") })
        #expect(
            lines.last == "skipped because --seconds is too short: kill -9 of a node; "
                + "the comparison with standalone nodes"
        )
    }

    @Test("durations and outcomes")
    func numbers() {
        #expect(DemoNumberFormat.wholeMilliseconds(.microseconds(1_068_400)) == "1,068 ms")
        #expect(DemoNumberFormat.seconds(.milliseconds(1_460)) == "1.5 s")
        #expect(
            DemoNumberFormat.describeOutcome(elapsed: .milliseconds(68), "applied on all nodes")
                == "applied on all nodes after 68 ms"
        )
        #expect(
            DemoNumberFormat.describeOutcome(elapsed: nil, "applied on all nodes") == "not applied on all nodes in time"
        )
    }
}
