import Base
import Testing

@testable import Rollouts

@Suite struct MaintenanceTests {
    @Test("only configured 5xx responses are allowed, and only with the flag", arguments: [500, 1_000], [false, true])
    func configuredFailures(count: Int, isAllowed: Bool) throws {
        var status = RolloutNodeStatus()
        var analysis = CanaryAnalysis(watching: ["a"], ["a": status], for: 1_000, now: 0)
        status.currentMetrics.outcomes.requests = 1_000
        status.currentMetrics.outcomes.failures = 1_000
        status.currentMetrics.outcomes.configuredFailures = count
        let received = try #require(BinaryPacker.decode(RolloutNodeStatus.self, in: BinaryPacker.encode(status)))
        analysis.addRequestOutcomes(from: ["a": received], now: 1_000)
        let result = analysis.evaluate(
            isObservationOver: true,
            isFinalEvaluation: true,
            flags: isAllowed ? .allowsResponseChange : []
        )
        #expect(result.findings.isEmpty == (isAllowed && count == 1_000))
    }
}
