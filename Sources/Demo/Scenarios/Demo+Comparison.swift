import Control
import Glibc
import NIOCore
import Statistics

extension Demo {
    /// The request rate during the comparison, about three quarters of the backends' capacity.
    private static let comparisonRequestsPerSecond = 400
    /// The time for counts and queues to reach a steady state.
    private static let settleTime = Duration.milliseconds(300)

    /// Measures the cluster under load, and then the same nodes without a cluster under the same load.
    func runComparisonScenario(until due: ContinuousClock.Instant) throws {
        sendToBackends("calm")
        standaloneNodes = (1...Self.clientShares.count).map { DemoNode(name: "lone-\($0)", files: files) }
        for node in standaloneNodes { try node.start(backendPorts, cluster: nil) }
        try sendLoadCommand(.rate(Self.comparisonRequestsPerSecond))
        for node in standaloneNodes { try awaitReady(node) }
        // Recently failed backends must be up on all nodes, or the two runs would not be comparable.
        _ = try wait(atMost: .seconds(4)) {
            (self.nodes + self.standaloneNodes).allSatisfy { ($0.backends() ?? []).allSatisfy { $0.state == .up } }
        }
        try keepRunning(until: .now + Self.settleTime)
        let window = max(.milliseconds(700), (due - ContinuousClock.now - Self.settleTime) / 2)
        eventLog.log(
            "\(Self.comparisonRequestsPerSecond) requests a second, to the cluster for \(DemoNumberFormat.seconds(window)) ..."
        )
        let with = try measure(window)
        isTargetingCluster = false
        try sendLoadCommand(.ports(standaloneNodes.map(\.port)))
        try keepRunning(until: .now + Self.settleTime)
        eventLog.log("  ... and to the same three nodes without a cluster for \(DemoNumberFormat.seconds(window))")
        let without = try measure(window)
        let result = DemoComparison(rate: Self.comparisonRequestsPerSecond, clustered: with, standalone: without)
        comparison = result
        for line in result.lines { eventLog.log("  \(line)") }
        if script.repeats { try returnToCluster() }
    }

    private func measure(_ window: Duration) throws -> DemoComparison.RunResult {
        try sendLoadCommand(.startWindow)
        let first = DemoBackendReport.tick(at: .now())
        let began = ContinuousClock.now
        loadEvenness = LoadEvenness(weights: DemoBackendKind.allCases.map(\.weight), ticks: first...Int.max)
        try keepRunning(until: began + window)
        let report = try sendLoadCommand(.startWindow)
        defer { loadEvenness = nil }
        return DemoComparison.RunResult(
            seconds: (ContinuousClock.now - began).inSeconds,
            responses: report.windowResponses,
            peakToMeanLoad: loadEvenness?.peakToMeanLoad,
            p50: report.windowP50,
            p99: report.windowP99
        )
    }

    private func returnToCluster() throws {
        isTargetingCluster = true
        try sendLoadCommand(.ports(nodes.map(\.port)))
        try sendLoadCommand(.rate(Self.requestsPerSecond))
        sendToBackends("moody")
        // Let requests to the standalone nodes complete first.
        try keepRunning(until: .now + .seconds(1))
        for node in standaloneNodes {
            guard let process = node.process else { continue }
            process.send(signal: SIGTERM)
            guard process.waitForExit(until: .now + .seconds(10)) == .exited(0) else {
                throw DemoError.uncleanExit([node.name], log: files.readLog(of: node.name))
            }
        }
        standaloneNodes = []
    }

    private func sendToBackends(_ word: String) {
        for backend in backends { _ = backend.process.writeLine(word) }
    }
}
