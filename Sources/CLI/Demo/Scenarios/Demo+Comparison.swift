import NIOCore

extension Demo {
    /// The request rate for comparing clustered with standalone nodes, about three quarters of the backends' capacity.
    private static let comparisonRequestsPerSecond = 400
    /// How long in-flight counts and backend queues get to reach a steady state before a measurement starts.
    private static let settleTimeBeforeMeasurement = Duration.milliseconds(300)

    /// Measures the cluster under load, and then the same nodes without a cluster under the same load.
    func runComparisonScenario(until deadline: ContinuousClock.Instant) throws {
        try startStandaloneNodes(backendMode: .reliable)
        try sendLoadCommand(.rate(Self.comparisonRequestsPerSecond))
        try keepRunning(until: .now + Self.settleTimeBeforeMeasurement)
        let window = max(.milliseconds(700), (deadline - ContinuousClock.now - Self.settleTimeBeforeMeasurement) / 2)
        eventLog.log(
            "\(Self.comparisonRequestsPerSecond) requests a second, to the cluster for \(DemoNumberFormat.seconds(window)) ..."
        )
        let with = try measureBalancing(for: window)
        try switchTrafficToStandaloneNodes()
        try keepRunning(until: .now + Self.settleTimeBeforeMeasurement)
        eventLog.log("  ... and to the same three nodes without a cluster for \(DemoNumberFormat.seconds(window))")
        let without = try measureBalancing(for: window)
        let result = BalancingComparison(
            requestsPerSecond: Self.comparisonRequestsPerSecond,
            clustered: with,
            standalone: without
        )
        balancingComparison = result
        eventLog.log(table: result.lines)
        if script.repeats { try switchTrafficBackToCluster() }
    }

    private func measureBalancing(for window: Duration) throws -> BalancingComparison.RunResult {
        try sendLoadCommand(.startWindow)
        let first = DemoBackendReport.sampleIndex(at: .now())
        let began = ContinuousClock.now
        imbalanceMeter = LoadImbalanceMeter(
            backendWeights: DemoBackendKind.allCases.map(\.weight),
            sampleIndexRange: first...Int.max
        )
        try keepRunning(until: began + window)
        let report = try sendLoadCommand(.startWindow)
        defer { imbalanceMeter = nil }
        return BalancingComparison.RunResult(
            durationSeconds: (ContinuousClock.now - began).inSeconds,
            responses: report.windowResponseCount,
            peakToMeanLoad: imbalanceMeter?.peakToMeanLoad,
            p50Microseconds: report.windowP50Latency,
            p99Microseconds: report.windowP99Latency
        )
    }
}
