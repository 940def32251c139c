import Control
import Glibc
import NIOCore
import Statistics

extension Demo {
    /// The request rate during the comparison, about three quarters of the backends' capacity.
    private static let comparisonRate = 400
    /// The time for counts and queues to reach a steady state.
    private static let settling = Duration.milliseconds(300)

    /// Measures the cluster under load, and then the same nodes without a cluster under the same load.
    func playComparison(until due: ContinuousClock.Instant) throws {
        say("calm")
        loners = (1...Self.shares.count).map { DemoNode(name: "lone-\($0)", files: files) }
        for node in loners { try node.start(places, cluster: nil) }
        try order(.rate(Self.comparisonRate))
        for node in loners { try awaitReady(node) }
        // Recently failed backends must be up on all nodes, or the two runs would not be comparable.
        _ = try wait(atMost: .seconds(4)) {
            (self.nodes + self.loners).allSatisfy { ($0.backends() ?? []).allSatisfy { $0.state == .up } }
        }
        try hold(until: .now + Self.settling)
        let window = max(.milliseconds(700), (due - ContinuousClock.now - Self.settling) / 2)
        story.tell("\(Self.comparisonRate) requests a second, to the cluster for \(DemoNumberFormat.seconds(window)) ...")
        let with = try measure(window)
        isAtCluster = false
        try order(.ports(loners.map(\.port)))
        try hold(until: .now + Self.settling)
        story.tell("  ... and to the same three nodes without a cluster for \(DemoNumberFormat.seconds(window))")
        let without = try measure(window)
        let result = DemoComparison(rate: Self.comparisonRate, with: with, without: without)
        comparison = result
        for line in result.lines { story.tell("  \(line)") }
        if script.repeats { try returnToCluster() }
    }

    private func measure(_ window: Duration) throws -> DemoComparison.RunResult {
        try order(.window)
        let first = DemoBackendReport.moment(at: .now())
        let began = ContinuousClock.now
        evenness = LoadEvenness(weights: DemoBackendKind.allCases.map(\.weight), moments: first...Int.max)
        try hold(until: began + window)
        let report = try order(.window)
        defer { evenness = nil }
        return DemoComparison.RunResult(
            seconds: (ContinuousClock.now - began).inSeconds,
            answers: report.windowAnswers,
            maxOverMean: evenness?.maxOverMean,
            p50: report.windowP50,
            p99: report.windowP99
        )
    }

    private func returnToCluster() throws {
        isAtCluster = true
        try order(.ports(nodes.map(\.port)))
        try order(.rate(Self.rate))
        say("moody")
        // Let requests to the standalone nodes complete first.
        try hold(until: .now + .seconds(1))
        for node in loners {
            guard let process = node.process else { continue }
            process.send(signal: SIGTERM)
            guard process.waitForEnd(until: .now + .seconds(10)) == .exited(0) else {
                throw DemoError.endedBadly([node.name], log: files.log(of: node.name))
            }
        }
        loners = []
    }

    private func say(_ word: String) {
        for backend in backends { _ = backend.process.say(word) }
    }
}
