import Control
import NIOCore
import Statistics

extension Demo {
    /// The request rate in the `max_connections` scenario, three quarters of the backends' capacity.
    private static let limitsScenarioRequestsPerSecond = 30
    /// The time reserved after each batch of generated requests for the last responses and backend counters to arrive.
    private static let drainTimeAfterRequestBatch = Duration.milliseconds(700)

    /// Sends identical traffic to backends with a small `max_connections`, through the cluster and through standalone
    /// nodes.
    func runLimitsScenario(until deadline: ContinuousClock.Instant) throws {
        // Let in-flight requests finish before lowering `max_connections`, or they would be counted as exceeding it.
        try sendLoadCommand(.pause)
        try awaitIdleLoadGenerator(loadDuration: .zero)
        try startStandaloneNodes(backendMode: .limited)
        for node in nodes + standaloneNodes { try node.reload(for: .limited) }
        let rate = Self.limitsScenarioRequestsPerSecond
        let window = max(.seconds(1), (deadline - ContinuousClock.now) / 2 - Self.drainTimeAfterRequestBatch)
        let count = Int(window.inSeconds * Double(rate))
        let batch = LoadGeneratorCommand.batch(count: count, rate: rate, seed: .random(in: 0...Int.max))
        eventLog.log(
            "every backend now has max_connections: \(DemoBackendMode.connectionLimit) "
                + "and takes \(DemoBackendMode.limitScenarioServiceMilliseconds) ms per request"
        )
        eventLog.log("  \(count) requests, \(rate) per second, spread evenly over the cluster's nodes ...")
        let clustered = try measureConnectionLimit(batch, lasting: window)
        try switchTrafficToStandaloneNodes()
        eventLog.log("  ... and the same requests to three standalone nodes")
        let result = ConnectionLimitComparison(
            clustered: clustered,
            standalone: try measureConnectionLimit(batch, lasting: window)
        )
        connectionLimitComparison = result
        eventLog.log(table: result.lines)
        for node in nodes { try node.reload(for: .normal) }
        try switchTrafficBackToCluster()
    }

    private func measureConnectionLimit(_ loadCommand: LoadGeneratorCommand, lasting window: Duration) throws
        -> ConnectionLimitComparison.RunResult
    {
        let before = try readBackendTotals()
        try sendLoadCommand(.startWindow)
        try sendLoadCommand(loadCommand)
        var exactNodes: [DemoNode] = isSendingTrafficToCluster ? nodes : []
        try awaitIdleLoadGenerator(loadDuration: window) { exactNodes.removeAll(where: logIfLimitIsApproximate) }
        let report = try sendLoadCommand(.startWindow)
        let after = try readBackendTotals()
        return ConnectionLimitComparison.RunResult(
            requests: after.requests - before.requests,
            requestsOverLimit: after.overLimit - before.overLimit,
            meanLatency: report.windowMeanLatency,
            p99: report.windowP99Latency
        )
    }

    /// Returns whether a node enforces `max_connections` only approximately at the moment, and logs the reason if so.
    private func logIfLimitIsApproximate(at node: DemoNode) -> Bool {
        guard let reason = (try? node.adminClient.pools())?.first?.approximateLimitReason else { return false }
        eventLog.log("  \(node.name) enforces max_connections only approximately: \(reason)")
        return true
    }

    /// Waits until the load generator has completed all requests, and calls `poll` five times a second until then.
    ///
    /// `loadDuration` is how long the load generator is expected to keep sending.
    private func awaitIdleLoadGenerator(loadDuration: Duration, poll: () -> Void = {}) throws {
        // The extra 30 seconds exceed the load generator's response timeout.
        let deadline: ContinuousClock.Instant = .now + loadDuration + .seconds(30)
        while try wait(atMost: .milliseconds(200), until: { self.loadGenerator?.latestResults.isIdle == true }) == nil {
            guard ContinuousClock.now < deadline else { throw DemoError.unresponsive("load") }
            poll()
            draw()
        }
    }

    /// Waits for a new report from each backend, and sums their counters.
    private func readBackendTotals() throws -> (requests: Int, overLimit: Int) {
        let tick = DemoBackendReport.sampleIndex(at: .now())
        var totals = (requests: 0, overLimit: 0)
        for backend in backends {
            let took = try wait(atMost: .seconds(15)) {
                backend.latestReport.inFlightSamples.contains { $0.tick > tick }
            }
            if took == nil { throw DemoError.unresponsive(backend.process.name) }
            totals.requests += backend.latestReport.requestCount
            totals.overLimit += backend.latestReport.requestsOverConnectionLimit
        }
        return totals
    }
}
