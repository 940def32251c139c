import Base
import Testing

@testable import Rollouts

/// Canary analysis of revisions that add long responses or unused backends.
@Suite struct HealthyCanaryTests {
    private func metrics(down: Int = 0, needed: Int = 0, long: Int = 0, late: Int = 0) -> CanaryHealthMetrics {
        var metrics = CanaryHealthMetrics()
        (metrics.backendsDown, metrics.neededBackendsDown, metrics.outcomes.requests) = (down, needed, 1_000)
        (metrics.outcomes.durationBucketCounts[0], metrics.outcomes.durationBucketCounts[14]) = (1_000 - long, long)
        (metrics.outcomes.headBucketCounts[0], metrics.outcomes.headBucketCounts[14]) = (1_000 - late, late)
        return metrics
    }

    private func fails(_ canary: CanaryHealthMetrics, usual: CanaryHealthMetrics) -> Bool {
        var status = RolloutNodeStatus()
        status.baselineMetrics = usual
        var statuses = ["canary": status, "other": status]
        var analysis = CanaryAnalysis(watching: ["canary"], statuses, for: 1_000, now: 0)
        for (host, current) in [("canary", canary), ("other", usual)] {
            status.currentMetrics = current
            statuses[host] = BinaryPacker.decode(RolloutNodeStatus.self, in: BinaryPacker.encode(status))
        }
        for second in UInt64(1)...3 { analysis.addRequestOutcomes(from: statuses, now: second * 1_000) }
        return !analysis.evaluate(isObservationOver: true, isFinalEvaluation: true, flags: []).findings.isEmpty
    }

    @Test func only_a_late_head_is_slow() {
        #expect(!fails(metrics(long: 500), usual: metrics()))
        #expect(fails(metrics(long: 500, late: 500), usual: metrics()))
        #expect(!fails(metrics(long: 500, late: 500), usual: metrics(long: 500, late: 500)))
    }

    @Test func only_a_needed_backend_counts_as_down() {
        #expect(!fails(metrics(down: 2), usual: metrics(down: 1)))
        #expect(fails(metrics(down: 3, needed: 1), usual: metrics(down: 2)))
    }

    @Test func a_backend_that_was_down_before_fails_no_rollout() {
        #expect(!fails(metrics(down: 1, needed: 1), usual: metrics(down: 1)))
        #expect(!fails(metrics(down: 2, needed: 1), usual: metrics(down: 1, needed: 1)))
    }
}
